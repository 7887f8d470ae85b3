// Every world under its faults, for many seeds. A failure prints the command that replays it.
#include "tests/simulation/worlds.h"

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <string>
#include <vector>

#include "tests/simulation/cluster/cluster_world.h"
#include "tests/simulation/recording/recording.h"
#include "tests/simulation/recording/recording_judge.h"
#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

std::vector<NamedWorld> WorldsWithRegressions() {
  std::vector<NamedWorld> worlds = AllWorlds();
  std::erase_if(worlds, [](const NamedWorld& world) { return world.regressions.empty(); });
  return worlds;
}

// Each world runs its share of the seeds. In a sweep as large as CI's (tests/suite/catalogue.py),
// a world with required marks runs enough seeds to reach them all; the store world needs 400.
uint64_t SeedsOf(const NamedWorld& world, uint64_t seeds) {
  const uint64_t share = (seeds * world.tested_percent + 99) / 100;
  if (seeds < 500 || world.required_marks.empty()) return share;
  return std::max(share, std::clamp<uint64_t>(10 * world.tested_percent, kSeedsForAllMarks, 400));
}

class WorldSweep : public ::testing::TestWithParam<NamedWorld> {};

TEST_P(WorldSweep, EverySeedKeepsItsPromisesAndReplays) {
  const NamedWorld& world = GetParam();
  SweepOptions options = SweepSettings();
  options.seeds = SeedsOf(world, options.seeds);
  ASSERT_GT(options.seeds, 0u);
  options.replay_command = "make sim WORLD=" + world.name;
  const SweepSummary summary = Sweep(world.run, options, stdout);
  std::printf("%s\n", summary.ToJson(world.required_marks).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  EXPECT_EQ(summary.Count("check.unknown"), 0u) << "a history that could not be judged";
  if (options.seeds >= kSeedsForAllMarks) {
    EXPECT_THAT(summary.Missing(world.required_marks), ::testing::IsEmpty());
  }
}

INSTANTIATE_TEST_SUITE_P(, WorldSweep, ::testing::ValuesIn(AllWorlds()),
                         [](const auto& tested) { return tested.param.name; });

class WorldRegressions : public WorldSweep {};

TEST_P(WorldRegressions, SeedsThatFailedOncePass) {
  for (const RegressionSeed& known : GetParam().regressions) {
    EXPECT_EQ(GetParam().run({.seed = known.seed}).failure, "")
        << known.seed << ": " << known.found;
  }
}

INSTANTIATE_TEST_SUITE_P(, WorldRegressions, ::testing::ValuesIn(WorldsWithRegressions()),
                         [](const auto& tested) { return tested.param.name; });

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
