"""The limits and the order that keep an overloaded cluster useful."""

from mutants import mutant

WINDOW = "node/replica/serving/proposal_window.cc"
WRITES = "node/replica/serving/replica_writes.cc"
COLLAPSE = ("under overload", "writes are open", "the queues last", "a lease is lost", "of a burst")

MUTANTS = [
    mutant("log_queue_is_unlimited", "A leader proposes all writes that wait.", WRITES,
           "is_window_full_ = waiting.bytes() > room;", "is_window_full_ = false;", COLLAPSE,
           "overload"),
    mutant("leader_serves_late_writes_first", "A leader proposes in the order of arrival.", WRITES,
           "window_.LateBefore(conditions.now)", "MonoTime::min()", COLLAPSE, "overload"),
    mutant("renewals_wait_behind_data", "A renewal is a write like any other.",
           "node/replica/serving/replica_requests.cc",
           "return WritePriority::kLease;", "return WritePriority::kPlain;", COLLAPSE, "overload"),
    mutant("abandoned_writes_stay", "The writes of a killed program are all applied.", WRITES,
           "  if (is_window_full_) writes_.DropAbandoned();\n", "", COLLAPSE, "overload"),
    mutant("window_ignores_slow_syncs", "Slow syncs shrink the entries to almost nothing.", WINDOW,
           "conditions.sync_time, 0s, election_timeout_", "conditions.sync_time, 0s, 0s",
           ("of a light load",), "overload"),
    mutant("client_sends_late_calls_first", "The client sends in the order of arrival.",
           "client/routing/node_link.cc", "outbox_.Next(late_before)",
           "outbox_.Next(std::min(late_before, MonoTime::min()))", COLLAPSE, "overload"),
]
