// The store world runs whole servers, and sends every operation of every port to the same few keys
// (docs/simulation.md).
//
//   1. Under random faults, splits and moves, every answer must fit the model.
//   2. The healed cluster must serve every kind of call, perhaps with one link broken for good.
//   3. Keys and leases must expire on time, also across a change of leader or an outage.
//   4. Every watch must catch up, and nothing may be left that should have been removed.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_STORE_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_STORE_WORLD_H_

#include <set>
#include <span>
#include <string_view>

#include "tests/simulation/store/store_options.h"

namespace flotilla::simulation::store {

// Runs one seed. The features in `focus` are on, and the seed chooses among the others.
RunResult RunStoreWorld(const RunRequest& request, const std::set<Feature>& focus = {});
// A sweep must have seen these situations.
std::span<const std::string_view> RequiredStoreMarks();

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_STORE_WORLD_H_
