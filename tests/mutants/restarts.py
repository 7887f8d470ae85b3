"""What one fault leaves behind and the next one finds."""

from mutants import Change, Mutant

NO_STORED_PEERS = Change("node/node_impl.cc",
                         "    if (reporter_->nodes().empty()) SeekStoredPeers();\n", "")

MUTANTS = [
    Mutant(
        name="peers_forgotten_by_a_restart",
        wrong="After a restart a node knows only the initial nodes and its join list.",
        changes=(Change("node/state/peer_file.cc", "  Read();\n", ""), NO_STORED_PEERS),
        expected=("does not find its cluster",),
        worlds=("moving",)),
    Mutant(
        name="peers_known_only_by_their_file",
        wrong="A node whose file of peers is damaged ignores the rows of the metadata shard.",
        changes=(NO_STORED_PEERS,),
        expected=("does not find its cluster",),
        worlds=("moving",)),
    Mutant(
        name="vote_forgotten_by_a_snapshot",
        wrong="A restart after a snapshot was installed has forgotten the vote in this term.",
        changes=(
            Change("node/replica/snapshot_installer.cc",
                   "{status.term, status.vote, shared_.commit_in_history}",
                   "{status.term, ReplicaId(), shared_.commit_in_history}"),
        ),
        expected=("vote",)),
    Mutant(
        name="page_cache_relied_on",
        wrong="After a failed sync a restart takes for durable what only the page cache holds.",
        changes=(
            Change("storage/wal/log_recovery.cc",
                   "  return file->DropCache();", "  return absl::OkStatus();"),
        ),
        expected=("persistence", "acknowledged")),
    Mutant(
        name="recovered_log_not_synced",
        wrong="A restart relies on what the process before it had written, and never synced.",
        changes=(
            Change("storage/wal/log_recovery.cc",
                   "  FLOTILLA_RETURN_IF_ERROR(file->Sync());\n  return file->DropCache();",
                   "  return absl::OkStatus();"),
            Change("storage/wal/log_recovery.cc",
                   "  FLOTILLA_RETURN_IF_ERROR(file->Sync());\n"
                   "  if (log.tail.has_value()) FLOTILLA",
                   "  if (log.tail.has_value()) FLOTILLA"),
        ),
        expected=("persistence", "acknowledged")),
    Mutant(
        name="state_gone_before_the_tombstone",
        wrong="The state of a removed replica is deleted before the log says that it was removed.",
        changes=(
            Change("node/replica_table.cc",
                   "  const ReplicaId lowest(replica.value() + 1);\n",
                   "  RemoveStates(shard, generations);\n"
                   "  const ReplicaId lowest(replica.value() + 1);\n"),
        ),
        expected=("durable log still names",)),
]
