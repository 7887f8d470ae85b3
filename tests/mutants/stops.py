"""A server that is told to stop: who leads next, and what those hear who wait."""

from mutants import Change, Mutant

MUTANTS = [
    Mutant(
        name="leadership_kept_at_a_stop",
        wrong="A node that stops hands nothing over, and its shards wait for an election.",
        changes=(
            Change("node/node_impl.cc",
                   "  replica->membership().GiveUpLeadership();",
                   "  (void)replica;"),
        ),
        expected=("promptness",)),
    Mutant(
        name="requests_dropped_at_a_stop",
        wrong="Who still waits when a node's time to stop is over never hears of it.",
        changes=(
            Change("node/replica_table.cc",
                   "    replica->FailAll(error);\n", "    (void)error;\n"),
        ),
        expected=("has stopped and owes",)),
    Mutant(
        name="proposed_write_denied_at_a_stop",
        wrong="A write that was proposed is reported as one that did not happen when its node "
              "stops.",
        changes=(
            Change("node/replica/serving/replica_requests.cc",
                   "  unknown.outcome = Outcome::kUnknown;\n",
                   "  unknown.outcome = Outcome::kNotApplied;\n"),
        ),
        expected=("not linearizable", "versions", "growth")),
    Mutant(
        name="forwarded_write_denied_at_a_stop",
        wrong="A write that was passed on is reported as one that did not happen when the node "
              "that passed it on stops.",
        changes=(
            Change("node/requests/forwarder.cc",
                   "  unknown.outcome = Outcome::kUnknown;\n",
                   "  unknown.outcome = Outcome::kNotApplied;\n"),
        ),
        expected=("not linearizable", "versions", "growth")),
    Mutant(
        name="write_repeated_after_a_stop",
        wrong="A write that a stopping leader may have proposed is sent to the next leader.",
        changes=(
            Change("node/requests/retry_queue.cc",
                   "  return MayRetry(refusal, ",
                   "  if (refusal.reason == Reason::kShuttingDown) return true;\n"
                   "  return MayRetry(refusal, "),
        ),
        expected=("forwarded again", "not linearizable", "versions", "growth")),
]
