// Watches, leases and locks under faults, for many seeds.
#include <cstdio>

#include "tests/simulation/coordination/coordination_world.h"
#include "tests/simulation/regression_seeds.h"
#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(CoordinationSweep, EverySeedKeepsItsPromisesAndReplays) {
  SweepOptions options = SweepSettings();
  options.seeds = (options.seeds + 9) / 10;
  options.replay_command = "make sim WORLD=coordination";
  const SweepSummary summary = Sweep(RunCoordinationWorld, options, stdout);
  std::printf("%s\n", summary.ToJson(RequiredCoordinationMarks()).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  if (options.seeds < kSeedsForAllMarks / 2) {
    GTEST_SKIP() << "too few seeds to expect all situations";
  }
  EXPECT_THAT(summary.Missing(RequiredCoordinationMarks()), ::testing::IsEmpty());
}

TEST(CoordinationSweep, SeedsThatFailedOncePass) {
  for (const RegressionSeed& known : kCoordinationRegressions) {
    EXPECT_EQ(RunCoordinationWorld({.seed = known.seed}).failure, "")
        << known.seed << ": " << known.found;
  }
}

}  // namespace
}  // namespace flotilla::simulation
