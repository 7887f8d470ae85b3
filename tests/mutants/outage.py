"""Outages that count by the majority of the wall clocks (decision 25)."""

import functools

import mutants

EARLY = ("expires early",)
LATE = ("expires late",)

CLOCKS = "node/peer/peer_clocks.cc"
MACHINE = "kv/apply/state_machine.cc"

mutant = functools.partial(mutants.mutant, world="expiry")

MUTANTS = [
    mutant("outage_ends_by_the_leaders_clock", "A leader whose clock is ahead ends keys early.",
           MACHINE, "MillisFrom(last.latest_ms, majority->earliest_ms)",
           "MillisFrom(last.latest_ms, majority->earliest_ms == 0 ? 0 : UnixMillis(stamp_))",
           EARLY + LATE),
    mutant("outage_begins_by_the_leaders_clock", "A last stamp that was behind ends keys early.",
           MACHINE, ".latest_ms = majority->latest_ms,", ".latest_ms = UnixMillis(stamp_) + 1,",
           EARLY + LATE),
    mutant("outage_begins_at_the_greatest_stamp", "A corrected jump hides all later outages.",
           MACHINE, "MillisFrom(last.latest_ms, majority->earliest_ms)",
           "MillisFrom(std::max(last.latest_ms, UnixMillis(applied_.log_time)), "
           "majority->earliest_ms)", LATE),
    mutant("election_counts_twice", "The time since a restart is added to the outage around it.",
           MACHINE, "passed = std::max(passed, MillisFrom(last.latest_ms, majority->earliest_ms));",
           "passed += MillisFrom(last.latest_ms, majority->earliest_ms);", EARLY),
    mutant("reads_overtake_the_outage", "A new leader serves reads before its first tick.",
           "node/replica/serving/replica_reads.cc",
           "  if (shared_.AwaitsFirstTick() && shared_.HasLeader() && "
           "!WaitsForSpace(shared_)) return;\n"
           "  while (reads_.executing() < kReadBatches) {\n"
           "    std::optional<ReadBatch> batch = reads_.TakeReady(ReadableIndex());",
           "  (void)WaitsForSpace(shared_);\n"
           "  while (reads_.executing() < kReadBatches) {\n"
           "    std::optional<ReadBatch> batch = reads_.TakeReady(shared_.applied.index);", LATE),
    mutant("third_clock_is_not_awaited", "One clock that is behind hides an outage.",
           CLOCKS, "agree || raft::IsQuorum(configuration, has_waited)",
           "agree || !raft::IsQuorum(configuration, has_waited)", (*LATE, "liveness")),
    mutant("third_clock_is_awaited_for_ever", "Each reading begins the wait for more clocks anew.",
           CLOCKS, "last == nullptr ? now : last->heard_since", "now", ("liveness",)),
    mutant("outage_uncounted_after_noop", "A new leader's first tick leaves the outage out.",
           "node/replica/serving/replica_writes.cc",
           "shared_.applied.term < shared_.core.term() || shared_.AwaitsFirstTick();",
           "shared_.applied.term < shared_.core.term();", LATE),
]
