// Whether calls on the keys of one hash slot could have happened one after the other, each at some
// moment between its invocation and its completion (Herlihy and Wing, TOPLAS 1990), with all that
// they were told. The search is that of Wing and Gong with Lowe's memory of visited states, as in
// Porcupine. Versions say in which order most writes happened, so it tries no other, and a history
// in which few ends are unknown takes a time that is nearly proportional to its length.
//
// A stale read happened at some moment since the replica that answered was up to date, by its own
// word.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_LINEARIZABILITY_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_LINEARIZABILITY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/simulation/history/history.h"

namespace flotilla::simulation {

enum class Verdict : uint8_t {
  kValid,
  kInvalid,
  kUnknown,  // the search was given up; never to be taken for valid
};

struct Judgement {
  Verdict verdict = Verdict::kValid;
  // Of an invalid history: the call that no order could place, in words.
  std::string reason;
  // HistoryCall::recorded of a wrong count.
  size_t recorded = 0;
};

struct JudgeOptions {
  // Of looks at whether a call fits a state.
  uint64_t steps_max = 20'000'000;
  // What the store takes; beyond it an append is refused.
  size_t value_bytes_max = 1 << 20;
};

Judgement CheckLinearizable(const History::Calls& calls, const JudgeOptions& options = {});
// Of calls that are of one operation each.
Judgement CheckLinearizable(const std::vector<Operation>& operations,
                            const JudgeOptions& options = {});

// Versions of one slot, which are a check of their own that takes no search: no two calls share
// one; what is read under a version is what was written under it; what is invoked after something
// completed has no lower version of the same key, unless it is a stale read, and no write to any
// key of the slot has one.
Judgement CheckVersions(const History::Calls& calls);
Judgement CheckVersions(const std::vector<Operation>& operations);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_LINEARIZABILITY_H_
