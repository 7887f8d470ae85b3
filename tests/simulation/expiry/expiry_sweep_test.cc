// Expiring keys and Redis connections under faults, for many seeds.
#include <cstdio>

#include "tests/simulation/expiry/expiry_world.h"
#include "tests/simulation/regression_seeds.h"
#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(ExpirySweep, EverySeedKeepsItsPromisesAndReplays) {
  SweepOptions options = SweepSettings();
  options.seeds = (options.seeds + 1) / 2;
  options.replay_command = "make sim WORLD=expiry";
  const SweepSummary summary = Sweep(RunExpiryWorld, options, stdout);
  std::printf("%s\n", summary.ToJson(RequiredExpiryMarks()).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  if (options.seeds < kSeedsForAllMarks) GTEST_SKIP() << "too few seeds to expect all situations";
  EXPECT_THAT(summary.Missing(RequiredExpiryMarks()), ::testing::IsEmpty());
}

TEST(ExpirySweep, SeedsThatFailedOncePass) {
  for (const RegressionSeed& known : kExpiryRegressions) {
    EXPECT_EQ(RunExpiryWorld({.seed = known.seed}).failure, "")
        << known.seed << ": " << known.found;
  }
}

}  // namespace
}  // namespace flotilla::simulation
