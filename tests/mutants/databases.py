"""Redis's numbered databases (decision 53)."""

from mutants import Change, Mutant

MIXED = ("impossible", "outcome", "repeated", "wrong event", "versions")


def mutant(name: str, wrong: str, change: Change, expected: tuple[str, ...] = MIXED) -> Mutant:
    return Mutant(name, wrong, (change,), expected, worlds=("databases",))


MUTANTS = [
    mutant("intents_go_to_database_0", "A transaction across shards commits in database 0.",
           Change("kv/apply/txn_steps.cc", "scope.InKeyspace(part->keyspace)", "scope")),
    mutant("only_database_0_has_locks", "A write in another database passes a transaction's lock.",
           Change("kv/rows/lock_checks.cc", "scope.keyspace == kSystemKeyspace",
                  "scope.keyspace != 0"),
           (*MIXED, "changed under the lock")),
    mutant("grant_covers_all_databases", "The permissions of database 0 count in the others.",
           Change("server/core/access/policy.cc", "database != 0 && IsAdministrator()",
                  "database != 0"),
           ("no policy in force allows", "every policy in force allows")),
    mutant("restore_mixes_databases", "A page of a restore has keys of two databases.",
           Change("backup/page_sender.cc", "buffer.page.database != database", "false"),
           ("restored wrongly", "cannot be restored")),
]
