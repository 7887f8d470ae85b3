"""Redis scripts, and MULTI across slots."""

from mutants import Mutant
from mutants.transactions import WRONG, mutant


BATCH = "server/core/scripts/job_batch.cc"
EFFECTS = "server/core/scripts/effects.cc"
EVALUATION = "server/core/scripts/evaluation.cc"
INTENTS = "kv/apply/intents.cc"

MUTANTS: list[Mutant] = [
    mutant("script_ignores_absent_keys", "A script commits although a key it missed now exists.",
           EVALUATION, "(entry.was_read ? ", "(entry.was_read && entry.version != 0 ? ", WRONG),
    mutant("script_ignores_undeclared_keys", "A script commits although such a key has changed.",
           EVALUATION, "!entry.was_read && further_keys_", "further_keys_", WRONG),
    mutant("reading_script_trusts_fetched_keys", "A script sees undeclared keys at other moments.",
           BATCH, "result.commit.conditions.size() > 1", "false", WRONG),
    mutant("undeclared_keys_are_never_reserved", "Writes to an undeclared key starve a script.",
           BATCH, "  expected_.OnConflict(std::move(evaluation_->result().used));\n", "",
           ("liveness",)),
    mutant("move_across_slots_keeps_the_element", "SMOVE across slots leaves the member behind.",
           EFFECTS, """    Record({"srem", words[1], words[3]});\n""", "", WRONG,
           world="collections"),
    mutant("script_commits_another_choice", "The shard repeats a script's SPOP, with other luck.",
           EFFECTS, "Record(std::move(effect));", "Record(std::move(words));", WRONG,
           world="collections"),
    mutant("reading_script_skips_its_check", "A script sees several slots at different moments.",
           BATCH, "result.commit.Slots().size() > 1", "false", WRONG),
    mutant("script_reruns_after_unknown_commit", "A script that may have committed runs again.",
           BATCH, "Finish({reply.error, std::move(result.jobs)})", "Finish({})",
           ("repeated", "G1a")),
    mutant("script_never_reserves", "Plain writes to a busy key starve its scripts.",
           "server/core/scripts/job_runner.cc", "to_reserve > 0;", "to_reserve < 0;",
           ("liveness",)),
    mutant("uncopied_field_counts_as_absent", "A script misses the fields of a large hash.",
           "kv/redis/key_copies.cc", "if (!is_known && status_.ok())",
           "if (!is_known && status_.ok() && IsTreeType(head.type))", WRONG),
    mutant("intent_drops_a_renamed_hash", "A commit across shards reaps a renamed hash's fields.",
           INTENTS, "if (intent.hands_over_hash)", "if (intent.key.empty())", ("rows", *WRONG)),
    mutant("rename_across_slots_drops_the_ttl", "A key that moves to another slot never expires.",
           EFFECTS, "if (!item.lifetime.has_value()) return;",
           "if (!key.empty()) return;", ("impossible", "expires"), world="expiry"),
]
