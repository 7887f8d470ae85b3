"""Callers who name no shard: the node that they ask finds who serves them, by their deadline."""

from mutants import Change, Mutant

QUEUE = "node/requests/retry_queue.cc"
TOLD = ("a caller who names no shard is told",)
LATE = ("a caller who names no shard has no answer by his deadline",)

MUTANTS = [
    Mutant(
        name="caller_hears_of_a_moved_shard",
        wrong="What a shard refuses because it does not have the key is not asked of the next.",
        changes=(
            Change(QUEUE, ".reroutes = !target.IsNamed()",
                   ".reroutes = !target.IsNamed() && refusal.reason != Reason::kWrongShard"),
            Change(QUEUE, "  return LeadershipLost(refusal.outcome);\n", "  return refusal;\n"),
        ),
        expected=TOLD),
    Mutant(
        name="caller_hears_of_a_lost_connection",
        wrong="A write whose answer was lost with a connection is reported as without a leader.",
        changes=(
            Change(QUEUE, "  return LeadershipLost(refusal.outcome);\n", "  return refusal;\n"),
        ),
        expected=TOLD),
    Mutant(
        name="kept_beyond_the_deadline",
        wrong="A request waits for its next try, whatever its deadline.",
        changes=(
            Change(QUEUE,
                   "std::min(clock_.Now() + pause, pending.request.context.deadline)",
                   "clock_.Now() + pause"),
        ),
        expected=LATE),
    Mutant(
        name="lost_answer_awaited_beyond_the_deadline",
        wrong="Who waits for another node's answer hears nothing at his deadline.",
        changes=(
            Change("node/requests/forwarder.cc",
                   "  timer_ = executor_.PostAt(when, [this] { OnTimer(); });\n",
                   "  timer_ = executor_.PostAt(when + std::chrono::milliseconds(50), "
                   "[this] { OnTimer(); });\n"),
        ),
        expected=LATE),
    Mutant(
        name="unknown_write_tried_again",
        wrong="A write without a session is sent again although it may have happened.",
        changes=(
            Change(QUEUE, "{.leaves_node = true,", "{.is_idempotent = true, .leaves_node = true,"),
        ),
        expected=("not linearizable", "versions", "growth")),
]
