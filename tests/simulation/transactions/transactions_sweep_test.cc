// Transactions across shards and snapshot reads under faults, for many seeds.
#include <cstdio>

#include "tests/simulation/regression_seeds.h"
#include "tests/simulation/sweep.h"
#include "tests/simulation/sweep_settings.h"
#include "tests/simulation/transactions/transactions_world.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(TransactionsSweep, EverySeedKeepsItsPromisesAndReplays) {
  SweepOptions options = SweepSettings();
  options.seeds = (options.seeds + 2) / 3;
  options.replay_command = "make sim WORLD=transactions";
  const SweepSummary summary = Sweep(RunTransactionsWorld, options, stdout);
  std::printf("%s\n", summary.ToJson(RequiredTransactionsMarks()).c_str());
  EXPECT_EQ(summary.seeds, options.seeds);
  EXPECT_TRUE(summary.failures.empty());
  // Redis clients make most of the calls in half of the seeds, so the rarest situations need more.
  if (options.seeds < kSeedsForAllMarks * 3 / 2) {
    GTEST_SKIP() << "too few seeds to expect all situations";
  }
  EXPECT_THAT(summary.Missing(RequiredTransactionsMarks()), ::testing::IsEmpty());
}

TEST(TransactionsSweep, SeedsThatFailedOncePass) {
  for (const RegressionSeed& known : kTransactionsRegressions) {
    EXPECT_EQ(RunTransactionsWorld({.seed = known.seed}).failure, "")
        << known.seed << ": " << known.found;
  }
}

}  // namespace
}  // namespace flotilla::simulation
