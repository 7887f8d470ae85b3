// Whole runs of the chaos suite: those of a correct store are valid, whatever was lost on the way,
// and judged in a time that grows with their length.
#include "tests/simulation/recording/recorded_run.h"

#include <string>

#include "tests/simulation/recording/recording_judge.h"
#include "tests/simulation/recording/story.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

constexpr size_t kProcesses = 20;
const char* const kWorkloads[] = {"register", "counter", "append", "bank", "set", "batch"};

void ExpectValid(const std::string& text) {
  const RecordingReport report = Story::Judge(text).value();
  EXPECT_EQ(report.verdict, Verdict::kValid) << ToJson(report);
}

TEST(RecordedRuns, OfACorrectStoreAreValid) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    for (const char* workload : kWorkloads) {
      SCOPED_TRACE(workload + (" of seed " + std::to_string(seed)));
      RecordedRun run(seed, {.lost_percent = seed * 2});
      run.Add(workload, 1'000, seed * 4);
      ExpectValid(run.text());
    }
  }
}

TEST(RecordedRuns, OfAHundredThousandCallsAreJudged) {
  RecordedRun run(1, {.lost_percent = 2});
  for (int group = 0; group < 42; ++group) {
    for (const char* workload : kWorkloads) run.Add(workload, 400, kProcesses);
  }
  ExpectValid(run.text());
}

}  // namespace
}  // namespace flotilla::simulation
