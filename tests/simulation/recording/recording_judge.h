// Judges a recording, key by key, and says what is wrong so that machines and people can go on from
// there.
#ifndef FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_JUDGE_H_

#include <cstddef>
#include <functional>

#include "absl/status/statusor.h"
#include "tests/simulation/recording/recording.h"
#include "tests/simulation/recording/recording_report.h"

namespace flotilla::simulation {

// `progress` hears now and then how many of how many hash slots are done. INVALID_ARGUMENT, with
// the line, when some event is not as the format wants it.
absl::StatusOr<RecordingReport> JudgeRecording(
    const Recording& recording, const std::function<void(size_t done, size_t all)>& progress);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_RECORDING_RECORDING_JUDGE_H_
