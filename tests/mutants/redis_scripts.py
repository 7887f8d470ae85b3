"""Redis scripts, and MULTI across slots."""

from mutants import Mutant
from mutants.transactions import WRONG, mutant


BATCH = "server/core/scripts/job_batch.cc"
INTENTS = "kv/apply/intents.cc"

MUTANTS: list[Mutant] = [
    mutant("script_ignores_absent_keys", "A script commits although a key it missed now exists.",
           "server/core/scripts/evaluation.cc", "!checks_all_keys && !copies.WasRead(key)",
           "!checks_all_keys && (!copies.WasRead(key) || input.versions[i] == 0)", WRONG),
    mutant("reading_script_skips_its_check", "A script sees several slots at different moments.",
           BATCH, "commit.Slots().size() > 1", "false", WRONG),
    mutant("script_reruns_after_unknown_commit", "A script that may have committed runs again.",
           BATCH, "  if (!reply.error.ok()) return Finish({reply.error, results.size()});\n",
           "  if (!reply.error.ok()) return Finish({});\n", ("repeated", "G1a")),
    mutant("script_never_reserves", "Plain writes to a busy key starve its scripts.",
           "server/core/scripts/job_runner.cc", "= kBatchesToReserve;", "= 0 * kBatchesToReserve;",
           ("liveness",)),
    mutant("uncopied_field_counts_as_absent", "A script misses the fields of a large hash.",
           "kv/redis/key_copies.cc", "    is_incomplete_ = copy.has_missed = true;\n    copy.",
           "    copy.", WRONG),
    mutant("intent_drops_a_renamed_hash", "A commit across shards reaps a renamed hash's fields.",
           INTENTS, "if (intent.hands_over_hash)", "if (intent.key.empty())", ("rows", *WRONG)),
    mutant("rename_across_slots_drops_the_ttl", "A key that moves to another slot never expires.",
           "server/core/scripts/effects.cc", "if (!item.lifetime.has_value()) return;",
           "if (!to.empty()) return;", ("impossible", "expires"), world="expiry"),
]
