// Who belongs to a group: nodes join and leave, and replicas that are unfit are replaced.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster_version.h"
#include "kv/metadata/metadata.h"
#include "node/node.h"
#include "tests/node/node_rig.h"
#include "tests/node/replica/snapshot_rig.h"
#include "tests/support/slot_halves.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

TEST(Membership, AJoinedNodeBecomesAMemberAndTheOldOneLeaves) {
  NodeRig rig(9, 4, 3, TinyLog);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k", "v").error.ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().phase == NodePhase::kServing; }));
  const auto change = [&](const raft::ConfigurationChange& wanted) {
    std::optional<absl::Status> done;
    rig.node(rig.LeaderOf())->ChangeMembership(ShardId(1), wanted, [&](const absl::Status& status) {
      done = status;
    });
    EXPECT_TRUE(rig.RunUntil([&] { return done.has_value(); }));
    return done.value_or(absl::UnknownError("never"));
  };
  ASSERT_TRUE(change({.add_learners = {NodeId(4)}}).ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  const uint64_t leaving = rig.LeaderOf() == 1 ? 2 : 1;
  ASSERT_TRUE(change({.add_voters = {NodeId(4)}, .remove = {NodeId(leaving)}}).ok());
  EXPECT_EQ(rig.Get(4, "k"), "v");
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(leaving)->Status().replicas.empty(); }));
  // And back again, under a new replica id.
  ASSERT_TRUE(change({.add_learners = {NodeId(leaving)}}).ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  ASSERT_TRUE(change({.add_voters = {NodeId(leaving)}}).ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  EXPECT_EQ(rig.node(leaving)->Status().replicas.at(0).raft.self.replica, ReplicaId(5));
  EXPECT_EQ(rig.Get(leaving, "k"), "v");
}

// Machine 5 comes as node 4, which it is not.
void ComeAsNode4(NodeOptions& options) {
  if (options.node == NodeId(5)) options.node = NodeId(4);
}

// Whether all initial nodes know node 4 from the metadata shard.
bool Node4IsListed(NodeRig& rig) {
  const std::vector<uint64_t> initial_nodes = {1, 2, 3};
  return std::all_of(initial_nodes.begin(), initial_nodes.end(), [&](uint64_t id) {
    const std::vector<sharding::NodeRecord> nodes = rig.node(id)->Status().metadata.nodes;
    return std::any_of(nodes.begin(), nodes.end(),
                       [](const auto& record) { return record.node == NodeId(4); });
  });
}

bool SomebodyTakesMachine5ForNode4(NodeRig& rig) {
  for (const uint64_t id : {1, 2, 3}) {
    for (const NodeAddress& peer : rig.node(id)->Status().peers) {
      if (peer.peer_address == "n5:6171") return true;
    }
  }
  return false;
}

// Clients would otherwise take it for a replica that has all slots and no members.
TEST(Membership, AReplicaThatAwaitsItsFirstSnapshotReportsNoShardVersion) {
  NodeRig rig(9, 4, 3, TinyLog);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k", "v").error.ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().phase == NodePhase::kServing; }));
  rig.node(rig.LeaderOf())
      ->ChangeMembership(ShardId(1), {.add_learners = {NodeId(4)}},
                         [](const absl::Status& status) { EXPECT_TRUE(status.ok()) << status; });
  ASSERT_TRUE(rig.RunUntil([&] { return !rig.node(4)->Status().replicas.empty(); }));
  const ReplicaStatus empty = rig.node(4)->Status().replicas[0];
  ASSERT_TRUE(empty.raft.applied.is_none());
  EXPECT_EQ(empty.shard_version, 0);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  EXPECT_EQ(rig.node(4)->Status().replicas.at(0).shard_version, 1);
}

TEST(Membership, AnotherMachineUnderANodesIdGetsNoneOfItsTraffic) {
  NodeRig rig(9, 5, 3, ComeAsNode4);
  for (const uint64_t id : {1, 2, 3, 4}) rig.Start(id);
  ASSERT_TRUE(rig.RunUntil([&] { return Node4IsListed(rig); }));
  rig.Start(5);
  const auto taken = [&] { return SomebodyTakesMachine5ForNode4(rig); };
  EXPECT_FALSE(rig.RunUntil(taken, std::chrono::seconds(5)));
  const std::string detail = rig.node(5)->Status().detail;
  EXPECT_NE(detail.find("node id that was never used"), std::string::npos) << detail;
}

// After a restart nodes take whoever comes first, until they have heard of the metadata shard.
TEST(Membership, NoReplicaIsMadeForADiskThatIsNotTheNodes) {
  NodeRig rig(9, 5, 3, ComeAsNode4);
  for (const uint64_t id : {1, 2, 3, 4}) rig.Start(id);
  ASSERT_TRUE(rig.RunUntil([&] { return Node4IsListed(rig); }));
  for (const uint64_t id : {1, 2, 3, 4}) rig.Kill(id);
  for (const uint64_t id : {5, 1, 2, 3}) rig.Start(id);
  ASSERT_TRUE(rig.RunUntil([&] { return SomebodyTakesMachine5ForNode4(rig); }));
  ASSERT_TRUE(rig.RunUntil([&] { return Node4IsListed(rig); }));
  const auto add = [&] {
    std::optional<absl::Status> done;
    rig.node(rig.LeaderOf())
        ->ChangeMembership(ShardId(1), {.add_learners = {NodeId(4)}},
                           [&](const absl::Status& status) { done = status; });
    EXPECT_TRUE(rig.RunUntil([&] { return done.has_value(); }));
    return done.value_or(absl::UnknownError("never"));
  };
  ASSERT_TRUE(rig.AwaitLeader());
  EXPECT_TRUE(absl::IsFailedPrecondition(add()));
  rig.Start(4);
  EXPECT_TRUE(rig.RunUntil([&] { return add().ok(); }));
  EXPECT_TRUE(rig.RunUntil([&] { return !rig.node(4)->Status().replicas.empty(); }));
  EXPECT_TRUE(rig.fatal(4).ok()) << rig.fatal(4);
}

// Found by the simulator: the snapshot's configuration does not name the new member, which then
// took itself for a removed one and could never come back under its id.
TEST(Membership, AMemberThatIsNewerThanItsSnapshotIsNotRemoved) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    // The entries between the snapshot and the change come and are applied one by one.
    NodeRig rig(seed, 4, 3, [](NodeOptions& options) {
      options.raft.max_message_bytes = 1;
      options.raft.max_inflight_messages_per_peer = 1;
      options.raft.max_apply_batch_bytes = 1;
    });
    rig.StartAll();
    ASSERT_TRUE(rig.AwaitLeader());
    ASSERT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().phase == NodePhase::kServing; }));
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k", "v").error.ok());
    std::optional<absl::Status> done;
    rig.node(rig.LeaderOf())
        ->ChangeMembership(ShardId(1), {.add_learners = {NodeId(4)}},
                           [&](const absl::Status& status) { done = status; });
    ASSERT_TRUE(rig.RunUntil([&] { return done.has_value(); }));
    const auto caught_up = [&] {
      const NodeStatus status = rig.node(4)->Status();
      return !status.replicas.empty() &&
             status.replicas[0].raft.configuration.IsMember(ReplicaId(4));
    };
    EXPECT_TRUE(rig.RunUntil(caught_up)) << "seed " << seed;
  }
}

// Writes something, and damages a follower's log in the middle of what was acknowledged long ago.
// Returns the follower, which is down.
uint64_t DamageAFollower(NodeRig& rig) {
  for (const uint64_t id : {1, 2, 3}) rig.Start(id);
  EXPECT_TRUE(rig.AwaitLeader());
  for (int i = 0; i < 50; ++i) {
    EXPECT_TRUE(rig.Put(rig.LeaderOf(), "k" + std::to_string(i), "v").error.ok());
  }
  const uint64_t damaged = rig.LeaderOf() == 1 ? 2 : 1;
  EXPECT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  rig.PowerOff(damaged);
  simulation::SimDisk& disk = rig.machine(damaged).disk();
  const auto files = disk.List("/data/log");
  EXPECT_TRUE(files.ok());
  const auto segment = std::find_if(files->begin(), files->end(), [](const std::string& name) {
    return name.starts_with("segment-");
  });
  EXPECT_NE(segment, files->end());
  EXPECT_TRUE(disk.FlipBit("/data/log/" + *segment, 10 * 4096 + 100, 3).ok());
  return damaged;
}

// A log of this version says nothing twice, so any damage makes its replicas suspect.
void BeforeRepairInPlace(NodeOptions& options) {
  options.supported_version = kv::kVersionWithRepairInPlace - 1;
}

TEST(Membership, AReplicaThatLostOnlyCommandsKeepsItsIdAndFetchesThem) {
  NodeRig rig(12);
  const uint64_t damaged = DamageAFollower(rig);
  rig.Start(damaged);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.logged().Count("log_entries_lost") > 0; }));
  const auto replica = [&] { return rig.node(damaged)->Status().replicas.at(0); };
  ASSERT_TRUE(rig.RunUntil([&] { return !replica().failed && rig.Converged(); }));
  EXPECT_EQ(replica().raft.self.replica, ReplicaId(damaged));
  EXPECT_EQ(rig.logged().Count("snapshot_installed"), 0);
  for (int i = 0; i < 50; ++i) EXPECT_EQ(rig.Get(damaged, "k" + std::to_string(i)), "v");
}

TEST(Membership, AReplicaThatLostAcknowledgedRecordsIsReplacedByANewOne) {
  NodeRig rig(12, 3, 3, BeforeRepairInPlace);
  const uint64_t damaged = DamageAFollower(rig);
  rig.Start(damaged);
  const auto replica = [&] {
    const NodeStatus status = rig.node(damaged)->Status();
    return status.replicas.empty() ? ReplicaStatus() : status.replicas[0];
  };
  EXPECT_TRUE(replica().failed);
  ASSERT_TRUE(rig.RunUntil([&] {
    return !replica().failed && replica().raft.self.replica == ReplicaId(4) &&
           replica().raft.configuration.voters.size() == 3 && rig.Converged();
  }));
  EXPECT_EQ(rig.Get(damaged, "k49"), "v");
}

TEST(Membership, ALeaderThatCannotReadItsLogBackSendsASnapshotInstead) {
  NodeRig rig(14, 3, 3, [](NodeOptions& options) { options.raft.entry_cache_bytes = 4096; });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  const uint64_t follower = leader == 1 ? 2 : 1;
  ASSERT_TRUE(rig.Put(leader, "k", "v").error.ok());
  rig.PowerOff(follower);
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(rig.Put(leader, "k" + std::to_string(i), std::string(50, 'x')).error.ok());
  }
  ASSERT_EQ(rig.LeaderOf(), leader);
  simulation::SimDisk& disk = rig.machine(leader).disk();
  const std::vector<std::string> names = disk.List("/data/log").value();
  for (const std::string& name : names) {
    if (!name.starts_with("segment-")) continue;
    for (uint64_t block = 30; block < 60; ++block) {
      ASSERT_TRUE(disk.FlipBit("/data/log/" + name, block * 4096 + 100, 3).ok());
    }
  }
  rig.Start(follower);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  EXPECT_GT(rig.logged().Count("log_entries_unreadable"), 0);
  EXPECT_GT(rig.logged().Count("snapshot_installed"), 0);
  EXPECT_EQ(rig.logged().Count("replica_failed"), 0);
  EXPECT_EQ(rig.Get(follower, "k299"), std::string(50, 'x'));
}

TEST(Membership, AReplacementGoesOnAfterAllNodesRestartedInTheMiddleOfIt) {
  NodeRig rig(12, 3, 3, BeforeRepairInPlace);
  const uint64_t damaged = DamageAFollower(rig);
  const auto configuration = [&] {
    return rig.node(rig.LeaderOf())->Status().replicas.at(0).raft.configuration;
  };
  rig.Start(damaged);
  for (const size_t learners : {0, 1}) {
    ASSERT_TRUE(rig.RunUntil([&] {
      return rig.LeaderOf() != 0 && configuration().IsReturning(NodeId(damaged)) &&
             configuration().voters.size() == 2 && configuration().learners.size() == learners;
    }));
    for (const uint64_t id : {1, 2, 3}) rig.Kill(id);
    rig.StartAll();
  }
  EXPECT_TRUE(rig.RunUntil([&] {
    return rig.LeaderOf() != 0 && configuration().voters.size() == 3 && rig.Converged();
  }));
  EXPECT_TRUE(configuration().returning.empty());
  EXPECT_EQ(rig.Get(damaged, "k49"), "v");
}

// Adds node 4 as a voter in place of node `old`.
void MoveToFour(NodeRig& rig, uint64_t old) {
  const std::vector<raft::ConfigurationChange> changes = {
      {.add_learners = {NodeId(4)}}, {.add_voters = {NodeId(4)}}, {.remove = {NodeId(old)}}};
  for (const raft::ConfigurationChange& change : changes) {
    absl::Status changed = absl::UnknownError("not yet");
    // A node that has just started may not be known to the leader yet.
    EXPECT_TRUE(rig.RunUntil([&] {
      if (changed.ok()) return true;
      if (rig.LeaderOf() != 0) {
        rig.node(rig.LeaderOf())
            ->ChangeMembership(ShardId(1), change,
                               [&](const absl::Status& status) { changed = status; });
        rig.RunUntil([&] { return changed.ok(); }, std::chrono::seconds(1));
      }
      return changed.ok();
    })) << changed;
  }
}

// What a disk promised is gone with it: with the old replica's id the node could vote twice, and a
// majority that has forgotten could elect a leader without what was acknowledged (etcd#10254).
TEST(Membership, AWipedNodeDoesNotComeBackAsTheReplicaThatItHad) {
  NodeRig rig(15, 4, 3);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  const uint64_t removed = leader == 3 ? 2 : 3;
  const uint64_t slow = 6 - leader - removed;
  MoveToFour(rig, removed);
  ASSERT_EQ(rig.LeaderOf(), leader);
  rig.PowerOff(removed);
  rig.PowerOff(slow);
  ASSERT_TRUE(rig.Put(leader, "k", "acknowledged by the leader and node 4").error.ok());
  rig.PowerOff(4);
  rig.PowerOff(leader);
  ASSERT_TRUE(rig.machine(4).disk().RemoveTree("/data").ok());

  rig.Start(slow);
  rig.Start(4);
  EXPECT_TRUE(rig.RunUntil([&] { return !rig.fatal(4).ok(); }));
  EXPECT_TRUE(absl::IsFailedPrecondition(rig.fatal(4))) << rig.fatal(4);
  EXPECT_EQ(rig.LeaderOf(), 0u);
  rig.Start(leader);
  ASSERT_TRUE(rig.AwaitLeader());
  EXPECT_EQ(rig.Get(leader, "k"), "acknowledged by the leader and node 4");
}

TEST(Membership, AReplicaThatWasRemovedWhileItWasAwayLearnsOfIt) {
  NodeRig rig(16, 4, 3);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t away = rig.LeaderOf() == 3 ? 2 : 3;
  rig.PowerOff(away);
  MoveToFour(rig, away);
  // Longer than a leader remembers those who left.
  rig.world().RunFor(std::chrono::seconds(5));
  rig.Start(away);
  EXPECT_EQ(rig.node(away)->Status().replicas.size(), 1u);
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(away)->Status().replicas.empty(); }));
}

TEST(Membership, AnUnfitReplicaOfANodeThatAnOperatorRemovedIsBuried) {
  NodeRig rig(17, 4, 3);
  const uint64_t damaged = DamageAFollower(rig);
  rig.Start(4);
  MoveToFour(rig, damaged);
  rig.Start(damaged);
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(damaged)->Status().replicas.empty(); }));
  rig.world().RunFor(std::chrono::seconds(5));
  EXPECT_FALSE(
      rig.node(rig.LeaderOf())->Status().replicas[0].raft.configuration.IsVoter(ReplicaId(5)));
  EXPECT_EQ(rig.node(rig.LeaderOf())->Status().replicas[0].raft.configuration.voters.size(), 3u);
}

TEST(Membership, ALearnerThatDoesNotAnswerIsNotMadeAVoter) {
  NodeRig rig(19, 2, 1);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  absl::Status changed = absl::UnknownError("not yet");
  const auto change = [&](const raft::ConfigurationChange& step) {
    changed = absl::UnknownError("not yet");
    rig.node(1)->ChangeMembership(ShardId(1), step,
                                  [&](const absl::Status& status) { changed = status; });
    rig.RunUntil([&] { return !absl::IsUnknown(changed); });
    return changed.ok();
  };
  // Node 2 has said hello by now; then it goes.
  ASSERT_TRUE(rig.RunUntil([&] { return !rig.node(1)->Status().peers.empty(); }));
  rig.PowerOff(2);
  ASSERT_TRUE(rig.RunUntil([&] { return change({.add_learners = {NodeId(2)}}); })) << changed;
  EXPECT_FALSE(change({.add_voters = {NodeId(2)}}));
  EXPECT_TRUE(absl::IsUnavailable(changed)) << changed;
  EXPECT_TRUE(rig.Put(1, "k", "v").error.ok()) << "one voter is a majority of one";
  rig.Start(2);
  EXPECT_TRUE(rig.RunUntil([&] { return change({.add_voters = {NodeId(2)}}); })) << changed;
}

// Its node is up. With the healthy one gone nothing could be committed any more.
TEST(Membership, NoHealthyReplicaIsRemovedBesideOneThatHasFailed) {
  NodeRig rig(23);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader() && rig.AwaitLeader(kv::kMetadataShard));
  std::vector<uint64_t> followers{1, 2, 3};
  std::erase(followers, rig.LeaderOf());
  if (followers[0] == rig.LeaderOf(kv::kMetadataShard)) std::swap(followers[0], followers[1]);
  const auto [failed, healthy] = std::pair(followers[0], followers[1]);
  rig.FailEngines(failed, absl::UnavailableError("a compaction found no space"));
  ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k", "v").error.ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(failed)->Status().replicas.at(0).failed; }));
  rig.world().RunFor(std::chrono::seconds(10));

  std::optional<absl::Status> changed;
  rig.node(rig.LeaderOf())
      ->ChangeMembership(ShardId(1), {.remove = {NodeId(healthy)}},
                         [&](const absl::Status& status) { changed = status; });
  ASSERT_TRUE(rig.RunUntil([&] { return changed.has_value(); }));
  EXPECT_TRUE(absl::IsUnavailable(*changed)) << *changed;
  const auto ask = [&](uint64_t node) {
    std::optional<absl::Status> answer;
    rig.node(rig.LeaderOf(kv::kMetadataShard))
        ->BeginOperation(sharding::RemoveReplica{ShardId(1), NodeId(node)},
                         [&](const auto& begun) { answer = begun.status(); });
    EXPECT_TRUE(rig.RunUntil([&] { return answer.has_value(); }));
    return answer.value_or(absl::UnknownError("never"));
  };
  EXPECT_TRUE(absl::IsFailedPrecondition(ask(healthy)));
  EXPECT_TRUE(ask(failed).ok());
  EXPECT_TRUE(rig.RunUntil([&] {
    const uint64_t leader = rig.LeaderOf();
    return leader != 0 &&
           rig.node(leader)->Status().replicas.at(0).raft.configuration.voters.size() == 2;
  }));
}

// Nothing has to be undone, but orders for it may be on their way: the shard says when none can do
// anything any more.
TEST(Membership, ACancelledOperationEndsSoon) {
  NodeRig rig(24);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader() && rig.AwaitLeader(kv::kMetadataShard));
  rig.world().RunFor(std::chrono::seconds(10));
  Node& metadata = *rig.node(rig.LeaderOf(kv::kMetadataShard));
  const auto state = [&](kv::OperationId id) {
    const auto operations = metadata.Operations();
    for (const OperationStatus& operation : *operations) {
      if (operation.record.id == id) return operation.record.state;
    }
    return kv::OperationState::kFailed;
  };
  const std::vector<sharding::Step> steps = {
      sharding::RemoveReplica{ShardId(1), NodeId(rig.LeaderOf() == 1 ? 2 : 1)},
      sharding::SplitShard{ShardId(1), tests::kMiddle}};
  for (const sharding::Step& step : steps) {
    std::optional<kv::OperationId> begun;
    metadata.BeginOperation(step, [&](const auto& id) {
      ASSERT_TRUE(id.ok()) << id.status();
      begun = *id;
      metadata.CancelOperation(*id, [](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
    });
    ASSERT_TRUE(rig.RunUntil([&] { return begun.has_value(); }));
    const Duration asked = rig.world().now();
    EXPECT_TRUE(rig.RunUntil([&] { return state(*begun) == kv::OperationState::kCancelled; }))
        << ToString(step);
    EXPECT_LT(rig.world().now() - asked, std::chrono::seconds(5)) << ToString(step);
  }
  EXPECT_EQ(rig.node(rig.LeaderOf())->Status().replicas.size(), 1u);
}

TEST(Membership, ANodeThatNobodyKnowsIsNotAdded) {
  NodeRig rig(18);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  absl::Status added;
  rig.node(rig.LeaderOf())
      ->ChangeMembership(ShardId(1), {.add_learners = {NodeId(9)}},
                         [&](const absl::Status& status) { added = status; });
  EXPECT_TRUE(absl::IsFailedPrecondition(added)) << added;
}

TEST(Membership, OnlyTheLeaderTakesMembershipChangesAndNamesItself) {
  NodeRig rig(14);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  Node& follower = *rig.node(leader == 1 ? 2 : 1);
  ASSERT_TRUE(rig.RunUntil(
      [&] { return follower.RouteOf(sharding::SlotOf("key")).leader == NodeId(leader); }));
  absl::Status answer;
  follower.ChangeMembership(ShardId(1), {.remove = {NodeId(leader)}},
                            [&](const absl::Status& status) { answer = status; });
  EXPECT_EQ(answer.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(answer.message().find("node " + std::to_string(leader)), absl::string_view::npos);
}

}  // namespace
}  // namespace flotilla::node
