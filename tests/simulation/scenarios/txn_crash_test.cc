// One transaction over three shards, each led by another node. A power cut of every node at each of
// its disk calls and messages, or a split between two steps, must leave the transaction whole or
// absent, and no lock behind. Its retry in the same session then makes it take effect once.
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "kv/command.h"
#include "tests/simulation/scenarios/power_cut.h"
#include "tests/simulation/scenarios/scenario_seeds.h"
#include "tests/simulation/scenarios/sharded_scenario.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class TxnScenario : public ShardedScenario {
 public:
  using Reply = std::shared_ptr<std::optional<node::WriteReply>>;
  static constexpr NodeIndex kHomeLeader = 0;
  static constexpr NodeIndex kShards = 3;

  // The transaction increments two keys in each shard, one in each half of it.
  explicit TxnScenario(uint64_t seed) : ShardedScenario(seed, {.shards = kShards}) {
    Found();
    NodeIndex leader = kHomeLeader;
    for (const sharding::ShardDescriptor& shard : Shards()) {
      HandOver(shard.shard, leader++);
      const sharding::Slot middle = MiddleOf(shard.slot_range);
      keys_.push_back(
          KeyBetween({{static_cast<uint16_t>(shard.slot_range.first.value + 1)}, middle}));
      keys_.push_back(
          KeyBetween({{static_cast<uint16_t>(middle.value + 1)}, shard.slot_range.last}));
    }
    session_ =
        kv::DecodeSessionToken(Repeat({.operation = kv::OpenSession{keys_[0]}}).session_token)
            .value();
  }

  static sharding::Slot MiddleOf(const sharding::SlotRange& slot_range) {
    return {static_cast<uint16_t>((slot_range.first.value + slot_range.last.value) / 2)};
  }
  sharding::Slot home() const { return sharding::SlotOf(keys_[0]); }

  Reply SendTxn() { return Send(kHomeLeader, Transaction()); }
  void AwaitReply(const Reply& reply) {
    ASSERT_TRUE(RunUntil([&reply] { return reply->has_value(); }, seconds(10)));
  }

  // Counts the locks and records on all nodes that run.
  uint64_t OpenParts() const {
    uint64_t parts = 0;
    for (const NodeIndex index : All()) {
      if (node(index) == nullptr) continue;
      for (const node::ReplicaStatus& replica : node(index)->Status().replicas) {
        parts += replica.txn_locks + replica.txn_records + replica.lock_waiters;
      }
    }
    return parts;
  }
  void AwaitNoLocks() {
    EXPECT_TRUE(Await([this] { return OpenParts() == 0; }, seconds(20)));
  }

  // `first` is the reply to the first attempt.
  void CheckAndRetry(const node::WriteReply& first) {
    AwaitSettled();
    AwaitNoLocks();
    const bool is_applied = ValueOf(keys_[0]) == "1";
    if (first.error.ok() || first.error.outcome == node::Outcome::kNotApplied) {
      EXPECT_EQ(is_applied, first.error.ok()) << first.error.message;
    }
    for (const std::string& key : keys_) EXPECT_EQ(ValueOf(key), is_applied ? "1" : "") << key;
    EXPECT_EQ(Repeat(Transaction()).replayed, is_applied);
    for (const std::string& key : keys_) EXPECT_EQ(ValueOf(key), "1") << key;
    AwaitNoLocks();
    Finish();
  }

  // Loses the steps of this kind that nodes send to each other, until LoseNothing.
  template <typename Step>
  void LoseSteps() {
    traffic().Lose([](NodeIndex, NodeIndex, const node::PeerItem& item) {
      const auto* const write = std::get_if<node::ForwardedWrite>(&item);
      return write != nullptr &&
             kv::TagNumberOf(View(write->request.command)) == Step::kTags[0].number;
    });
  }

 private:
  static std::string KeyBetween(const sharding::SlotRange& slots) {
    for (int i = 0;; ++i) {
      if (slots.Contains(sharding::SlotOf(std::to_string(i)))) return std::to_string(i);
    }
  }

  kv::Command Transaction() const {
    kv::BeginTxn begin;
    for (const std::string& key : keys_) begin.body.operations.emplace_back(kv::Increment{key});
    return {.identity = {.session = session_, .sequence = 1}, .operation = begin};
  }

  Reply Send(NodeIndex to, const kv::Command& command) {
    const Reply reply = std::make_shared<Reply::element_type>();
    clients().Write(to, {.command = MakeBytes(kv::EncodeCommand(command))}, seconds(3),
                    [reply](const node::WriteReply& given) { *reply = given; });
    return reply;
  }

  kv::CommandResult Repeat(const kv::Command& command) {
    for (int attempt = 0; attempt < 10; ++attempt) {
      const Reply reply = Send(AnyBut({}), command);
      AwaitReply(reply);
      if (reply->value().error.ok()) return reply->value().result;
    }
    ADD_FAILURE() << "a write keeps failing";
    return {};
  }

  std::string ValueOf(const std::string& key) {
    const auto reply =
        clients().ReadAt(AnyBut({}), key, node::ReadLevel::kLinearizable, seconds(5));
    if (!reply.has_value()) return "no answer";
    return reply->result.rows.empty() ? "" : reply->result.rows[0]->value;
  }

  std::vector<std::string> keys_;  // by slot
  kv::SessionToken session_;
};

CutReport PlayCommit(uint64_t seed, NodeIndex victim, CutSite site, uint64_t k) {
  TxnScenario scenario(seed);
  PowerCut cut(scenario, victim, site, k);
  const TxnScenario::Reply reply = scenario.SendTxn();
  scenario.AwaitReply(reply);
  scenario.AwaitNoLocks();
  const CutReport report = cut.End();
  scenario.CheckAndRetry(reply->value());
  return report;
}

class TxnCrash : public ScenarioTest {};
INSTANTIATE_TEST_SUITE_P(Seeds, TxnCrash, EnumerationSeeds());

TEST_P(TxnCrash, Commit) {
  const CutSample sample = {.most = SampleFactor() == 1 ? UINT64_MAX : 10, .offset = GetParam()};
  CutCount sum;
  for (NodeIndex victim = 0; victim < TxnScenario::kShards; ++victim) {
    for (const CutSite site : {CutSite::kDiskCall, CutSite::kMessage}) {
      const std::string what = "node " + std::to_string(victim) + " dies at " + ToString(site);
      const CutCount count = CutEach(
          what, sample, [&](uint64_t k) { return PlayCommit(GetParam(), victim, site, k); });
      sum = {.points = sum.points + count.points, .cuts = sum.cuts + count.cuts};
    }
  }
  std::printf("%lu power cuts at %lu points\n", sum.cuts, sum.points);
}

class TxnFaults : public ScenarioTest {};
INSTANTIATE_TEST_SUITE_P(Seeds, TxnFaults, ScenarioSeeds());

// The split is asked for at every moment of the commit, and so lands between any two of its steps.
TEST_P(TxnFaults, AnyShardSplitsAtAnyMomentOfACommit) {
  // The first shard splits at the home slot, which goes to the child, or above it.
  for (int cut = 0; cut < 3; ++cut) {
    for (const int delay_ms : {-20, -10, -5, -2, 0, 2, 5, 10}) {
      SCOPED_TRACE("cut " + std::to_string(cut) + " after " + std::to_string(delay_ms) + " ms");
      TxnScenario scenario(GetParam());
      const sharding::ShardDescriptor shard = scenario.Shards()[cut / 2];
      const sharding::Slot at =
          cut == 0 ? scenario.home() : TxnScenario::MiddleOf(shard.slot_range);
      if (delay_ms < 0) scenario.AskSplit(shard.shard, ShardId(100), at);
      if (delay_ms < 0) scenario.RunFor(milliseconds(-delay_ms));
      const TxnScenario::Reply reply = scenario.SendTxn();
      if (delay_ms >= 0) scenario.RunFor(milliseconds(delay_ms));
      scenario.Split(shard.shard, ShardId(100), at);
      scenario.AwaitReply(reply);
      scenario.CheckAndRetry(reply->value());
    }
  }
}

// The participants wait far beyond their two seconds, and ask the home meanwhile.
TEST_P(TxnFaults, ChildrenFinishACommitWhoseFinishesWereLost) {
  TxnScenario scenario(GetParam());
  const std::vector<sharding::ShardDescriptor> shards = scenario.Shards();
  scenario.LoseSteps<kv::FinishTxn>();
  const TxnScenario::Reply reply = scenario.SendTxn();
  scenario.AwaitReply(reply);
  ASSERT_TRUE(reply->value().error.ok());
  scenario.Split(shards[0].shard, ShardId(100), scenario.home());
  scenario.Split(shards[1].shard, ShardId(101), TxnScenario::MiddleOf(shards[1].slot_range));
  scenario.RunFor(seconds(6));
  EXPECT_EQ(scenario.ReplicaOf(0, shards[0].shard)->txn_records, 0U);
  EXPECT_EQ(scenario.ReplicaOf(0, ShardId(100))->txn_records, 1U);
  EXPECT_EQ(scenario.ReplicaOf(0, ShardId(101))->txn_locks, 1U);
  scenario.traffic().LoseNothing();
  scenario.CheckAndRetry(reply->value());
}

TEST_P(TxnFaults, ParticipantsThatMissAnAbortUnlockByAskingTheHome) {
  TxnScenario scenario(GetParam());
  scenario.traffic().Lose({MessageKind::kWriteAnswer});
  scenario.LoseSteps<kv::FinishTxn>();
  const TxnScenario::Reply reply = scenario.SendTxn();
  scenario.AwaitReply(reply);
  EXPECT_EQ(reply->value().error.outcome, node::Outcome::kNotApplied);
  EXPECT_EQ(scenario.ReplicaOf(0, scenario.Shards()[1].shard)->txn_locks, 1U);
  scenario.AwaitNoLocks();
  scenario.traffic().LoseNothing();
  scenario.CheckAndRetry(reply->value());
}

TEST_P(TxnFaults, ATransactionThatHasWaitedForAnElectionGetsACoordinator) {
  TxnScenario scenario(GetParam());
  const ShardId home = scenario.Shards()[0].shard;
  // Only the node that keeps the call can win.
  scenario.traffic().LoseFrom(1, {MessageKind::kVoteRequest});
  scenario.traffic().LoseFrom(2, {MessageKind::kVoteRequest});
  scenario.traffic().LoseTo(TxnScenario::kHomeLeader, {MessageKind::kVoteResponse});
  scenario.PowerOff(TxnScenario::kHomeLeader);
  scenario.Restart(TxnScenario::kHomeLeader);
  scenario.RunFor(kElectionTimeout * 3);
  ASSERT_EQ(scenario.LeaderOf(home), std::nullopt);
  const TxnScenario::Reply reply = scenario.SendTxn();
  scenario.RunFor(milliseconds(50));
  scenario.traffic().LoseNothing();
  scenario.traffic().LoseFrom(1, {MessageKind::kVoteRequest});
  scenario.traffic().LoseFrom(2, {MessageKind::kVoteRequest});
  scenario.AwaitReply(reply);
  EXPECT_TRUE(reply->value().error.ok()) << reply->value().error.message;
  EXPECT_EQ(reply->value().result.code, kv::ResultCode::kOk);
  scenario.traffic().LoseNothing();
  scenario.CheckAndRetry(reply->value());
}

}  // namespace
}  // namespace flotilla::simulation
