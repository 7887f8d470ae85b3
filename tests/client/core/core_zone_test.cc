// Where the stale reads of a client with a zone go. Node a leads, and c is in the client's zone.
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/routing/near_replicas.h"
#include "tests/client/core/core_fixture.h"
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

class CoreZoneTest : public CoreTest {
 protected:
  CoreZoneTest() {
    options_.zone = "east";
    cluster_.followers_forward = true;
    cluster_.misinform = [this](const std::string&, ShardMap& map) {
      for (const std::string& endpoint : map.endpoints) {
        ZonedNode node{endpoint, east_.find(endpoint) == std::string::npos ? "west" : "east"};
        if (endpoint != without_replica_) node.shards.push_back(map.shards[0].descriptor.shard);
        map.zoned_nodes.push_back(node);
      }
    };
  }

  // Returns the node that answered.
  std::string ReadStale() {
    auto ended = std::make_shared<Ended>();
    Call call = MakeCall(ended, Get{"k"}, std::chrono::seconds(5));
    call.level = ReadLevel::kStale;
    core().Execute(std::move(call));
    EXPECT_TRUE(time_.RunUntil([&] { return ended->done(); }));
    EXPECT_TRUE(ended->ok());
    return cluster_.received().back().endpoint;
  }
  // The first read after the pause makes the client look again.
  std::string ReadStaleAfter(Duration pause) {
    time_.RunFor(pause);
    (void)ReadStale();
    time_.RunFor(10 * kHop);
    return ReadStale();
  }

  std::string east_ = "c";
  std::string without_replica_;
};

TEST_F(CoreZoneTest, OnlyStaleReadsGoToTheZone) {
  EXPECT_EQ(ReadStale(), "c");
  ASSERT_TRUE(Run(Get{"k"})->ok());
  EXPECT_EQ(cluster_.received().back().endpoint, "a");
  ASSERT_TRUE(Run(Put{"k", "v"})->ok());
  EXPECT_EQ(cluster_.received().back().endpoint, "a");
}

TEST_F(CoreZoneTest, AClientWithoutAZoneReadsFromTheLeaderAndKeepsItsMap) {
  options_.zone.clear();
  EXPECT_EQ(ReadStale(), "a");
  EXPECT_EQ(ReadStaleAfter(2 * NearReplicas::kRefreshInterval), "a");
  EXPECT_EQ(cluster_.map_requests(), 1);
}

TEST_F(CoreZoneTest, TheLeaderIsPreferredWithinTheZone) {
  east_ = "bc";
  cluster_.leader = "c";
  EXPECT_EQ(ReadStale(), "c");
}

TEST_F(CoreZoneTest, AZoneWithoutAReplicaLeavesTheReadToTheLeader) {
  without_replica_ = "c";
  EXPECT_EQ(ReadStale(), "a");
}

TEST_F(CoreZoneTest, ReadsLeaveADeadNodeAndReturnToIt) {
  ASSERT_EQ(ReadStale(), "c");
  cluster_.Kill("c");
  EXPECT_EQ(ReadStale(), "a");
  cluster_.Revive("c");
  EXPECT_EQ(ReadStaleAfter(std::chrono::seconds(1)), "c");
}

TEST_F(CoreZoneTest, OnlyOneReadWaitsForASilentNode) {
  ASSERT_EQ(ReadStale(), "c");
  cluster_.Isolate("c");
  EXPECT_EQ(ReadStale(), "a");
  const MonoTime before = time_.Now();
  EXPECT_EQ(ReadStale(), "a");
  EXPECT_LE(time_.Now() - before, 4 * kHop);
}

TEST_F(CoreZoneTest, AReplicaThatRefusesIsSkippedUntilTheNextMap) {
  int refused = 0;
  cluster_.refuse = [&](const Received& received) -> std::optional<ServerError> {
    if (received.endpoint != "c") return std::nullopt;
    ++refused;
    ServerError error;
    error.code = StatusCode::kUnavailable;
    error.reason = Reason::kReplicaFailed;
    return error;
  };
  for (int i = 0; i < 5; ++i) EXPECT_EQ(ReadStale(), "a");
  EXPECT_EQ(refused, 1);
  cluster_.refuse = nullptr;
  EXPECT_EQ(ReadStaleAfter(NearReplicas::kRefreshInterval), "c");
}

TEST_F(CoreZoneTest, ReadsFollowAReplicaThatMovesWithinTheZone) {
  east_ = "bc";
  without_replica_ = "b";
  ASSERT_EQ(ReadStale(), "c");
  without_replica_ = "c";
  EXPECT_EQ(ReadStaleAfter(NearReplicas::kRefreshInterval), "b");
  EXPECT_EQ(cluster_.map_requests(), 2);
}

}  // namespace
}  // namespace flotilla::client
