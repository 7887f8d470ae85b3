"""Redis commands and native operations on keys with deadlines and on hashes."""

from mutants import Change, Mutant
from mutants.expiry import EARLY, LEFT, WRONG

ROWS = (*LEFT, *WRONG)

STRINGS = "kv/redis/string_commands.cc"
KEYS = "kv/redis/key_commands.cc"
WRITES = "node/replica/serving/replica_writes.cc"


def mutant(name: str, wrong: str, file: str, old: str, new: str,
           expected: tuple[str, ...] = WRONG) -> Mutant:
    return Mutant(name, wrong, (Change(file, old, new),), expected, worlds=("expiry",))


MUTANTS = [
    mutant("keepttl_needs_another_option", "SET with KEEPTTL alone clears the deadline.",
           STRINGS, "options.get || keeps || !options", "options.get || !options"),
    mutant("msetnx_checks_one_key", "MSETNX overwrites every key but its first.",
           STRINGS, "only_new && i < words.size(); i += 2", "only_new && i < 2; i += 2"),
    mutant("rename_drops_the_fields", "A renamed hash loses its fields to the reaper.",
           KEYS, "item->collection.value_or(CollectionHead()).id);", "0);", ROWS),
    mutant("expire_gt_takes_an_equal_time", "EXPIRE with GT accepts the deadline that the key has.",
           KEYS, "std::is_gt(order)", "std::is_gteq(order)"),
    mutant("erased_field_keeps_its_bytes", "A hash goes on counting the names of deleted fields.",
           "kv/apply/redis_calls.cc", "hash.bytes -= key.size() + old->size();",
           "hash.bytes -= old->size();", ROWS),
    mutant("swap_matches_a_hash", "A condition on the empty value holds for a hash.",
           "kv/apply/data_operations.cc", "!row->is_collection() && row->value == condition.value",
           "row->plain_value() == condition.value"),
    mutant("range_delete_counts_expired_keys", "A range delete counts keys that have expired.",
           "kv/apply/data_operations.cc", "DecodeLiveRow(value, scope_.expiry.clock_ms)",
           "DecodeLiveRow(value, 0)"),
    mutant("watch_misses_a_delete", "EXEC runs although a watched key is gone.",
           "kv/redis/commands.cc", "store.Find(watched.key).value_or(Item()).version",
           "store.Find(watched.key).value_or(Item{.version = watched.version}).version"),
    mutant("second_watch_forgets_a_change", "Watching a key again takes its newer version.",
           "server/core/redis/watched_keys.h", "try_emplace", "insert_or_assign"),
    mutant("values_come_in_the_order_of_slots", "MGET over several slots mixes up its values.",
           "server/core/redis/slot_routing.cc", "part.places.push_back((i - 1) / step);",
           "part.places.push_back(found->second * words.size() + i);"),
    mutant("snapshot_does_not_restart_the_count", "A leader adds the time before its snapshot.",
           WRITES, "AppliedWithoutResults(index);\n  clock_.OnReceived(shared_.Now());\n",
           "AppliedWithoutResults(index);\n", EARLY),
    mutant("each_entry_of_a_round_counts_its_time", "A round of several entries ages keys early.",
           WRITES, "clock_.OnProposed(", "if (!writes_.has_waiting()) clock_.OnProposed(", EARLY),
    mutant("rename_drops_hash_fields", "RENAME leaves the fields of the hash to the reaper.",
           "kv/redis/key_commands.cc",
           "request.store.Erase(request.key(), item->collection.value_or(CollectionHead()).id);",
           "request.store.Erase(request.key(), 0);", ROWS),
    mutant("hash_replaced_by_hash_leaks_fields", "A hash that another replaces keeps its fields.",
           "kv/rows/key_rows.cc", "&& hash != kept_hash)", "&& kept_hash == 0)", ROWS),
    mutant("hincrby_saves_head_only_for_new_hash", "HINCRBY counts only a hash's first field.",
           "kv/redis/hash_commands.cc",
           "  hash.Save();\n"
           "  return Integer(*sum);",
           "  if (hash.size() == 1) hash.Save();\n"
           "  return Integer(*sum);",
           ROWS),
    mutant("native_append_clears_ttl", "An append removes the key's TTL.",
           "kv/apply/data_operations.cc",
           "return Update(append.key, value, before);",
           "return Write(append.key, value, before, Expiry());"),
    mutant("expire_gt_on_persistent_key", "EXPIRE GT sets a TTL on a key that has none.",
           "kv/redis/key_commands.cc", "if (!old.has_value()) return !xx && !gt;",
           "if (!old.has_value()) return !xx;"),
    mutant("redis_read_skips_ownership", "A parent answers Redis reads for its child.",
           "kv/apply/read.cc", "    if (!Owns(*read.FirstKey())) return WrongShard();\n", ""),
]
