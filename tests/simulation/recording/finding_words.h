// Says to people what is wrong with a history.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_FINDING_WORDS_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_FINDING_WORDS_H_

#include <cstddef>
#include <string>

#include "tests/simulation/history/history.h"
#include "tests/simulation/recording/recording.h"

namespace flotilla::simulation {

// What was asked and what was answered, in the words of the recording.
std::string Describe(const RecordedCall& call);

// Why no order of `calls` has a place for the one with this number, as far as that is plain. They
// are of the recording.
std::string Explain(const Recording& recording, const History::Calls& calls, size_t wrong);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_FINDING_WORDS_H_
