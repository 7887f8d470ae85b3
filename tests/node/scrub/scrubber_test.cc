// Whole nodes in whose engines a row changes behind their backs.
#include <optional>
#include <string>

#include "kv/cluster_version.h"
#include "kv/rows/rows.h"
#include "node/peer/envelope.h"
#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr ShardId kScrubbedShard{1};
constexpr int kKeys = 40;

std::string Key(int number) { return "k" + std::to_string(100 + number); }

class Scrub : public ::testing::Test {
 protected:
  void Start(Duration interval = seconds(20), uint64_t bytes_per_second = 0) {
    rig_.emplace(30, machines_, 3, [=, this](NodeOptions& options) {
      options.scrub_interval = compares_ ? interval : Duration::zero();
      options.supported_version = version_;
      options.scrub_page_bytes = 300;  // four keys
      options.scrub_bytes_per_second = bytes_per_second;
      if (trims_logs_) options.flush_log_entries = options.compact_log_entries = 4;
      if (has_slow_snapshots_)
        options.snapshot_bytes_per_second = options.snapshot_chunk_bytes = 10;
      // Followers apply at once, so that their rows move on while a digest waits.
      options.gather_for = Duration::zero();
    });
    for (const uint64_t id : {1, 2, 3}) rig_->Start(id);
    ASSERT_TRUE(rig_->AwaitLeader());
    for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(rig_->Put(Leader(), Key(i), "sound").error.ok());
    ASSERT_TRUE(rig_->RunUntil([&] { return rig_->Converged(); }));
  }

  uint64_t Leader() { return rig_->LeaderOf(); }
  uint64_t Follower(uint64_t nth = 1) { return (Leader() + nth - 1) % 3 + 1; }
  int Logged(const std::string& what) { return rig_->logged().Count(what); }
  ReplicaStatus ReplicaOn(uint64_t id) {
    const NodeStatus status = rig_->node(id)->Status();
    return status.replicas.empty() ? ReplicaStatus() : status.replicas[0];
  }
  bool IsReplaced(uint64_t id) { return ReplicaOn(id).raft.self.replica != ReplicaId(id); }
  bool IsAlarmOn() { return Leader() != 0 && ReplicaOn(Leader()).divergent; }
  bool AwaitLogged(const std::string& what) {
    return rig_->RunUntil([&] { return Logged(what) > 0; }, minutes(2));
  }

  // A linearizable read might be served by another node.
  std::optional<std::string> OwnValue(uint64_t id, const std::string& key) {
    const ReadReply reply = rig_->Read(id, {.operation = kv::Get{key}}, ReadLevel::kStale);
    EXPECT_TRUE(reply.error.ok()) << reply.error.message;
    if (reply.result.rows.empty() || !reply.result.rows[0].has_value()) return std::nullopt;
    return reply.result.rows[0]->value;
  }

  // Sets the key's row on one node, or deletes it.
  void Tamper(uint64_t id, const std::string& key, const std::optional<std::string>& value) {
    storage::WriteBatch batch;
    if (value.has_value()) {
      batch.Put(kv::DataRowKey(0, key),
                kv::EncodeDataRow({.version = 1, .created_version = 1, .value = *value}));
    } else {
      batch.Delete(kv::DataRowKey(0, key));
    }
    rig_->WriteBehindNode(id, kScrubbedShard, batch);
  }

  void ExpectOnlyReplaced(uint64_t damaged) {
    ASSERT_TRUE(AwaitLogged("divergence_resolved"));
    ASSERT_TRUE(rig_->RunUntil([&] {
      return rig_->Converged() && ReplicaOn(Leader()).raft.configuration.voters.size() == 3;
    }));
    EXPECT_FALSE(IsAlarmOn());
    EXPECT_GT(Logged("replica_diverged nodes=" + std::to_string(damaged)), 0);
    for (const uint64_t id : {1, 2, 3}) {
      EXPECT_EQ(IsReplaced(id), id == damaged) << "node " << id;
      for (int i = 0; i < kKeys; ++i) EXPECT_EQ(OwnValue(id, Key(i)), "sound");
    }
  }

  void ExpectAlarmAndNoRepair() {
    ASSERT_TRUE(AwaitLogged("replica_diverged"));
    rig_->world().RunFor(minutes(1));
    EXPECT_TRUE(IsAlarmOn());
    EXPECT_EQ(Logged("replica_failed") + Logged("replica_repair_step"), 0);
  }

  void HandOver(uint64_t to) {
    ASSERT_TRUE(rig_->RunUntil([&] { return rig_->Converged(); }));
    rig_->node(Leader())->TransferLeadership(kScrubbedShard, NodeId(to),
                                             [](const absl::Status&) {});
    ASSERT_TRUE(rig_->RunUntil([&] { return Leader() == to; }));
  }

  // The node misses so many writes that it comes back as a copy of the leader.
  void MakeCopyOfLeader(uint64_t id) {
    const int installed = Logged("snapshot_installed");
    rig_->Kill(id);
    for (int i = 0; i < 100; ++i) {
      (void)rig_->Put(Leader(), "busy", std::to_string(i));
      rig_->world().RunFor(std::chrono::milliseconds(50));
    }
    rig_->Start(id);
    ASSERT_TRUE(rig_->RunUntil([&] { return Logged("snapshot_installed") > installed; }));
    ASSERT_TRUE(rig_->RunUntil([&] { return rig_->Converged(); }));
  }

  // The nodes keep their rows, and compare them or not from now on.
  void RestartAll(bool compares) {
    compares_ = compares;
    rig_->world().RunFor(seconds(2));
    for (const uint64_t id : {1, 2, 3}) rig_->PowerOff(id);
    rig_->StartAll();
    ASSERT_TRUE(rig_->AwaitLeader());
    ASSERT_TRUE(rig_->RunUntil([&] { return rig_->Converged(); }));
  }

  // Each interval also has a pass over the metadata shard.
  void AwaitPasses(int count) {
    const int wanted = Logged("scrub_finished") + 2 * count + 1;
    ASSERT_TRUE(rig_->RunUntil([&] { return Logged("scrub_finished") >= wanted; }, minutes(5)));
  }

  ScrubProgress ScrubNow() {
    ScrubProgress progress;
    EXPECT_TRUE(rig_->RunUntil(
        [&] {
          progress = rig_->node(Leader())->Scrub(kScrubbedShard, progress.after).value();
          return progress.finished;
        },
        minutes(1)));
    return progress;
  }

  uint64_t machines_ = 3;
  bool has_slow_snapshots_ = false;
  bool trims_logs_ = false;
  bool compares_ = true;
  uint32_t version_ = kv::kNewestClusterVersion;
  std::optional<NodeRig> rig_;
};

TEST_F(Scrub, EqualReplicasRaiseNoAlarmWhileTheyAreWrittenTo) {
  Start(seconds(1));
  // A follower that digests late must still do so as of the entry.
  HeldSequences& slow = rig_->sequences(Follower());
  for (int i = 0; Logged("scrub_finished") < 20; ++i) {
    ASSERT_LT(i, 100'000);
    if (i % 50 == 0) slow.Hold(SequenceSource::Use::kBulk);
    if (i % 50 == 40) slow.Release(SequenceSource::Use::kBulk);
    const Error error = rig_->Put(Leader(), Key(i % kKeys), std::to_string(i)).error;
    // The simulated engine stalls now and then.
    ASSERT_TRUE(error.ok() || error.reason == Reason::kOverloaded) << error.message;
    if (!error.ok()) rig_->world().RunFor(std::chrono::milliseconds(10));
  }
  EXPECT_EQ(Logged("replica_diverged"), 0);
}

TEST_F(Scrub, AChangedRowOfAFollowerIsNamedAndRepaired) {
  Start();
  const uint64_t damaged = Follower();
  Tamper(damaged, Key(9), "wrong");
  ASSERT_EQ(OwnValue(damaged, Key(9)), "wrong");
  ExpectOnlyReplaced(damaged);
  EXPECT_EQ(Logged("replica_diverged"), 1);
  EXPECT_EQ(Logged("replica_diverged from=key \"k108\""), 1);
  EXPECT_EQ(Logged("replica_diverged to=key \"k112\""), 1);
}

TEST_F(Scrub, EachRequestGetsANewPassEvenWithPeriodicPassesOff) {
  Start(Duration::zero());
  EXPECT_FALSE(rig_->node(Follower())->Scrub(kScrubbedShard, LogIndex()).ok());
  EXPECT_TRUE(ScrubNow().all_equal);
  Tamper(Follower(), Key(9), "wrong");
  const ScrubProgress second = ScrubNow();
  EXPECT_TRUE(second.divergent && !second.all_equal);
  EXPECT_EQ(Logged("scrub_finished"), 2);
}

TEST_F(Scrub, TheAlarmOutlastsItsLeaderEvenWithPeriodicPassesOff) {
  Start(Duration::zero());
  Tamper(1, Key(9), "one");
  Tamper(2, Key(9), "two");
  ASSERT_TRUE(ScrubNow().divergent);
  HandOver(Follower());
  ExpectAlarmAndNoRepair();
  ASSERT_TRUE(rig_->Put(Leader(), Key(9), "sound").error.ok());
  EXPECT_TRUE(ScrubNow().all_equal);
  EXPECT_FALSE(IsAlarmOn());
}

TEST_F(Scrub, ARequestDoesNotCallReplicasEqualWhileOneIsDown) {
  Start(Duration::zero());
  rig_->Kill(Follower());
  const ScrubProgress result = ScrubNow();
  EXPECT_FALSE(result.divergent || result.all_equal);
}

TEST_F(Scrub, APassFollowsAStartAtClusterVersion3AndTheUpgrade) {
  version_ = 3;
  Start(std::chrono::hours(24));
  version_ = kv::kNewestClusterVersion;
  const auto passes_after_a_while = [&] {
    rig_->world().RunFor(seconds(80));
    return Logged("scrub_finished") / 2;  // the metadata shard has as many
  };
  RestartAll(/*compares=*/true);
  EXPECT_EQ(passes_after_a_while(), 1);
  rig_->node(1)->UpgradeCluster(UpgradeMode::kRaise, [](const auto&) {});
  EXPECT_EQ(passes_after_a_while(), 2);
}

TEST_F(Scrub, NoPassFollowsAStartAtTheNewestClusterVersion) {
  Start(std::chrono::hours(24));
  RestartAll(/*compares=*/true);
  rig_->world().RunFor(seconds(80));
  EXPECT_EQ(Logged("scrub_finished"), 0);
}

TEST_F(Scrub, ALeaderThatLacksARowIsRepaired) {
  Start();
  const uint64_t damaged = Leader();
  Tamper(damaged, Key(20), std::nullopt);
  ExpectOnlyReplaced(damaged);
}

TEST_F(Scrub, ARowBehindAllOthersIsFound) {
  Start();
  const uint64_t damaged = Follower();
  Tamper(damaged, "zzz", "stray");
  ExpectOnlyReplaced(damaged);
  EXPECT_EQ(OwnValue(damaged, "zzz"), std::nullopt);
}

TEST_F(Scrub, LostAndRepeatedMessagesOnlyDelayTheRepair) {
  Start();
  rig_->network().SetAllLinks({.loss = 30, .duplicate = 200, .replay = 200, .ordered = false});
  const uint64_t damaged = Follower();
  Tamper(damaged, Key(9), "wrong");
  ASSERT_TRUE(rig_->RunUntil([&] { return IsReplaced(damaged); }, minutes(10)));
  rig_->network().SetAllLinks({});
  ExpectOnlyReplaced(damaged);
}

TEST_F(Scrub, AnOutvotedReplicaStaysStoppedAfterARestart) {
  Start();
  const uint64_t damaged = Follower();
  Tamper(damaged, Key(9), "wrong");
  ASSERT_TRUE(AwaitLogged("replica_failed"));
  for (const uint64_t id : {1, 2, 3}) rig_->network().Block(damaged, id, true);
  rig_->world().RunFor(seconds(1));
  rig_->PowerOff(damaged);
  rig_->Start(damaged);
  EXPECT_TRUE(ReplicaOn(damaged).failed);
  rig_->network().UnblockAll();
  ExpectOnlyReplaced(damaged);
}

TEST_F(Scrub, ThreeDifferentReplicasAreKeptUntilTheKeyIsWrittenAgain) {
  Start();
  Tamper(1, Key(9), "one");
  Tamper(2, Key(9), "two");
  ExpectAlarmAndNoRepair();
  EXPECT_GT(Logged("replica_diverged nodes=1,2,3"), 0);
  ASSERT_TRUE(rig_->Put(Leader(), Key(9), "sound").error.ok());
  ASSERT_TRUE(AwaitLogged("divergence_resolved"));
  EXPECT_FALSE(IsAlarmOn());
}

// A new follower would be a copy of the leader, and the two would outvote the sound replica.
TEST_F(Scrub, NobodyIsReplacedByACopyOfALeaderThatDiffersLater) {
  Start();
  Tamper(Follower(), Key(1), "wrong");
  Tamper(Leader(), Key(kKeys - 1), "wrong");
  ExpectAlarmAndNoRepair();
}

TEST_F(Scrub, TheAlarmDoesNotWaitForTheSnapshotOfALearner) {
  machines_ = 4;
  has_slow_snapshots_ = true;
  Start(Duration::zero());
  Tamper(Follower(), Key(9), "wrong");
  rig_->Start(4);
  ASSERT_TRUE(rig_->RunUntil([&] { return rig_->node(4)->Status().phase == NodePhase::kServing; }));
  rig_->node(Leader())->ChangeMembership(kScrubbedShard, {.add_learners = {NodeId(4)}},
                                         [](const absl::Status&) {});
  ASSERT_TRUE(AwaitLogged("snapshot_receive_started"));
  ASSERT_TRUE(rig_->node(Leader())->Scrub(kScrubbedShard, LogIndex()).ok());
  EXPECT_TRUE(rig_->RunUntil([&] { return IsAlarmOn(); }, seconds(1)));
  EXPECT_EQ(Logged("snapshot_installed"), 0);
}

TEST_F(Scrub, TwoThatDifferWaitForTheThird) {
  Start();
  const uint64_t damaged = Follower(1);
  const uint64_t away = Follower(2);
  rig_->Kill(away);
  Tamper(damaged, Key(9), "wrong");
  ExpectAlarmAndNoRepair();
  rig_->Start(away);
  ExpectOnlyReplaced(damaged);
}

TEST_F(Scrub, ACopyOfALeaderInDoubtOutvotesNobody) {
  trims_logs_ = true;
  Start();
  const uint64_t sound = Follower(1);
  const uint64_t away = Follower(2);
  rig_->Kill(away);
  Tamper(Leader(), Key(9), "wrong");
  ExpectAlarmAndNoRepair();
  // The pages have filled the log, which is trimmed now. So the third comes back as a copy.
  rig_->Start(away);
  ASSERT_TRUE(AwaitLogged("divergence_undecidable"));
  ASSERT_EQ(OwnValue(away, Key(9)), "wrong");
  for (const uint64_t leader : {away, sound}) {
    HandOver(leader);
    ExpectAlarmAndNoRepair();
    EXPECT_EQ(OwnValue(sound, Key(9)), "sound");
  }
  ASSERT_TRUE(rig_->Put(Leader(), Key(9), "sound").error.ok());
  ASSERT_TRUE(AwaitLogged("divergence_resolved"));
}

TEST_F(Scrub, DamageThatWasCopiedUnnoticedOutvotesNobodyAfterRestarts) {
  trims_logs_ = true;
  compares_ = false;
  Start();
  const uint64_t source = Leader();
  const uint64_t sound = Follower(1);
  const uint64_t copy = Follower(2);
  Tamper(source, Key(9), "wrong");
  MakeCopyOfLeader(copy);
  // The source becomes a copy of its own copy.
  HandOver(copy);
  MakeCopyOfLeader(source);
  RestartAll(/*compares=*/true);
  ExpectAlarmAndNoRepair();
  EXPECT_GT(Logged("divergence_undecidable nodes=" + std::to_string(sound)), 0);
  EXPECT_EQ(OwnValue(source, Key(9)), "wrong");
  EXPECT_EQ(OwnValue(sound, Key(9)), "sound");
}

TEST_F(Scrub, TheChildOfASplitKnowsWhichOfItsReplicasAreCopies) {
  trims_logs_ = true;
  compares_ = false;
  Start();
  Tamper(Leader(), Key(9), "wrong");
  MakeCopyOfLeader(Follower());
  const kv::SplitShard split{.child = ShardId(2),
                             .at = sharding::SlotOf(Key(9)),
                             .shard_version = ReplicaOn(Leader()).shard_version};
  rig_->node(Leader())->SplitShard(kScrubbedShard, split, [](const absl::Status&) {});
  ASSERT_TRUE(rig_->RunUntil([&] { return Logged("shard_split") == 3; }));
  RestartAll(/*compares=*/true);
  ASSERT_TRUE(AwaitLogged("divergence_undecidable"));
  rig_->world().RunFor(minutes(1));
  EXPECT_FALSE(IsAlarmOn()) << "the row is the child's alone";
  EXPECT_EQ(Logged("replica_failed"), 0);
}

TEST_F(Scrub, CopiesOfOneReplicaAreIndependentOnceAllHaveAgreed) {
  trims_logs_ = true;
  Start();
  MakeCopyOfLeader(Follower(1));
  MakeCopyOfLeader(Follower(2));
  AwaitPasses(2);
  RestartAll(/*compares=*/true);
  const uint64_t damaged = Follower();
  Tamper(damaged, Key(9), "wrong");
  ExpectOnlyReplaced(damaged);
}

TEST_F(Scrub, NobodyIsOutvotedBeforeTheClusterVersionKnowsCopyHistory) {
  version_ = kv::kVersionWithScrubbing;
  Start();
  AwaitPasses(1);
  Tamper(Follower(), Key(9), "wrong");
  ExpectAlarmAndNoRepair();
}

TEST_F(Scrub, ReplicasOfAnOlderVersionAreWitnessesOnceAllHaveAgreed) {
  version_ = kv::kVersionWithScrubbing;
  Start();
  version_ = kv::kNewestClusterVersion;
  RestartAll(/*compares=*/true);
  const uint64_t damaged = Follower();
  Tamper(damaged, Key(9), "wrong");
  // The node refuses until it has heard from the metadata shard.
  for (int tries = 0; Logged("cluster_version_raised") < 3; ++tries) {
    ASSERT_LT(tries, 20);
    rig_->node(Leader())->UpgradeCluster(UpgradeMode::kRaise, [](const auto&) {});
    rig_->world().RunFor(seconds(1));
  }
  ExpectAlarmAndNoRepair();

  ASSERT_TRUE(rig_->Put(Leader(), Key(9), "sound").error.ok());
  AwaitPasses(2);
  Tamper(damaged, Key(9), "wrong");
  EXPECT_TRUE(rig_->RunUntil([&] { return IsReplaced(damaged); }, minutes(2)));
}

TEST_F(Scrub, AVerdictOnAnEarlierStateOrWithoutAPassStopsNobody) {
  trims_logs_ = true;
  Start();
  const uint64_t id = Follower();
  const LogIndex before_copy = ReplicaOn(id).raft.applied;
  MakeCopyOfLeader(id);
  const raft::RaftStatus raft = ReplicaOn(id).raft;
  for (const LogIndex began : {LogIndex(), before_copy, raft.applied.next()}) {
    EnvelopeWriter writer;
    writer.Add(
        ScrubVerdict{kScrubbedShard, raft.self, raft.term, ScrubVerdict::Kind::kOutvoted, began},
        MonoTime());
    rig_->node(id)->OnPeerMessage(NodeId(Leader()), PeerChannel::kAppend, writer.Take());
    EXPECT_EQ(ReplicaOn(id).failed, began > raft.applied);
  }
}

TEST_F(Scrub, TheAlarmOutlastsRestartsAndLeaders) {
  Start(minutes(1));
  Tamper(Leader(), Key(9), "one");
  Tamper(Follower(1), Key(9), "two");
  ExpectAlarmAndNoRepair();
  const uint64_t next = Follower(2);
  rig_->Kill(next);
  rig_->Start(next);
  rig_->world().RunFor(seconds(3));
  HandOver(next);
  EXPECT_TRUE(IsAlarmOn());
}

TEST_F(Scrub, ANewLeaderGoesOnWithThePass) {
  Start(minutes(5), 300);
  const uint64_t damaged = Follower(1);
  Tamper(damaged, Key(kKeys - 1), "wrong");
  const LogIndex idle = ReplicaOn(Leader()).raft.applied;
  ASSERT_TRUE(rig_->RunUntil([&] { return ReplicaOn(damaged).raft.applied > idle + 3; }, hours(1)));
  HandOver(Follower(2));
  ExpectOnlyReplaced(damaged);
}

TEST_F(Scrub, OnlyTheVerdictOfTheCurrentLeaderCounts) {
  Start();
  const uint64_t id = Follower(1);
  const raft::RaftStatus raft = ReplicaOn(id).raft;
  const auto is_stopped_by = [&](uint64_t from, raft::Member to, Term term) {
    EnvelopeWriter writer;
    writer.Add(ScrubVerdict{kScrubbedShard, to, term, ScrubVerdict::Kind::kOutvoted, raft.applied},
               MonoTime());
    rig_->node(id)->OnPeerMessage(NodeId(from), PeerChannel::kAppend, writer.Take());
    return ReplicaOn(id).failed;
  };
  EXPECT_FALSE(is_stopped_by(Follower(2), raft.self, raft.term));
  EXPECT_FALSE(is_stopped_by(Leader(), raft.self, Term(raft.term.value() - 1)));
  EXPECT_FALSE(is_stopped_by(Leader(), {NodeId(id), ReplicaId(9)}, raft.term));
  EXPECT_TRUE(is_stopped_by(Leader(), raft.self, raft.term));
}

TEST_F(Scrub, PagesKeepToTheRate) {
  Start(seconds(1), 300);
  const LogIndex before = ReplicaOn(Leader()).raft.applied;
  rig_->world().RunFor(seconds(20));
  const uint64_t pages = ReplicaOn(Leader()).raft.applied - before;
  EXPECT_GE(pages, 5u);
  EXPECT_LE(pages, 21u);
}

TEST_F(Scrub, AnIntervalOfZeroTurnsItOff) {
  Start(Duration::zero());
  const LogIndex before = ReplicaOn(Leader()).raft.applied;
  rig_->world().RunFor(minutes(1));
  EXPECT_EQ(ReplicaOn(Leader()).raft.applied, before);
}

TEST_F(Scrub, DoesNotWaitForATickBetweenPages) {
  Start(hours(1));
  const auto progress = [&](LogIndex after) {
    return *rig_->node(Leader())->Scrub(kScrubbedShard, after);
  };
  const LogIndex after = progress(LogIndex()).after;
  rig_->world().RunFor(NodeOptions().tick * 6);
  EXPECT_TRUE(progress(after).finished);
  EXPECT_GE(progress(after).pages, 10U);
}

}  // namespace
}  // namespace flotilla::node
