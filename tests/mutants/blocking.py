"""Blocking pops, moves and reads of streams."""

from mutants import Mutant, mutant

CLIENTS = "server/core/redis/blocked_clients.cc"
LOST = ("liveness",)
WORLD = "collections"

MUTANTS: list[Mutant] = [
    mutant("gap_in_writes_wakes_nobody", "A push during a change of leader wakes nobody.",
           "server/core/redis/write_feeds.cc", "{SlotsOf(first).last, UINT32_MAX}", "{first, 0}",
           LOST, WORLD),
    mutant("write_during_check_is_forgotten", "A client sleeps through a push during its check.",
           CLIENTS, "queue.needs_read = id.type != kv::ValueType::kStream;",
           "queue.needs_read = !queue.idle.empty();", LOST, WORLD),
    mutant("sorted_set_wakes_nobody", "BZPOPMIN sleeps through a ZADD.",
           "node/state/applier.cc", " && type != kSortedSet", "", LOST, WORLD),
    mutant("timeout_drops_a_popped_element", "A pop that ends after the timeout answers nil.",
           CLIENTS, "  std::optional<Words> push;\n",
           "  if (waiter.has_timed_out) return Wait(waiter);\n  std::optional<Words> push;\n",
           ("impossible", "repeated"), WORLD),
]
