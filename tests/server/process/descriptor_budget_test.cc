#include "server/process/descriptor_budget.h"

#include <gtest/gtest.h>

namespace flotilla::server {
namespace {

constexpr uint64_t kConnections = 4096;  // the default

class EveryLimit : public ::testing::TestWithParam<uint64_t> {};

TEST_P(EveryLimit, IsSharedSoThatNobodyTakesWhatOthersWerePromised) {
  const uint64_t limit = GetParam();
  for (const uint64_t connections : {uint64_t{1}, uint64_t{100}, kConnections, uint64_t{1} << 40}) {
    const DescriptorBudget budget = ShareDescriptors(limit, connections);
    EXPECT_GT(budget.clients, 64) << "there is room for some beside the process's own";
    EXPECT_GT(budget.redis_served, 64);
    EXPECT_GT(budget.redis, budget.redis_served) << "some can be told that there are too many";
    EXPECT_GE(budget.clients, budget.redis + 8) << "Redis clients never lock the operator out";
    EXPECT_GT(budget.connections, 0u);
    EXPECT_LE(budget.connections, connections);
    EXPECT_LT(budget.connections, static_cast<uint64_t>(budget.clients));
    EXPECT_GT(budget.peers, budget.clients) << "clients never lock peers out";
    EXPECT_GT(budget.http, budget.peers) << "nor do both lock out whoever asks how the node is";
    EXPECT_GE(budget.files_from, budget.http);
    EXPECT_GE(budget.tables, limit / 4 < 1000 ? limit / 4 : 1000);
    EXPECT_LT(budget.files_from + budget.tables, limit) << "other files are open, too";
  }
}

INSTANTIATE_TEST_SUITE_P(Limits, EveryLimit,
                         ::testing::Values(kLeastDescriptors, 1024, 4096, 20'000, 65'536, 1 << 20));

TEST(DescriptorBudget, AHighLimitGivesEverybodyAllThatTheyCouldUse) {
  const DescriptorBudget budget = ShareDescriptors(WantedDescriptors(kConnections), kConnections);
  EXPECT_GE(budget.clients, static_cast<int>(kConnections));
  EXPECT_GE(budget.tables, 64u * 246);
  const DescriptorBudget more = ShareDescriptors(1 << 20, kConnections);
  EXPECT_EQ(more.clients, budget.clients);
  EXPECT_EQ(more.tables, budget.tables);
}

}  // namespace
}  // namespace flotilla::server
