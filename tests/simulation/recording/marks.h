// Marks for values of clients that put none into them. Whoever judges a history with marks needs to
// try fewer orders (hindsight.h).
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_MARKS_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_MARKS_H_

#include <string>
#include <string_view>

#include "tests/simulation/history/history.h"

namespace flotilla::simulation {

// Different values have different marks, also where many stand behind each other.
std::string MarkOf(std::string_view value);

// Puts marks in the place of all values of keys at which nobody ever looks but to compare them:
// nothing is appended or added to these.
void MarkValues(History::Calls& calls);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_MARKS_H_
