// Whole clusters under everything that the nemesis has, for many seeds; see raft_sweep_test.cc.
#include <cstdio>
#include <fstream>
#include <string>

#include "tests/simulation/cluster/cluster_world.h"
#include "tests/simulation/recording/recording.h"
#include "tests/simulation/recording/recording_judge.h"
#include "tests/simulation/regression_seeds.h"
#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(ClusterSweep, EverySeedKeepsItsPromisesAndReplays) {
  SweepOptions options = SweepSettings();
  const SweepSummary summary = Sweep(RunClusterWorld, options, stdout);
  std::printf("%s%s\n", summary.DescribeMarks(RequiredClusterMarks()).c_str(),
              summary.ToJson(RequiredClusterMarks()).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  EXPECT_EQ(summary.Count("check.unknown"), 0u) << "a history that could not be judged";
  if (options.seeds < kSeedsForAllMarks) GTEST_SKIP() << "too few seeds to expect all situations";
  EXPECT_THAT(summary.Missing(RequiredClusterMarks()), ::testing::IsEmpty());
}

TEST(ClusterSweep, SeedsThatFailedOncePass) {
  for (const RegressionSeed& known : kClusterRegressions) {
    EXPECT_EQ(RunClusterWorld({.seed = known.seed}).failure, "")
        << known.seed << ": " << known.found;
  }
}

TEST(ClusterSweep, HistoriesAreValidWhenTheyAreReadBack) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    const std::string path = ::testing::TempDir() + "/cluster_sweep_test.history";
    std::FILE* const file = std::fopen(path.c_str(), "w");
    ASSERT_NE(file, nullptr);
    const RunResult result = RunClusterWorld({.seed = seed, .history = file});
    std::fclose(file);
    ASSERT_EQ(result.failure, "") << seed;
    std::ifstream lines(path);
    const auto recording = ReadRecording(lines, [](size_t) {});
    ASSERT_TRUE(recording.ok()) << recording.status();
    const auto report = JudgeRecording(*recording, [](size_t, size_t) {});
    ASSERT_TRUE(report.ok()) << report.status();
    EXPECT_GT(report->operations, 0u);
    EXPECT_EQ(report->verdict, Verdict::kValid) << "seed " << seed << ": " << ToJson(*report);
  }
}

}  // namespace
}  // namespace flotilla::simulation
