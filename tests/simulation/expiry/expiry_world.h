// The expiry world runs three whole nodes with callers of every command on keys (key_callers.h).
//
//   1. Under random faults, splits and hand-overs, keys must live out their time.
//   2. In the healed cluster they must also go promptly, even across one more disturbance, such as
//      an outage of all nodes (outage_drill.h).
//   3. In the end, every row that an expired key or a dropped hash owned must be gone.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_EXPIRY_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_EXPIRY_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

// Runs one seed, with all options drawn from it.
RunResult RunExpiryWorld(const RunRequest& request);

// A sweep must have seen these situations.
std::span<const std::string_view> RequiredExpiryMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_EXPIRY_WORLD_H_
