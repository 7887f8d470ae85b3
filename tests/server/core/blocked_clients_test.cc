// What blocked clients send to a shard, and what happens while a pop is under way.
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/logger.h"
#include "base/metrics.h"
#include "gtest/gtest.h"
#include "node/api/errors.h"
#include "node/requests/recent_writes.h"
#include "server/core/redis/connection.h"
#include "tests/kv/shard_fixture.h"
#include "tests/server/fake_node.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::server::redis {
namespace {

// The node has one shard, in which a write takes 10 ms.
class BlockedClientsTest : public testing::Test {
 protected:
  using Connection = std::shared_ptr<RedisConnection>;

  BlockedClientsTest() {
    shard_.UseVersion4();
    node_.shards.push_back({shard_.applied().descriptor, {.leader = NodeId(1)}});
    node_.on_write = [this](const node::WriteRequest& request, node::WriteDone done) {
      ++writes_;
      executor_.PostAt(clock_.Now() + 10ms, [this, request, then = std::move(done)]() mutable {
        const kv::Command command = kv::DecodeCommand(*request.command).value();
        const kv::CommandResult result = shard_.Apply({command}).front();
        recent_.Record({kv::KeyDigest::Of(0, kv::RoutingKeyOf(command))}, shard_.applied().index);
        then(node::ToReply(result));
      });
    };
    node_.on_read = [this](const node::ReadRequest& request, node::ReadDone done) {
      if (const auto* const feed = std::get_if<kv::AwaitWrites>(&request.read.operation)) {
        recent_.EnsureRecording(shard_.applied().index);
        return done({.result = recent_.Read(feed->after, shard_.applied())});
      }
      ++reads_;
      done({.result = shard_.Read(request.read)});
    };
  }
  ~BlockedClientsTest() override { executor_.Stop(); }

  Connection Send(const std::string& lines, Duration time = 100ms) {
    auto connection = std::make_shared<RedisConnection>(service_, "host:1", [] {});
    connection->Receive(lines + "\n");
    world_.RunFor(time);
    return connection;
  }
  std::string Ask(const std::string& lines) { return std::string(Send(lines)->output()); }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  NullLogger logger_;
  MetricsRegistry registry_;
  RequestMetrics metrics_{registry_};
  kv::TestShard shard_;
  node::RecentWrites recent_;
  FakeNode node_;
  Gateway gateway_{node_, executor_, clock_, logger_, metrics_, {}};
  Service service_{node_, std::make_shared<ShardCaller>(node_, gateway_), {.address = "node:1"}};
  int reads_ = 0;
  int writes_ = 0;
};

TEST_F(BlockedClientsTest, IdleWorkersWriteNothing) {
  for (const char* line : {"brpop a b c 0.01", "brpop a b c 0.01", "blmove a b left left 0.01",
                           "bzpopmin a {a}b 0.01", "xread block 10 streams a b 0 $"})
    EXPECT_EQ(Ask(line), "*-1\r\n") << line;
  EXPECT_EQ(writes_, 0);
}

TEST_F(BlockedClientsTest, WaitersCostNothingUntilTheirElementComes) {
  std::vector<Connection> workers(1000);
  for (int i = 0; i < 1000; ++i) workers[i] = Send("blpop q own" + std::to_string(i) + " 0", 1ms);
  Ask("set opens session");
  reads_ = writes_ = 0;
  world_.RunFor(5s);
  EXPECT_EQ(reads_, 0);
  Ask("rpush q x y");
  EXPECT_EQ(writes_, 3);
  EXPECT_LE(reads_, 5);
  EXPECT_EQ(workers[1]->output(), ArrayHead(2) + Bulk("q") + Bulk("y"));
  EXPECT_EQ(service_.blocked.count(), 998U);
}

TEST_F(BlockedClientsTest, PopsFromABacklogOverlapAndNeedNoReads) {
  Ask("rpush q x x x x\nblpop q 0");
  reads_ = 0;
  for (const Connection& worker : {Send("blpop q 0", 1ms), Send("blpop q other 0", 12ms)})
    EXPECT_EQ(worker->output(), ArrayHead(2) + Bulk("q") + Bulk("x"));
  EXPECT_EQ(reads_, 0);
}

TEST_F(BlockedClientsTest, ATimeoutWaitsForThePop) {
  Ask("rpush q x");
  EXPECT_EQ(Ask("blpop q 0.005"), ArrayHead(2) + Bulk("q") + Bulk("x"));
}

TEST_F(BlockedClientsTest, ElementsGoBackIfTheClientLeavesDuringThePop) {
  Ask("rpush q a \"\\r\\n\" \"\" d\nzadd z 0.1 a 2 b inf c");
  const std::string read = "lrange q 0 -1\nzrange z 0 -1 withscores";
  const std::string before = Ask(read);
  for (const char* line :
       {"blpop q 0", "brpop other q 0", "blmpop 0 1 q LEFT count 3", "bzpopmin z 0",
        "blmpop 0 1 q right count 9", "hello 3\nbzmpop 0 1 z max count 2"}) {
    writes_ = 0;
    Send(line, 5ms)->OnHangUp();
    world_.RunFor(100ms);
    EXPECT_EQ(writes_, 2) << line;
    EXPECT_EQ(Ask(read), before) << line;
  }
}

TEST_F(BlockedClientsTest, AnExhaustedAnswerBudgetStopsNewPopsAndLosesNoElement) {
  const std::string element(2000, 'x');
  Ask("rpush q " + element + " a b\nrpush r x y\nblpop r 0");
  const Connection under_way = Send("blpop q 0", 5ms);
  {
    AnswerAccount others(gateway_.budget());
    others.Take(gateway_.budget().free());
    // These keys have a backlog, so no read precedes the pop.
    for (const char* line : {"blpop r 0", "blmove q q left right 0"})
      EXPECT_TRUE(Ask(line).starts_with("-TRYAGAIN")) << line;
  }
  EXPECT_EQ(under_way->output(), ArrayHead(2) + Bulk("q") + Bulk(element));
  EXPECT_EQ(Ask("lrange q 0 -1"), ArrayHead(2) + Bulk("a") + Bulk("b"));
  EXPECT_EQ(Ask("llen r"), Count(1));
}

TEST_F(BlockedClientsTest, AWriteThatTheLeaderHasForgottenStillWakes) {
  const Connection worker = Send("blpop q 0");
  shard_.Apply({{.operation = Call{.commands = {{"rpush", "q", "x"}}}}});
  std::vector<kv::KeyDigest> keys(node::RecentWrites::kRecentWritesMax + 1);
  keys.front() = kv::KeyDigest::Of(0, "q");
  recent_.Record(keys, shard_.applied().index);
  world_.RunFor(100ms);
  EXPECT_EQ(worker->output(), ArrayHead(2) + Bulk("q") + Bulk("x"));
}

}  // namespace
}  // namespace flotilla::server::redis
