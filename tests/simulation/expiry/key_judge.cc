#include "tests/simulation/expiry/key_judge.h"

#include <utility>

namespace flotilla::simulation {

std::string KeyJudge::Judge(const KeyCommand& command, const KeyAnswer& answer, ClockBounds sent,
                            ClockBounds answered) {
  if (answer.fate == KeyAnswer::Fate::kUnknown && command.writes()) {
    unknown_.push_back({command, sent.fast, std::nullopt});
  }
  if (answer.fate != KeyAnswer::Fate::kDone) return "";
  const Call call{command, sent.fast, answered.slow};
  if (std::set<State> next = Explain(call, answer.number, {answered.fast, sent.slow});
      !next.empty()) {
    states_ = std::move(next);
    return "";
  }
  if (!Explain(call, answer.number, {answered.fast, Duration::min()}).empty())
    return "expires late";
  if (!Explain(call, answer.number, {Duration::max(), sent.slow}).empty()) return "expires early";
  return "impossible answer";
}

std::set<KeyJudge::State> KeyJudge::Explain(const Call& call, int64_t number,
                                            ClockBounds now) const {
  std::set<State> next;
  for (State state : Reachable(now.fast)) {
    if (now.slow <= state.must_go && Apply(call, state) == number) next.insert(std::move(state));
  }
  return next;
}

std::set<KeyJudge::State> KeyJudge::Reachable(Duration fast_now) const {
  std::set<State> reached;
  std::vector<State> open(states_.begin(), states_.end());
  while (!open.empty()) {
    const auto [state, is_new] = reached.insert(std::move(open.back()));
    open.pop_back();
    if (!is_new) continue;
    if (fast_now > state->may_go) open.push_back(state->Emptied());
    for (size_t i = 0; i < unknown_.size(); ++i) {
      if ((state->applied >> i & 1) != 0) continue;
      State& next = open.emplace_back(*state);
      next.applied |= 1U << i;
      Apply(unknown_[i], next);
    }
  }
  return reached;
}

int64_t KeyJudge::Apply(const Call& call, State& state) {
  using enum KeyCommand::Kind;
  constexpr int kFiller = -1;
  const KeyCommand& command = call.command;
  const bool exists = !state.fields.empty();
  switch (command.kind) {
    case kGet:
      return state.fields.contains(command.field) ? state.fields[command.field] : 0;
    case kExists:
      return exists ? 1 : 0;
    case kAdd:
      return state.fields[command.field] += command.number;
    case kFill:
      return state.fields.emplace(kFiller, 1).second ? KeyCommand::kFilledFields : 0;
    case kDelete:
      state = state.Emptied();
      return exists ? 1 : 0;
    case kDeleteField:
      if (state.fields.erase(command.field) == 0) return 0;
      if (state.fields.empty()) state = state.Emptied();
      return 1;
    case kSetIfAbsent:
      if (exists) return 0;
      [[fallthrough]];
    case kSet:
      state.fields = {{0, command.number}};
      break;
    case kExpire:
      if (!exists) return 0;
      break;
    case kPersist:
      if (state.may_go == Duration::max()) return 0;
      break;
  }
  // The commands that get here replace the deadline.
  const bool expires = command.ttl > Duration::zero();
  state.may_go = expires ? call.sent + command.ttl : Duration::max();
  state.must_go =
      expires && call.answered.has_value() ? *call.answered + command.ttl : Duration::max();
  return 1;
}

}  // namespace flotilla::simulation
