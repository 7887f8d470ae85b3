// Users and their rights under faults, for many seeds.
#include <cstdio>

#include "tests/simulation/regression_seeds.h"
#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include "tests/simulation/users/users_world.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(UsersSweep, EverySeedKeepsItsPromisesAndReplays) {
  SweepOptions options = SweepSettings();
  options.seeds = (options.seeds + 4) / 5;
  options.replay_command = "make sim WORLD=users";
  const SweepSummary summary = Sweep(RunUsersWorld, options, stdout);
  std::printf("%s\n", summary.ToJson(RequiredUsersMarks()).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  if (options.seeds < kSeedsForAllMarks) GTEST_SKIP() << "too few seeds to expect all situations";
  EXPECT_THAT(summary.Missing(RequiredUsersMarks()), ::testing::IsEmpty());
}

TEST(UsersSweep, SeedsThatFailedOncePass) {
  for (const RegressionSeed& known : kUsersRegressions) {
    EXPECT_EQ(RunUsersWorld({.seed = known.seed}).failure, "") << known.seed << ": " << known.found;
  }
}

}  // namespace
}  // namespace flotilla::simulation
