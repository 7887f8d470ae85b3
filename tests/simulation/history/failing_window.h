// Makes an invalid history short, so that people can see what is wrong with it.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_FAILING_WINDOW_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_FAILING_WINDOW_H_

#include <cstddef>
#include <functional>
#include <vector>

#include "tests/simulation/history/history.h"
#include "tests/simulation/history/linearizability.h"

namespace flotilla::simulation {

using Judge = std::function<Judgement(const History::Calls&)>;

struct Impossible {
  size_t call = 0;  // its place in the history
  Judgement judgement;
};
// The call whose end makes an invalid history invalid: had the run stopped right before, some order
// would explain it. `judgement` is that of the whole.
Impossible FirstImpossible(const History::Calls& calls, const Judge& judge, Judgement judgement);

// The call, what was under way at the same time, and what came last before it, as numbers of the
// recording: at most this many.
std::vector<size_t> Around(const History::Calls& calls, size_t call, size_t most);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_FAILING_WINDOW_H_
