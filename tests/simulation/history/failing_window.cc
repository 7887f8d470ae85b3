#include "tests/simulation/history/failing_window.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

namespace flotilla::simulation {

namespace {

bool Ends(const HistoryCall& call) { return call.fate != OpFate::kInfo; }

bool Writes(const HistoryCall& call) {
  return call.fate != OpFate::kFail &&
         std::any_of(call.ran().begin(), call.ran().end(), [](const Operation& op) {
           return op.kind != OpKind::kRead && op.kind != OpKind::kCount && op.held;
         });
}

// What was known when the first `count` of these calls had ended.
History::Calls Beginning(const History::Calls& calls, const std::vector<size_t>& by_end,
                         size_t count) {
  std::vector<bool> ended(calls.size(), false);
  for (size_t i = 0; i < count; ++i) ended[by_end[i]] = true;
  const Duration now = calls[by_end[count - 1]].completed;
  History::Calls beginning;
  for (size_t i = 0; i < calls.size(); ++i) {
    if (calls[i].invoked > now) continue;
    HistoryCall& call = beginning.emplace_back(calls[i]);
    if (ended[i]) continue;
    call.fate = OpFate::kInfo;
    call.refusal = Refusal::kNone;
    call.held = true;
    call.Stamp(OpFate::kInfo, call.invoked, call.completed);
  }
  return beginning;
}

}  // namespace

Impossible FirstImpossible(const History::Calls& calls, const Judge& judge, Judgement judgement) {
  std::vector<size_t> by_end;
  for (size_t i = 0; i < calls.size(); ++i) {
    if (Ends(calls[i])) by_end.push_back(i);
  }
  std::stable_sort(by_end.begin(), by_end.end(), [&calls](size_t a, size_t b) {
    return std::tuple(calls[a].completed, calls[a].invoked) <
           std::tuple(calls[b].completed, calls[b].invoked);
  });
  // The first `possible` ends have an explanation, the first `impossible` have none.
  size_t possible = 0;
  size_t impossible = by_end.size();
  while (possible + 1 < impossible) {
    const size_t middle = possible + (impossible - possible) / 2;
    Judgement sooner = judge(Beginning(calls, by_end, middle));
    if (sooner.verdict == Verdict::kInvalid) {
      impossible = middle;
      judgement = std::move(sooner);
    } else {
      possible = middle;
    }
  }
  return {.call = by_end[impossible - 1], .judgement = std::move(judgement)};
}

std::vector<size_t> Around(const History::Calls& calls, size_t number, size_t most) {
  constexpr size_t kBefore = 6;
  const HistoryCall& center = calls[number];
  std::vector<const HistoryCall*> before;
  std::vector<const HistoryCall*> meanwhile;
  for (const HistoryCall& call : calls) {
    if (call.recorded == center.recorded || call.invoked > center.completed) continue;
    const bool is_before = Ends(call) && call.completed < center.invoked;
    (is_before ? before : meanwhile).push_back(&call);
  }
  // What changed something last tells more than what was read since.
  std::sort(before.begin(), before.end(),
            [](const HistoryCall* a, const HistoryCall* b) { return a->completed > b->completed; });
  const auto write = std::find_if(before.begin(), before.end(),
                                  [](const HistoryCall* call) { return Writes(*call); });
  if (write != before.end()) std::rotate(before.begin(), write, write + 1);
  std::sort(meanwhile.begin(), meanwhile.end(),
            [](const HistoryCall* a, const HistoryCall* b) { return a->invoked > b->invoked; });
  std::set<size_t> chosen = {center.recorded};
  for (size_t i = 0; i < std::min(kBefore, before.size()); ++i) chosen.insert(before[i]->recorded);
  for (size_t i = 0; i < meanwhile.size() && chosen.size() < most; ++i) {
    chosen.insert(meanwhile[i]->recorded);
  }
  return {chosen.begin(), chosen.end()};
}

}  // namespace flotilla::simulation
