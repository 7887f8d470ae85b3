// What is made of the nodes' words: who is there, what is wrong, and how much more may fail.
#include <string>
#include <vector>

#include "flotilla/cluster_status.h"
#include "flotilla/v1/cluster.pb.h"
#include "health/status_codec.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Three nodes with two shards and the metadata shard on each; node 1 leads all.
class ClusterHealthTest : public ::testing::Test {
 protected:
  ClusterHealthTest() {
    for (const uint64_t id : {1, 2, 3}) {
      NodeStatus node;
      node.endpoint = "n" + std::to_string(id);
      node.node_id = id;
      node.phase = "serving";
      node.ready = true;
      node.replicas = {Replica(1, id), Replica(2, id)};
      node.replicas[0].last_slot = 8191;
      node.replicas[1].first_slot = 8192;
      node.replicas[1].last_slot = 16383;
      node.directory.leader_node_id = 1;
      node.directory.replicas_wanted = 3;
      node.directory.replica = Replica(0, id);
      cluster_.nodes.push_back(node);
    }
    for (NodeStatus& node : cluster_.nodes) {
      for (const uint64_t id : {1, 2, 3}) node.directory.nodes.push_back(Listed(id));
    }
    DirectoryStatus& led = cluster_.nodes[0].directory;
    led.from_leader = true;
    for (ListedNode& listed : led.nodes) listed.silent_seconds = 0.5;
  }

  static ReplicaStatus Replica(uint64_t shard, uint64_t node) {
    ReplicaStatus replica;
    replica.shard_id = shard;
    replica.shard_version = 1;
    replica.role = node == 1 ? "leader" : "follower";
    replica.leader_node_id = 1;
    replica.term = 5;
    replica.last_log_index = 10'000;
    for (const uint64_t member : {1, 2, 3}) {
      replica.members.push_back({member, true, 10'000, true, false});
    }
    return replica;
  }
  static ListedNode Listed(uint64_t id) {
    ListedNode listed;
    listed.node_id = id;
    listed.client_address = "n" + std::to_string(id);
    listed.weight = 1;
    listed.duty = "serve";
    return listed;
  }

  void Silence(uint64_t id) {
    NodeStatus& node = cluster_.nodes[id - 1];
    const std::string endpoint = node.endpoint;
    node = NodeStatus();
    node.endpoint = endpoint;
    node.status = Status(StatusCode::kUnavailable, "refused");
  }
  // As the metadata leader has it.
  ListedNode& Known(uint64_t id) { return cluster_.nodes[0].directory.nodes[id - 1]; }
  void SetDuty(uint64_t id, const std::string& duty) { Known(id).duty = duty; }

  // Node 1 is the whole cluster, with the only replica of each shard.
  NodeStatus& ShrinkToOneNode() {
    cluster_.nodes.resize(1);
    NodeStatus& node = cluster_.nodes[0];
    node.directory.nodes.resize(1);
    node.directory.replica->members.resize(1);
    for (ReplicaStatus& replica : node.replicas) replica.members.resize(1);
    return node;
  }
  void RefuseKeys(uint64_t id, UsersState why) {
    cluster_.nodes[id - 1].ready = false;
    cluster_.nodes[id - 1].users_state = why;
  }

  std::string StateOf(uint64_t id) const {
    for (const ClusterNode& node : cluster_.members()) {
      if (node.node_id == id) return node.state;
    }
    return "gone";
  }
  std::vector<std::string> Problems() const {
    std::vector<std::string> texts;
    for (const HealthProblem& problem : cluster_.health().problems) texts.push_back(problem.text);
    return texts;
  }

  ClusterStatus cluster_;
};

TEST_F(ClusterHealthTest, AWellClusterOfThreeMayLoseOne) {
  const ClusterHealth health = cluster_.health();
  EXPECT_EQ(health.state, "healthy");
  EXPECT_THAT(Problems(), IsEmpty());
  EXPECT_EQ(health.failures_tolerated, 1);
}

TEST_F(ClusterHealthTest, TheNodeWhoseLinksDropLargeMessagesIsNamedFirst) {
  cluster_.nodes[0].stalled = cluster_.nodes[1].stalled = {3};
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("node 3 exchanges small messages with nodes 1, 2"),
                                      "shards 1, 2 and the metadata shard: 2 of 3 voters up"));
  EXPECT_EQ(cluster_.health().failures_tolerated, 0);
}

TEST_F(ClusterHealthTest, ARelayMayNotFail) {
  cluster_.nodes[1].relayed = {3};
  const ClusterHealth health = cluster_.health();
  EXPECT_EQ(health.state, "healthy");
  EXPECT_EQ(health.warnings.at(0).kind, "link_broken");
  EXPECT_EQ(health.failures_tolerated, 0);
}

TEST_F(ClusterHealthTest, ADeadNodeDegradesItsShards) {
  Silence(3);
  Known(3).silent_seconds = 12.7;
  const ClusterHealth health = cluster_.health();
  EXPECT_EQ(health.state, "degraded");
  EXPECT_THAT(Problems(), ElementsAre("node 3 is down (for 12 s)",
                                      "shards 1, 2 and the metadata shard: 2 of 3 voters up"));
  EXPECT_EQ(health.problems[0].node_id, 3);
  EXPECT_THAT(health.problems[1].shards, ElementsAre(1, 2, 0));
  EXPECT_EQ(health.failures_tolerated, 0);
}

TEST_F(ClusterHealthTest, ANodeThatAnOldCopyOfTheMetadataLacksIsKnownByItsReplicas) {
  Silence(1);
  Silence(3);
  cluster_.nodes[1].directory.nodes.pop_back();
  EXPECT_EQ(StateOf(3), "down");
}

TEST_F(ClusterHealthTest, WithoutAMajorityNothingIsServed) {
  Silence(2);
  Silence(3);
  Known(2).silent_seconds = Known(3).silent_seconds = 60;
  const ClusterHealth health = cluster_.health();
  EXPECT_EQ(health.state, "unavailable");
  EXPECT_THAT(Problems(), ::testing::Contains(HasSubstr("no majority, 1 of 3 voters up")));
  Silence(1);
  EXPECT_EQ(cluster_.health().state, "unavailable");
  EXPECT_THAT(Problems(), ElementsAre("no node answers: refused"));
  EXPECT_EQ(ClusterStatus().health().state, "unavailable");
}

TEST_F(ClusterHealthTest, AShardWithoutALeaderIsUnavailableTheMetadataIsNot) {
  cluster_.nodes[0].directory.from_leader = false;
  cluster_.nodes[0].directory.replica->role = "follower";
  EXPECT_EQ(cluster_.health().state, "degraded");
  EXPECT_THAT(Problems(),
              ElementsAre("the metadata shard: no leader answers, 3 of 3 voters up",
                          HasSubstr("the leader of the metadata shard does not answer")));
  cluster_.nodes[0].replicas[1].role = "follower";
  EXPECT_EQ(cluster_.health().state, "unavailable");
  EXPECT_EQ(cluster_.health().failures_tolerated, 0);
}

TEST_F(ClusterHealthTest, ReplicasThatCouldNotBeOpenedKnowNoVoters) {
  for (NodeStatus& node : cluster_.nodes) {
    node.replicas[1].members.clear();
    node.replicas[1].role = "follower";
    node.replicas[1].leader_node_id = 0;
  }
  EXPECT_EQ(cluster_.health().state, "unavailable");
  EXPECT_THAT(Problems(),
              ElementsAre("shard 2: no majority, and no replica that answers knows the voters"));
}

TEST_F(ClusterHealthTest, SlotsThatNobodyKnowsAreUnavailable) {
  for (NodeStatus& node : cluster_.nodes) node.replicas.pop_back();
  EXPECT_EQ(cluster_.health().state, "unavailable");
}

TEST_F(ClusterHealthTest, TheWeakestShardSaysHowManyMayFail) {
  for (ReplicaStatus* replica : {&cluster_.nodes[0].replicas[0], &cluster_.nodes[1].replicas[0]}) {
    replica->members.push_back({4, true, 10'000, true, false});
    replica->members.push_back({5, true, 10'000, true, false});
  }
  EXPECT_EQ(cluster_.health().failures_tolerated, 1);
  cluster_.nodes[0].replicas[1].members = {{1, true, 10'000, true, false}};
  EXPECT_EQ(cluster_.health().failures_tolerated, 0);
  EXPECT_THAT(Problems(), ElementsAre("shard 2: 1 voter instead of 3",
                                      HasSubstr("missing from shard 2; flotilla cluster plan")));
}

TEST_F(ClusterHealthTest, TheMetadataIsToHaveThreeVotersWhateverShardsHave) {
  for (NodeStatus& node : cluster_.nodes) node.directory.replicas_wanted = 1;
  cluster_.nodes[0].directory.replica->members.pop_back();
  cluster_.nodes[0].replicas[0].members.pop_back();
  EXPECT_THAT(Problems(), ElementsAre("the metadata shard: 2 voters instead of 3",
                                      HasSubstr("missing from the metadata shard")));
}

TEST_F(ClusterHealthTest, WhereTwoNodesAreLeftOneVoterIsEnough) {
  cluster_.nodes[0].replicas[1].members = {{1, true, 10'000, true, false}};
  Silence(3);
  Known(3).silent_seconds = 60;
  EXPECT_THAT(Problems(), ElementsAre("node 3 is down (for 60 s)",
                                      "shard 1 and the metadata shard: 2 of 3 voters up"));
}

TEST_F(ClusterHealthTest, LaggingAndFailedReplicasAreNamed) {
  cluster_.nodes[0].replicas[0].members[1].match_index = 8'999;
  cluster_.nodes[0].replicas[1].members[1].match_index = 9'000;
  EXPECT_THAT(Problems(),
              ElementsAre("shard 1: the replica on node 2 is more than 1000 entries behind"));
  cluster_.nodes[0].replicas[0].members[1].snapshot_pending = true;
  EXPECT_EQ(cluster_.health().failures_tolerated, 0);
  cluster_.nodes[1].replicas[1].failure = "checksum mismatch";
  EXPECT_THAT(Problems(),
              ElementsAre("shard 2: the replica on node 2 has failed: checksum mismatch; check "
                          "that node's disk; the replica is reopened or repaired automatically, if "
                          "the disk has room for another copy of the shard",
                          "shard 1: the replica on node 2 is receiving a snapshot",
                          "shard 2: 2 of 3 voters up"));
}

TEST_F(ClusterHealthTest, ASnapshotThatMayNotFitIsNamed) {
  cluster_.nodes[0].replicas[0].members[1].snapshot_pending = true;
  cluster_.nodes[0].replicas[0].engine_bytes = 100 << 20;
  cluster_.nodes[1].resources = NodeResources{.disk_free_bytes = 80 << 20};
  EXPECT_THAT(Problems(),
              ElementsAre("shard 1: the replica on node 2 needs a snapshot that may not "
                          "fit on its disk; free some space there"));
}

TEST_F(ClusterHealthTest, AShardWhoseMajorityWaitsForASnapshotIsUnavailable) {
  cluster_.nodes[0].replicas[0].members[1].snapshot_pending = true;
  EXPECT_EQ(cluster_.health().state, "degraded");
  cluster_.nodes[0].replicas[0].members[2].snapshot_pending = true;
  EXPECT_EQ(cluster_.health().state, "unavailable");
}

TEST_F(ClusterHealthTest, DamagedReplicasOnFullDisksMakeNoMajority) {
  for (const size_t node : {1, 2}) cluster_.nodes[node].replicas[0].failure = "checksum mismatch";
  EXPECT_EQ(cluster_.health().state, "degraded");
  for (const size_t node : {1, 2}) cluster_.nodes[node].disk_full = true;
  EXPECT_EQ(cluster_.health().state, "unavailable");
  EXPECT_THAT(Problems(), testing::Contains(HasSubstr("mismatch; first free enough space")));
}

TEST_F(ClusterHealthTest, AReplicaThatCouldNotBeOpenedIsNamedWithItsCauseAndTheRemedy) {
  const ReplicaStatus unopened = [] {
    ReplicaStatus replica;
    replica.shard_id = 2;
    replica.failure = "000007.ldb is missing";
    return replica;
  }();
  for (NodeStatus& node : cluster_.nodes) node.replicas[1] = unopened;
  EXPECT_THAT(Problems(), testing::Contains(testing::AllOf(
                              HasSubstr("shard 2: the replica on node 1 has failed: 000007.ldb"),
                              HasSubstr("run flotilla debug recover, or restore a backup"))));
  Silence(3);
  EXPECT_THAT(Problems(), testing::Contains(HasSubstr("bring back the nodes that are down")));
}

TEST_F(ClusterHealthTest, AFailedReplicaOfTheMetadataShardIsNamedWithItsCause) {
  cluster_.nodes[1].directory.replica->failure = "checksum mismatch";
  const auto names_it = testing::Contains(
      testing::AllOf(HasSubstr("the metadata shard"), HasSubstr("has failed: checksum mismatch")));
  EXPECT_THAT(Problems(), names_it);
  EXPECT_THAT(cluster_.problems(), names_it);
}

TEST_F(ClusterHealthTest, ALearnerIsMovingAndNotAProblem) {
  cluster_.nodes[0].replicas[0].members.push_back({4, false, 0, true, true});
  cluster_.nodes[0].directory.steps = {{"add shard 1 to node 4", 1, 3}};
  EXPECT_EQ(cluster_.health().state, "healthy");
  ASSERT_EQ(cluster_.health().steps.size(), 1);
}

TEST_F(ClusterHealthTest, AFollowerThatANewLeaderHasNotHeardOfYetIsLive) {
  cluster_.nodes[0].replicas[0].members[1].active = false;
  EXPECT_EQ(cluster_.health().state, "healthy");
  cluster_.nodes[1].replicas[0].leader_node_id = 0;
  EXPECT_THAT(Problems(), ElementsAre("shard 1: 2 of 3 voters up"));
}

TEST_F(ClusterHealthTest, ADrainingNodeIsNotedUntilItIsEmpty) {
  SetDuty(3, "drain");
  EXPECT_EQ(StateOf(3), "draining");
  EXPECT_THAT(Problems(), ElementsAre("node 3 is draining: 3 replicas left"));
  SetDuty(3, "leave");
  EXPECT_EQ(StateOf(3), "leaving");
  ListedNode empty = Listed(4);
  empty.duty = "leave";
  empty.silent_seconds = 30;
  SetDuty(3, "serve");
  cluster_.nodes[0].directory.nodes.push_back(empty);
  EXPECT_EQ(StateOf(4), "down");
  EXPECT_THAT(Problems(), IsEmpty()) << "it was asked to go";
}

TEST_F(ClusterHealthTest, WhoAnswersNobodyHereMayBeUpAllTheSame) {
  Silence(2);
  EXPECT_EQ(StateOf(2), "down");
  cluster_.nodes[2].connected = {1, 2};
  EXPECT_EQ(StateOf(2), "unreachable");
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("node 2 does not answer at n2")));
  Known(2).silent_seconds = 6;
  EXPECT_EQ(StateOf(2), "down");
}

TEST_F(ClusterHealthTest, FullDisksAndNodesThatAreNotReadyAreNamed) {
  cluster_.nodes[1].disk_full = true;
  cluster_.nodes[2].ready = false;
  cluster_.nodes[2].detail = "member of cluster 46047";
  cluster_.nodes[2].replicas[0].leader_node_id = 0;
  EXPECT_THAT(Problems(),
              ElementsAre("the disk of node 2 is full",
                          "node 3 is not ready: it is waiting for its shards' leaders"));
}

TEST_F(ClusterHealthTest, AVoterOnAFullDiskCannotStandInForAnother) {
  cluster_.nodes[1].disk_full = true;
  EXPECT_THAT(Problems(), ElementsAre("the disk of node 2 is full"));
  EXPECT_EQ(cluster_.health().failures_tolerated, 0u);
}

TEST_F(ClusterHealthTest, ALackOfInodesIsNamed) {
  cluster_.nodes[1].disk_full = cluster_.nodes[1].disk_out_of_inodes = true;
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("run out of inodes")));
}

TEST_F(ClusterHealthTest, ADiskThatRefusesWritesIsNamedWithItsError) {
  cluster_.nodes[1].disk_write_error = "Read-only file system";
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("node 2 refuses all writes (Read-only file")));
  EXPECT_EQ(cluster_.health().failures_tolerated, 0u);
}

TEST_F(ClusterHealthTest, AHungDiskIsNamedAndItsVotersDoNotCount) {
  cluster_.nodes[1].disk_hung = true;
  cluster_.nodes[1].ready = false;
  EXPECT_THAT(Problems(),
              ElementsAre(HasSubstr("the disk of node 2 is hung"), HasSubstr("2 of 3 voters up")));
  EXPECT_EQ(cluster_.health().failures_tolerated, 0u);
}

TEST_F(ClusterHealthTest, ANodeThatWentBackInTimeIsNamedWithTheRemedy) {
  cluster_.nodes[1].went_back_in_time = true;
  ASSERT_THAT(Problems(), ElementsAre(HasSubstr("node 2 has gone back in time")));
  EXPECT_THAT(Problems()[0], HasSubstr("ACCEPT_ROLLBACK"));
  EXPECT_EQ(cluster_.health().failures_tolerated, 0u);
}

TEST_F(ClusterHealthTest, ASlowDiskIsAWarning) {
  cluster_.nodes[1].disk_slow = true;
  const ClusterHealth health = cluster_.health();
  EXPECT_EQ(health.state, "healthy");
  ASSERT_EQ(health.warnings.size(), 1u);
  EXPECT_THAT(health.warnings[0].text, HasSubstr("the disk of node 2 is much slower"));
}

TEST_F(ClusterHealthTest, ACertificateIsNearItsEndIfItsNodeSaysSoOrElseByTwoWeeks) {
  for (NodeStatus& node : cluster_.nodes) node.certificate_seconds_left = 3600;
  cluster_.nodes[0].certificate_expiring = false;
  cluster_.nodes[1].certificate_expiring = true;
  EXPECT_THAT(Problems(),
              ElementsAre(HasSubstr("certificate of node 2"), HasSubstr("certificate of node 3")));
}

TEST_F(ClusterHealthTest, ShardsWhoseReplicasDifferAreNamed) {
  cluster_.nodes[0].replicas[1].divergent = true;
  cluster_.nodes[0].directory.replica->divergent = true;
  EXPECT_THAT(Problems(), ElementsAre("shard 2 and the metadata shard: the replicas differ; see "
                                      "replica_diverged in the log of node 1"));
  EXPECT_EQ(cluster_.health().failures_tolerated, 0);
}

TEST_F(ClusterHealthTest, AContradictedReplicaIsAProblemUntilItIsDiscarded) {
  cluster_.nodes[1].kept_replicas = {{.shard_id = 2, .path = "/d/kept/2-1", .contradicted = true}};
  EXPECT_THAT(Problems(),
              ElementsAre("shard 2: acknowledged writes may be missing; node 2 keeps a replica "
                          "that has them; on that node, run flotilla kept diff /d/kept/2-1, and "
                          "then restore or discard it (docs/kept-replicas.md)"));
}

TEST_F(ClusterHealthTest, AnOutvotedReplicaThatIsKeptIsAWarning) {
  cluster_.nodes[1].kept_replicas = {{.shard_id = 2, .path = "/d/kept/2-1"}};
  EXPECT_EQ(cluster_.health().state, "healthy");
  ASSERT_EQ(cluster_.health().warnings.size(), 1u);
  EXPECT_EQ(cluster_.health().warnings.front().kind, "replica_kept");
}

TEST_F(ClusterHealthTest, TwoReplicasThatContradictEachOtherAreOneProblem) {
  cluster_.nodes[0].replicas[1].contradicted_by_node_id = 2;
  cluster_.nodes[1].replicas[1].contradicted_by_node_id = 1;
  EXPECT_THAT(Problems(),
              ElementsAre("shard 2: acknowledged writes may be missing, because node 1 and node 2 "
                          "have committed different entries; start all nodes, and see "
                          "docs/kept-replicas.md"));
  EXPECT_EQ(cluster_.health().failures_tolerated, 0);
}

TEST_F(ClusterHealthTest, NamesThatDoNotResolveAreNamedWithWhoSaysSo) {
  cluster_.nodes[1].unresolved_names = {{"node9", "Name or service not known"}};
  EXPECT_THAT(Problems(),
              ElementsAre("node 2 cannot resolve the name node9: Name or service not known"));
}

TEST_F(ClusterHealthTest, MembersAreCountedByTheLeadersWord) {
  const std::vector<ClusterNode> members = cluster_.members();
  ASSERT_EQ(members.size(), 3);
  EXPECT_EQ(members[0].state, "up");
  EXPECT_EQ(members[0].replicas, 2);
  EXPECT_EQ(members[0].leaders, 2);
  EXPECT_EQ(members[0].directory_role, "leader");
  EXPECT_EQ(members[1].leaders, 0);
  EXPECT_EQ(members[1].directory_role, "voter");
}

TEST_F(ClusterHealthTest, ANodeThatIsNotListedIsShownWithItsPhase) {
  NodeStatus fresh;
  fresh.node_id = 4;
  fresh.phase = "joining";
  cluster_.nodes.push_back(fresh);
  EXPECT_EQ(StateOf(4), "joining");
  cluster_.nodes.back().phase = "serving";
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("node 4 has not registered")));
}

TEST_F(ClusterHealthTest, OfTwoLeadersOfTheMetadataTheNewerIsBelieved) {
  DirectoryStatus& newer = cluster_.nodes[1].directory;
  newer.from_leader = true;
  newer.replica->term = 6;
  newer.nodes.pop_back();
  EXPECT_EQ(cluster_.directory().nodes.size(), 2);
  newer.replica->term = 4;
  EXPECT_EQ(cluster_.directory().nodes.size(), 3);
}

TEST_F(ClusterHealthTest, AnOutageNamesTheDeadNodeFirst) {
  Silence(1);
  EXPECT_EQ(cluster_.health().state, "unavailable");
  EXPECT_EQ(Problems().at(0), "node 1 is down");
  EXPECT_THAT(cluster_.problems(), ::testing::Contains("node 1 (n1) does not answer: refused"));
}

TEST_F(ClusterHealthTest, AClusterThatIsSmallOnPurposeIsHealthyWithAWarning) {
  NodeStatus& node = ShrinkToOneNode();
  const ClusterHealth health = cluster_.health();
  EXPECT_EQ(health.state, "healthy");
  ASSERT_EQ(health.warnings.size(), 1);
  EXPECT_EQ(health.warnings[0].kind, "too_few_nodes");
  node.directory.replicas_wanted = 1;
  EXPECT_THAT(cluster_.health().warnings, IsEmpty());
}

TEST_F(ClusterHealthTest, BeforeTheBootstrapNothingSoundsLost) {
  NodeStatus joining;
  joining.endpoint = "n1";
  joining.node_id = 1;
  joining.phase = "joining";
  joining.detail = "waiting for n2:6171";
  cluster_.nodes = {joining};
  EXPECT_EQ(cluster_.health().state, "unavailable");
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("the cluster is not bootstrapped yet"),
                                      "node 1 is not ready: joining, waiting for n2:6171",
                                      HasSubstr("--endpoints")));

  cluster_.nodes[0].cluster_id = 7;
  EXPECT_THAT(Problems(), ::testing::Not(::testing::Contains(HasSubstr("bootstrapped"))));
}

TEST_F(ClusterHealthTest, ARecoveredClusterIsDegradedUntilItHasItsReplicasBack) {
  cluster_.nodes[0].recovered = true;
  EXPECT_EQ(cluster_.health().state, "healthy");
  NodeStatus& node = ShrinkToOneNode();
  EXPECT_EQ(cluster_.health().state, "degraded");
  EXPECT_THAT(
      Problems(),
      ElementsAre("shards 1, 2 and the metadata shard: 1 voter instead of 3",
                  "replicas are missing from shards 1, 2 and the metadata shard; add 2 nodes"));
  node.directory.replicas_wanted = 1;
  EXPECT_EQ(cluster_.health().state, "healthy");
}

TEST_F(ClusterHealthTest, KeysAreUnavailableOnceALeaderRefusesThem) {
  RefuseKeys(2, UsersState::kUnconfirmed);
  EXPECT_EQ(cluster_.health().state, "degraded");
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("node 2 refuses all keys: the shard that stores")));
  EXPECT_EQ(cluster_.members()[1].trouble, "refuses keys");
  for (const uint64_t id : {1, 2, 3}) RefuseKeys(id, UsersState::kRolledBack);
  EXPECT_EQ(cluster_.health().state, "unavailable");
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("nodes 1, 2, 3 refuse all keys")));
  EXPECT_THAT(Problems().at(0), HasSubstr("delete the file ACCESS"));
  EXPECT_THAT(cluster_.problems().at(0), HasSubstr("delete the file ACCESS"));
}

TEST_F(ClusterHealthTest, ANodeThatHasYetToReadTheUsersIsOnlyStarting) {
  RefuseKeys(2, UsersState::kUnconfirmed);
  cluster_.nodes[1].replicas.clear();
  cluster_.nodes[1].directory = {};
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("node 2 is not ready: it is still starting")));
  EXPECT_THAT(cluster_.problems(), ElementsAre(HasSubstr("it is still starting")));
}

TEST_F(ClusterHealthTest, AnUnfinishedRestoreIsUnavailable) {
  cluster_.nodes[1].replicas[0].restoring = true;
  EXPECT_EQ(cluster_.health().state, "healthy") << "a follower may apply the end a moment later";
  cluster_.nodes[0].replicas[0].restoring = true;
  EXPECT_EQ(cluster_.health().state, "unavailable");
  EXPECT_THAT(Problems(), ElementsAre(HasSubstr("run flotilla backup restore again")));
}

TEST_F(ClusterHealthTest, ADiskIsNearlyFullWithLessThanATenthLeftForWrites) {
  const auto with_free = [this](uint64_t free) {
    cluster_.nodes[1].resources = {
        .disk_used_bytes = 1000 - free, .disk_free_bytes = free, .disk_min_free_bytes = 50};
    return cluster_.health();
  };
  EXPECT_THAT(with_free(150).warnings, IsEmpty());
  const ClusterHealth health = with_free(149);
  EXPECT_EQ(health.state, "healthy");
  EXPECT_THAT(health.warnings, ElementsAre(HealthProblem{"disk_nearly_full", "", {}, 2}));
  cluster_.nodes[1].resources = {.disk_min_free_bytes = 50};
  EXPECT_THAT(cluster_.health().warnings, IsEmpty()) << "the file system could not be asked";
}

TEST_F(ClusterHealthTest, ALeaderWithAnOldTransactionIsAWarning) {
  cluster_.nodes[0].replicas[0].oldest_txn_seconds = 9.9;
  cluster_.nodes[1].replicas[1].oldest_txn_seconds = 60;
  EXPECT_THAT(cluster_.health().warnings, IsEmpty()) << "a follower may be cut off";
  cluster_.nodes[0].replicas[1].oldest_txn_seconds = 12.5;
  const ClusterHealth health = cluster_.health();
  EXPECT_EQ(health.state, "healthy");
  ASSERT_THAT(health.warnings, ElementsAre(HealthProblem{"transaction_stuck", "", {2}, 0}));
  EXPECT_THAT(health.warnings[0].text, HasSubstr("shard 2: a transaction has been open for 12 s"));
}

// An older node is also not ready while it opens a replica.
TEST(StatusCodec, ANodeRefusesKeysOnlyIfItSaysSo) {
  v1::GetClusterStatusResponse response;
  response.add_replicas()->set_leader_node_id(1);
  EXPECT_EQ(health::DecodeNodeStatus(response).users_state, UsersState::kCurrent);
  response.set_users_state(v1::USERS_STATE_UNCONFIRMED);
  EXPECT_EQ(health::DecodeNodeStatus(response).users_state, UsersState::kUnconfirmed);
}

}  // namespace
}  // namespace flotilla
