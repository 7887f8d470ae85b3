// The scrub world is the cluster world, or for every fourth seed the expiry world, with replicas
// that are compared all the time. No fault there changes a row, so any alarm fails the run.
#ifndef FLOTILLA_TESTS_SIMULATION_SCRUB_SCRUB_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_SCRUB_SCRUB_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/cluster/cluster_world.h"
#include "tests/simulation/expiry/expiry_world.h"

namespace flotilla::simulation {

inline RunResult RunScrubWorld(RunRequest request) {
  request.scrubs = true;
  return request.seed % 4 == 0 ? RunExpiryWorld(request) : RunClusterWorld(request);
}

// A sweep must have seen these situations.
inline std::span<const std::string_view> RequiredScrubMarks() {
  static constexpr std::string_view kMarks[] = {"log.scrub_finished", "log.shard_split",
                                                "log.snapshot_installed"};
  return kMarks;
}

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SCRUB_SCRUB_WORLD_H_
