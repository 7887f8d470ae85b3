// Nodes of several builds under faults, for many seeds.
#include <cstdio>

#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include "tests/simulation/upgrade/upgrade_world.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(UpgradeSweep, EverySeedKeepsItsPromisesAndReplays) {
  SweepOptions options = SweepSettings();
  options.seeds = (options.seeds + 4) / 5;
  options.replay_command = "make sim WORLD=upgrade";
  const SweepSummary summary = Sweep(RunUpgradeWorld, options, stdout);
  std::printf("%s\n", summary.ToJson(RequiredUpgradeMarks()).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  if (options.seeds < kSeedsForAllMarks) GTEST_SKIP() << "too few seeds to expect all situations";
  EXPECT_THAT(summary.Missing(RequiredUpgradeMarks()), ::testing::IsEmpty());
}

}  // namespace
}  // namespace flotilla::simulation
