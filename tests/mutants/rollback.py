"""A disk that goes back in time: repairs that delete the last copy of acknowledged writes."""

from mutants import Change, Mutant

DELETED = ("the last copy",)
UNNOTICED = (*DELETED, "replicas differ", "only a scrub", "liveness", "CHECK")


def of_rollback(name: str, wrong: str, change: Change, expected: tuple[str, ...]) -> Mutant:
    return Mutant(name=name, wrong=wrong, changes=(change,), expected=expected,
                  worlds=("rollback",))


MUTANTS = [
    of_rollback("contradicted_replica_is_deleted",
                "A node deletes a removed replica, whatever that has committed.",
                Change("node/replica_table_kept.cc",
                       "  if (agreement == Agreement::kDifferent) {", "  if (false) {"), DELETED),
    of_rollback("kept_replica_lacks_its_log", "A kept replica has only the flushed rows.",
                Change("node/replica/start/replica_keeping.cc",
                       "last_ = recalled->last_index;", "last_ = group.snapshot.index;"), DELETED),
    of_rollback("commit_is_not_saved", "A restart forgets that the last entries were committed.",
                Change("node/replica/replica.cc",
                       "if (shared_.core.commit() <= saved_commit_ ||", "if (true ||"), DELETED),
    of_rollback("two_leaders_of_a_term_agree", "Entries of one term count as the same.",
                Change("node/peer/log_history.cc",
                       "terms_.back().checksum = Crc32c(View(entry.payload));",
                       "terms_.back().checksum = 0;"), UNNOTICED),
    of_rollback("child_of_lost_split_stays", "The child of a split that the group lacks runs on.",
                Change("node/replica_table_kept.cc",
                       "return gives_way && ", "return gives_way && false && "), ("liveness",)),
    of_rollback("lost_revisions_are_reused", "A shard gives out the versions of lost writes again.",
                Change("node/replica_table_kept.cc", "  revision_skipper_.Tick();\n", ""),
                ("went back",)),
    of_rollback("damaged_child_of_lost_split_stays", "Only its state tells a child's origin.",
                Change("node/peer/copy_history.cc", "copy_history.origins.empty() ? 2 : 3", "2"),
                ("liveness",)),
    of_rollback("map_keeps_lost_claims", "The shard map keeps a split that its shard has given up.",
                Change("node/placement/metadata_keeper.cc", "    CorrectMap();\n", ""),
                ("the shard map",)),
    of_rollback("node_keeps_lost_map", "A node keeps the shard map of a lost history.",
                Change("node/placement/metadata_reporter.cc",
                       "if (news.map_digest == 0) return", "if (true) return"), ("the shard map",)),
    of_rollback("sides_with_leaders_never_meet", "Only a replica without a leader asks its peers.",
                Change("node/replica_table_members.cc",
                       "replica->HasLeader() && !MayHaveAnotherSide(*replica)",
                       "replica->HasLeader()"), ("liveness",)),
    of_rollback("rival_in_map_is_ignored", "A replica ignores a stranger that leads its shard.",
                Change("node/replica_table_members.cc", "if (mapped == nullptr ||", "if (true ||"),
                ("liveness",)),
    of_rollback("metadata_sides_never_meet", "The metadata leader looks for no other side.",
                Change("node/replica_table_members.cc",
                       "replica->IsLeader() && !peers.empty()", "false"), ("liveness",)),
]
