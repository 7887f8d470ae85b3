"""Lists, sets, sorted sets and streams, and the trees that store them."""

from mutants import Change, Mutant
from mutants.expiry import LEFT, WRONG

TREE = "kv/redis/collections/tree.cc"
COLLECTION = "kv/redis/collections/collection.cc"
LISTS = "kv/redis/collections/list_commands.cc"
SETS = "kv/redis/collections/set_commands.cc"
SORTED_SETS = "kv/redis/collections/sorted_set_commands.cc"
STREAMS = "kv/redis/collections/stream_commands.cc"


def mutant(name: str, wrong: str, file: str, old: str, new: str,
           expected: tuple[str, ...] = WRONG) -> Mutant:
    return Mutant(name, wrong, (Change(file, old, new),), expected, worlds=("collections",))


MUTANTS = [
    mutant("merged_page_stays", "A page that joins its neighbour keeps its row.",
           TREE, "        DeletePage(entry.page);\n", "", LEFT),
    mutant("trim_forgets_subtrees", "A long trim does not tell the reaper of whole subtrees.",
           TREE, "  Drop(page[0], dropped);\n", "", LEFT),
    mutant("search_trusts_a_prefix", "A search takes an element's prefix for the element.",
           TREE, "return At(rank) < key;", "return true;", (*LEFT, *WRONG)),
    mutant("trimmed_member_keeps_its_score", "A trimmed member exists until the reaper comes.",
           COLLECTION, "    last_drop_ = head().added;\n", "", (*WRONG, "check failed")),
    mutant("reaper_takes_a_returned_member", "The reaper deletes the row of a member that is back.",
           "kv/rows/reaper.cc", "if (stamp < row.dropped.stamp) ", "", (*LEFT, *WRONG)),
    mutant("lrem_uses_stale_ranks", "LREM removes the neighbours of all matches but the first.",
           LISTS, "if (direction == Direction::kForward) std::ranges::reverse(runs);", ""),
    mutant("script_pops_another_member", "A script's SPOP draws again when it commits.",
           SETS, "if (request.effect != nullptr) *request.effect = std::move(removal);", ""),
    mutant("sscan_skips_a_member", "The cursor of SSCAN points past the next member.",
           SETS, "next = checksum;", "next = checksum + 1;"),
    mutant("zadd_keeps_the_old_score", "A member whose score changes is in the set twice.",
           SORTED_SETS, "if (old.has_value()) EraseScoredElement(request.store, set, *old);", "",
           (*LEFT, *WRONG)),
    mutant("script_adds_another_id", "A script's XADD reads the clock again when it commits.",
           STREAMS, "(*request.effect)[at] = id->ToString();", ""),
    mutant("push_overtakes_its_job", "A push does not wait for earlier writes to other slots.",
           "server/core/redis/pipeline_batch.cc", "group.writes && group.slot != slot", "false",
           ("impossible", "repeated or reordered")),
]
