"""What one fault leaves behind and the next one finds."""

from mutants import Change, Mutant

MUTANTS = [
    Mutant(
        name="vote_forgotten_by_a_snapshot",
        wrong="A restart after a snapshot was installed has forgotten the vote in this term.",
        changes=(
            Change("node/replica/snapshot_installer.cc",
                   "{status.term, status.vote, std::max(status.commit, meta.index)}",
                   "{status.term, ReplicaId(), std::max(status.commit, meta.index)}"),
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
