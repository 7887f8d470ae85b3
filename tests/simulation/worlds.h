// The table of all worlds that a seed can run (docs/simulation.md).
#ifndef FLOTILLA_TESTS_SIMULATION_WORLDS_H_
#define FLOTILLA_TESTS_SIMULATION_WORLDS_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tests/simulation/regression_seeds.h"
#include "tests/simulation/sweep.h"

namespace flotilla::simulation {

struct NamedWorld {
  std::string name;
  RunSeed run;
  // A sweep must have seen these situations.
  std::span<const std::string_view> required_marks{};
  // The tests run this share of FLOTILLA_SIM_SEEDS. No world is left out.
  uint64_t tested_percent = 5;
  std::span<const RegressionSeed> regressions{};
};

std::vector<NamedWorld> AllWorlds();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_WORLDS_H_
