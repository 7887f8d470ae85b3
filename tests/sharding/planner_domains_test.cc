// How the planner treats hosts and the leader zone.
#include <set>
#include <string>

#include "base/random.h"
#include "sharding/planner/planner.h"
#include "tests/sharding/cluster_model.h"
#include <gtest/gtest.h>

namespace flotilla::sharding {
namespace {

// Consecutive nodes share a host, which is the worst case for the initial placement.
ClusterModel OnHosts(uint32_t hosts, uint32_t nodes_per_host, uint32_t replicas = 3) {
  ClusterModel cluster(hosts * nodes_per_host, 36, replicas);
  for (uint32_t i = 0; i < hosts * nodes_per_host; ++i) {
    cluster.node(i + 1).host = "host" + std::to_string(i / nodes_per_host);
  }
  return cluster;
}

bool SharesNoHost(ClusterModel& cluster) {
  for (const ShardView& shard : cluster.view().shards) {
    std::set<std::string> hosts;
    for (const ReplicaView& replica : shard.replicas) {
      if (!hosts.insert(cluster.node(replica.node.value()).host).second) return false;
    }
  }
  return true;
}

TEST(PlannerHosts, SeparatesReplicasThatShareAHost) {
  ClusterModel cluster = OnHosts(3, 4);
  cluster.Settle({});
  EXPECT_TRUE(SharesNoHost(cluster));
  EXPECT_LE(Spread(cluster, &ClusterModel::ReplicasOn), 1u);
}

TEST(PlannerHosts, ReplacesADeadNodeOnItsOwnHost) {
  ClusterModel cluster = OnHosts(3, 2);
  cluster.Settle({});
  cluster.KillNode(1, std::chrono::hours(1));
  cluster.ElectLeaders();
  cluster.Settle({});
  EXPECT_TRUE(SharesNoHost(cluster));
  EXPECT_EQ(cluster.ReplicasOn(2), 36u);
}

TEST(PlannerHosts, WaitsForAnotherHostRatherThanSharingOne) {
  ClusterModel cluster = OnHosts(3, 2);
  cluster.Settle({});
  cluster.KillNode(1, std::chrono::hours(1));
  cluster.KillNode(2, std::chrono::hours(1));
  cluster.ElectLeaders();
  EXPECT_EQ(cluster.Settle({}).copies, 0u);
  EXPECT_EQ(MakePlan(cluster.view(), {}).shortfalls.size(), 36u);
}

TEST(PlannerHosts, KeepsAnOddNumberOfReplicasOnTooFewHosts) {
  ClusterModel cluster = OnHosts(4, 2);
  cluster.Settle({});
  cluster.view().rules.replicas = 5;
  EXPECT_EQ(cluster.Settle({}).copies, 0u);
}

ClusterModel InZones(uint32_t zones, uint32_t nodes) {
  ClusterModel cluster(nodes, 36, 3);
  for (uint32_t i = 0; i < nodes; ++i) cluster.node(i + 1).zone = std::to_string(i % zones);
  cluster.Settle({});
  return cluster;
}

TEST(PlannerLeaderZone, LeadsEvenlyFromTheZoneWithoutCopyingData) {
  ClusterModel cluster = InZones(3, 6);
  cluster.view().rules.leader_zone = "0";
  EXPECT_EQ(cluster.Settle({}).copies, 0u);
  EXPECT_EQ(cluster.LeadersOn(1), 18u);
  EXPECT_EQ(cluster.LeadersOn(4), 18u);
}

TEST(PlannerLeaderZone, GivesEveryShardAReplicaThere) {
  ClusterModel cluster = InZones(5, 10);
  cluster.view().rules.leader_zone = "0";
  cluster.Settle({});
  EXPECT_EQ(cluster.LeadersOn(1) + cluster.LeadersOn(6), 36u);
}

TEST(PlannerLeaderZone, BalancesTheOtherZonesWhileItIsDown) {
  ClusterModel cluster = InZones(3, 3);
  cluster.view().rules.leader_zone = "0";
  cluster.Settle({});
  cluster.KillNode(1, std::chrono::seconds(10));
  cluster.ElectLeaders();
  cluster.Settle({});
  EXPECT_EQ(cluster.LeadersOn(2), 18u);
  EXPECT_EQ(cluster.LeadersOn(3), 18u);
}

// Settle fails the test if the steps never end.
TEST(PlannerLeaderZone, SettlesInRandomClustersWithHosts) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    ClusterModel cluster = RandomCluster(random);
    for (NodeView& node : cluster.view().nodes)
      node.host = node.zone + std::to_string(random.Below(4));
    cluster.view().rules.leader_zone = cluster.view().nodes.front().zone;
    for (int event = 0; event < 4; ++event) {
      cluster.Settle({});
      RandomEvent(random, cluster);
    }
  }
}

}  // namespace
}  // namespace flotilla::sharding
