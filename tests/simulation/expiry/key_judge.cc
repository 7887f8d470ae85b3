#include "tests/simulation/expiry/key_judge.h"

#include <algorithm>
#include <utility>

namespace flotilla::simulation {

namespace {

void AddIfNew(std::vector<GroupState>& states, GroupState state) {
  if (std::ranges::find(states, state) == states.end()) states.push_back(std::move(state));
}

}  // namespace

std::string KeyJudge::Judge(const std::vector<const KeyStep*>& steps) {
  std::vector<const KeyStep*> done;
  for (const KeyStep* step : steps) {
    if (step->fate == KeyFate::kDone) done.push_back(step);
    if (step->fate == KeyFate::kUnknown && step->writes) unknown_.push_back(*step);
  }
  count_ = {INT64_MAX, INT64_MIN};
  for (const LiftedBound lifted : {LiftedBound::kNone, LiftedBound::kLate, LiftedBound::kEarly}) {
    lifted_ = lifted;
    States after;
    Explain(states_, done, after);
    if (after.empty()) continue;
    if (lifted != LiftedBound::kNone)
      return lifted == LiftedBound::kLate ? "expires late" : "expires early";
    states_ = std::move(after);
    return "";
  }
  return "impossible answer";
}

void KeyJudge::Explain(const States& before, const std::vector<const KeyStep*>& steps,
                       States& after) {
  if (steps.empty()) {
    for (const GroupState& state : before) AddIfNew(after, state);
  }
  for (const KeyStep* first : steps) {
    const auto precedes = [first](const KeyStep* other) {
      return other->answered.order < first->sent.order;
    };
    if (std::ranges::any_of(steps, precedes)) continue;
    States next;
    for (const GroupState& state : WithUnknownWrites(before, first->answered))
      Run(*first, first->answered, state, next);
    std::vector<const KeyStep*> rest = steps;
    std::erase(rest, first);
    if (!next.empty()) Explain(next, rest, after);
  }
}

KeyJudge::States KeyJudge::WithUnknownWrites(States states, const KeyMoment& latest) {
  for (size_t at = 0; at < states.size(); ++at) {
    for (size_t i = 0; i < unknown_.size(); ++i) {
      if ((states[at].applied >> i & 1) != 0 || unknown_[i].sent.order > latest.order) continue;
      GroupState before = states[at];
      before.applied |= 1U << i;
      Run(unknown_[i], latest, before, states);
    }
  }
  return states;
}

void KeyJudge::Run(const KeyStep& step, const KeyMoment& latest, const GroupState& before,
                   States& after) {
  std::vector<bool> choices;
  while (true) {
    StepRun run(step, latest, lifted_, before, choices);
    if (step.commands.empty()) {
      RunNativeStep(run);
    } else {
      RunRedisStep(run);
    }
    if (std::optional<GroupState> state = run.Finish()) {
      AddIfNew(after, *std::move(state));
      if (run.is_seen())
        count_ = {std::min(count_.min, run.count()), std::max(count_.max, run.count())};
    }
    while (!choices.empty() && choices.back()) choices.pop_back();
    if (choices.empty()) return;
    choices.back() = true;
  }
}

}  // namespace flotilla::simulation
