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
                       "(have_checksums && own.checksum != theirs->checksum)",
                       "(have_checksums && false)"), UNNOTICED),
    of_rollback("child_of_lost_split_stays", "The child of a split that the group lacks runs on.",
                Change("node/replica_table_kept.cc",
                       "if (gives_way && ", "if (gives_way && false && "), ("liveness",)),
]
