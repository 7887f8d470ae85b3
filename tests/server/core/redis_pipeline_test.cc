// Which commands of a pipeline wait for each other.
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/internal/v1/access_policy.pb.h"
#include "kv/cluster_version.h"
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

TEST_F(RedisPipelineTest, AWriteThatReturnsDataIsRefusedBeforeItRunsOrGetsItsReply) {
  const Connection connection = Connect();
  Ask(connection, "set opens-the-session 1\n");
  value_.assign(10'000, 'v');
  commit_time_ = std::chrono::milliseconds(100);
  for (const std::string& write : std::vector<std::string>{
           "lpop k\n", "getset k v\n", "set k v GET\n", "multi\nget k\nincr k\nexec\n",
           Encoded({"eval", "redis.call('set', 'k', 1) return ARGV[1]", "0", value_})}) {
    SCOPED_TRACE(write.substr(0, 20));
    Send(connection, write);
    AnswerAccount others(gateway_.budget());
    others.Take(kAnswerBytes);
    EXPECT_THAT(ReadReplies(connection), testing::HasSubstr(value_));
    EXPECT_THAT(Ask(connection, write), testing::HasSubstr("-TRYAGAIN"));
    EXPECT_EQ(Ask(connection, "set k v\n"), kOk);
  }
  EXPECT_EQ(increments_, 1U);
}

TEST_F(RedisPipelineTest, TheRepliesToWritesTakeAtMostTwiceTheBudget) {
  value_.assign(200'000, 'v');
  commit_time_ = std::chrono::milliseconds(100);
  std::vector<Connection> connections;
  for (int i = 0; i < 60; ++i) Send(connections.emplace_back(Connect()), "getex k\n");
  world_.RunFor(std::chrono::seconds(1));
  EXPECT_LT(most_answer_bytes_, 2 * kAnswerBytes + 300'000);
  EXPECT_THAT(ReadReplies(connections.back()), testing::StartsWith("-UNKNOWN"));
}

TEST_F(RedisPipelineTest, ScriptsAcrossSlotsCommitOneByOneBeforeTheUpgrade) {
  node_.known_cluster_version = 3;
  auto commit = std::move(node_.on_write);
  node_.on_write = [&commit](const node::WriteRequest& request, node::WriteDone done) {
    EXPECT_LE(kv::VersionNeededBy(*request.command), 3U);
    commit(request, std::move(done));
  };
  const std::string script = Encoded({"eval", "redis.call('mset', 'a', 1, 'b', 1)", "1", "a"});
  EXPECT_EQ(RoundsOf(script + script), 2);
}

}  // namespace
}  // namespace flotilla::server::redis
