// Which commands of a pipeline wait for each other.
#include <chrono>
#include <string>

#include "flotilla/internal/v1/access_policy.pb.h"
#include "tests/server/core/redis_fixture.h"

namespace flotilla::server::redis {
namespace {

class RedisPipelineTest : public RedisFixture {
 protected:
  RedisPipelineTest() { guard_.Adopt(Policy::Of(StoredPolicy())); }

  // Counts the commits that follow one another.
  int64_t RoundsOf(const std::string& pipeline) {
    const Connection connection = Connect();
    Ask(connection, "set opens-the-session 1\n");
    commit_time_ = std::chrono::milliseconds(100);
    const MonoTime began = clock_.Now();
    EXPECT_THAT(Ask(connection, pipeline), testing::Not(testing::ContainsRegex("-[A-Z]")));
    return (clock_.Now() - began) / commit_time_;
  }
};

TEST_F(RedisPipelineTest, APushWaitsOnlyForEarlierWritesToOtherSlots) {
  for (const std::string push : {"lpush q 1\n", "rpush q 1\n", "zadd q 1 a\n", "xadd q * a b\n"}) {
    EXPECT_EQ(RoundsOf("hset job a b\n" + push), 2) << push;
    EXPECT_EQ(RoundsOf("hset {q}job a b\nget job\n" + push), 1) << push;
    EXPECT_EQ(RoundsOf(push + "hset job a b\n"), 1) << push;
  }
}

TEST_F(RedisPipelineTest, OtherSlotsWaitOnlyForAScriptThatMayUseUndeclaredKeys) {
  const auto between_writes = [](const char* script) {
    return "incr a\n" + Encoded({"eval", script, "1", "k"}) + "incr b\n";
  };
  EXPECT_EQ(RoundsOf(between_writes("redis.call('set', KEYS[1], 1)")), 1);
  EXPECT_EQ(RoundsOf(between_writes("redis.call('set', 'k', 1)")), 3);
}

TEST_F(RedisPipelineTest, ACommandThatNeedsAnUpgradeFailsWithoutItsNeighbours) {
  node_.known_cluster_version = 3;
  EXPECT_THAT(Ask(Connect(), "incr a\nsadd a b\nincr a\n"),
              testing::MatchesRegex(":1\r\n-.*version 4.*\r\n:2\r\n"));
}

}  // namespace
}  // namespace flotilla::server::redis
