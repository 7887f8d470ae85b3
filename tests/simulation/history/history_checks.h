// All that is to be asked of what clients saw.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_CHECKS_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_CHECKS_H_

#include <functional>
#include <string>

#include "tests/simulation/history/history.h"
#include "tests/simulation/history/linearizability.h"

namespace flotilla::simulation {

// Counts over several slots, which are of no single moment: no less than the keys that were there
// all the time, and no more than those that were not away all the time.
Judgement CheckCounts(const History& history);

// Every check on every slot; `report` hears of all that is not valid.
void CheckHistory(const History& history, const JudgeOptions& options,
                  const std::function<void(const std::string& what, const Judgement&)>& report);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_CHECKS_H_
