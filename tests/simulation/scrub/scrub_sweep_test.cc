// Replicas that are compared under faults, for many seeds.
#include <cstdio>

#include "tests/simulation/regression_seeds.h"
#include "tests/simulation/scrub/scrub_world.h"
#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(ScrubSweep, NoSeedFails) {
  SweepOptions options = SweepSettings();
  options.seeds = (options.seeds + 4) / 5;
  options.replay_command = "make sim WORLD=scrub";
  const SweepSummary summary = Sweep(RunScrubWorld, options, stdout);
  std::printf("%s\n", summary.ToJson(RequiredScrubMarks()).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  EXPECT_GT(summary.Count("log.scrub_finished"), 0u);
}

TEST(ScrubSweep, SeedsThatFailedOncePass) {
  for (const RegressionSeed& known : kScrubRegressions) {
    EXPECT_EQ(RunScrubWorld({.seed = known.seed}).failure, "") << known.seed << ": " << known.found;
  }
}

}  // namespace
}  // namespace flotilla::simulation
