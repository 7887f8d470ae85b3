// Finds what replicas should have removed once all calls have ended and all deadlines have passed.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_LEFTOVERS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_LEFTOVERS_H_

#include <string>

#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation::store {

// Only some runs wait until these have timed out.
struct KeptState {
  bool history = true;
  bool views = true;
};

// Describes the first leftover, or returns an empty text.
std::string FindLeftover(const ClusterRun& run, KeptState kept);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_LEFTOVERS_H_
