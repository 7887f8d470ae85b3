// Backups, restores and recoveries under faults, for many seeds.
#include <cstdio>

#include "tests/simulation/backup/backup_world.h"
#include "tests/simulation/regression_seeds.h"
#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(BackupSweep, EverySeedKeepsItsPromisesAndReplays) {
  SweepOptions options = SweepSettings();
  options.seeds = (options.seeds + 3) / 4;
  options.replay_command = "make sim WORLD=backup";
  const SweepSummary summary = Sweep(RunBackupWorld, options, stdout);
  std::printf("%s\n", summary.ToJson(RequiredBackupMarks()).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  if (options.seeds < kSeedsForAllMarks) GTEST_SKIP() << "too few seeds to expect all situations";
  EXPECT_THAT(summary.Missing(RequiredBackupMarks()), ::testing::IsEmpty());
}

TEST(BackupSweep, SeedsThatFailedOncePass) {
  for (const RegressionSeed& known : kBackupRegressions) {
    EXPECT_EQ(RunBackupWorld({.seed = known.seed}).failure, "")
        << known.seed << ": " << known.found;
  }
}

}  // namespace
}  // namespace flotilla::simulation
