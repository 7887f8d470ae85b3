"""Exactly-once writes (Raft thesis 6.3)."""

from mutants import Change, Mutant, mutant

MUTANTS = [
    Mutant(
        name="answer_not_recorded",
        wrong="A write's answer is not kept, so a repeated write takes effect again.",
        changes=(
            Change("kv/sessions/sessions.cc",
                   "  const size_t offset = session->new_answers_.size();\n",
                   "  const size_t offset = session->new_answers_.size();\n"
                   "  if (sequence > 0) return;\n"),
        ),
        expected=("not linearizable", "versions")),
    Mutant(
        name="sessions_lost_at_restart",
        wrong="A state that is opened again, or came as a snapshot, knows no sessions.",
        changes=(
            Change("kv/apply/state_machine.cc",
                   "return sessions_.Load(state);", "return absl::OkStatus();"),
        ),
        expected=("the states of machines",)),
    Mutant(
        name="answers_lost_at_restart",
        wrong="A state that is opened again knows its sessions, but not what they were answered.",
        changes=(
            Change("kv/sessions/sessions.cc",
                   "    answers.erase(answers.begin(), FindSequence(answers, "
                   "session.acknowledged_below_));\n",
                   "    answers.clear();\n"),
        ),
        expected=("the states of machines",)),
    Mutant(
        name="answer_dropped_too_early",
        wrong="The answer to the oldest write that is not acknowledged is dropped as well.",
        changes=(
            Change("kv/sessions/sessions.cc",
                   "answers.front().sequence < below) {",
                   "answers.front().sequence <= below) {"),
            Change("kv/sessions/sessions.cc",
                   "  if (below <= session->acknowledged_below_) return;\n",
                   "  if (below < session->acknowledged_below_) return;\n"),
        ),
        expected=("not linearizable", "versions")),
    Mutant(
        name="forgotten_sequence_executed",
        wrong="A late copy of a write whose answer was dropped takes effect again.",
        changes=(
            Change("kv/apply/state_machine.cc",
                   "  if (identity.sequence < session->acknowledged_below()) {",
                   "  if (identity.sequence + 1000 < session->acknowledged_below()) {"),
        ),
        expected=("not linearizable", "versions")),
    Mutant(
        name="order_of_use_lost_at_restart",
        wrong="After a restart another session goes when there are too many.",
        changes=(
            Change("kv/sessions/sessions.cc",
                   "    return std::tie(a.used_entry_, a.used_position_) < "
                   "std::tie(b.used_entry_, b.used_position_);",
                   "    return std::tie(a.used_entry_, a.used_position_) > "
                   "std::tie(b.used_entry_, b.used_position_);"),
        ),
        expected=("the states of machines",)),
    Mutant(
        name="session_time_lost_at_restart",
        wrong="The time by which sessions expire begins anew with each restart.",
        changes=(
            Change("kv/rows/replica_rows.cc",
                   "    AppliedRowFields(*state, row_has_txns, codec);\n",
                   "    AppliedRowFields(*state, row_has_txns, codec);\n"
                   "    state->session_time = {};\n"),
        ),
        expected=("the states of machines",)),
    Mutant(
        name="repeated_failure_reported_as_success",
        wrong="A repeated write whose condition did not hold is answered with success.",
        changes=(
            Change("kv/apply/state_machine.cc",
                   "  answer.replayed = true;\n",
                   "  answer.replayed = true;\n  answer.code = ResultCode::kOk;\n"),
        ),
        expected=("not linearizable", "versions")),
    Mutant(
        name="forwarded_write_sent_twice",
        wrong="A write that a node passes on reaches the leader twice, with or without a session.",
        changes=(
            Change("node/requests/forwarder.cc",
                   "  outbox.Add(to, item);\n",
                   "  outbox.Add(to, item);\n  outbox.Add(to, item);\n"),
        ),
        expected=("not linearizable", "versions", "not atomic")),
    Mutant(
        name="outcome_is_that_of_the_try",
        wrong="A repeated write that is refused is said not to have been applied at all.",
        changes=(
            Change("server/core/codec/reply_codec.cc",
                   "  if (answer.context.maybe_tried && out->has_error()) {\n",
                   "  if (answer.context.maybe_tried && out->has_error() && out->id() == "
                   "UINT64_MAX) {\n"),
        ),
        expected=("not linearizable", "versions", "growth")),
    Mutant(
        name="silence_taken_for_a_first_try",
        wrong="A write counts as tried for the first time when its client says nothing of that.",
        changes=(
            Change("server/core/codec/request_codec.cc",
                   "own_.has_first_try() ? own_.first_try() : shared_.first_try();",
                   "own_.has_first_try() ? own_.first_try() : !shared_.has_first_try();"),
        ),
        expected=("not linearizable", "versions", "growth")),
    Mutant(
        name="lost_session_denies_its_writes",
        wrong="A write is said not to have been applied because its session is gone.",
        changes=(
            Change("server/core/codec/error_codec.cc",
                   "    case v1::REASON_VALUE_TOO_LARGE:\n      return true;\n",
                   "    case v1::REASON_VALUE_TOO_LARGE:\n"
                   "    case v1::REASON_SESSION_UNKNOWN:\n      return true;\n"),
        ),
        expected=("not linearizable", "versions", "growth")),
    mutant("loaded_answers_not_sorted", "A loaded session cannot find all its answers.",
           "kv/sessions/sessions.cc",
           "    std::sort(answers.begin(), answers.end(),\n"
           "              [](const auto& a, const auto& b) { return a.sequence < b.sequence; "
           "});\n",
           "", ("differ",)),
    mutant("forgotten_session_taken_for_new",
           "A shard registers a cluster-wide session again after it has forgotten it.",
           "kv/sessions/sessions.cc", "token.index > watermark->second;",
           "token.index >= watermark->second;", ("versions", "impossible"), "store"),
]
