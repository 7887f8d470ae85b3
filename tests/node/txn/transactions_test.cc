// Waiting, fairness and clean-up of transactions and snapshot reads, on three nodes with four
// shards. The simulator's store world checks their answers under faults.
#include <algorithm>
#include <chrono>
#include <climits>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "node/state/pinned_views.h"
#include "tests/node/node_rig.h"

namespace flotilla::node {
namespace {

class NodeTransactions : public testing::Test, public Authorizer {
 protected:
  static constexpr int kShards = 4;

  absl::Status Authorize(std::string_view, Action, const KeyRange&) override {
    return is_revoked_ ? absl::PermissionDeniedError("revoked") : absl::OkStatus();
  }
  bool AllowsAllKeys(std::string_view) override { return !is_revoked_; }

  NodeTransactions() {
    for (const uint64_t node : {1, 2, 3}) rig_.SetAuthorizer(node, *this);
    rig_.StartAll();
    for (int shard = 0; shard < kShards; ++shard) {
      EXPECT_TRUE(rig_.AwaitLeader(ShardId(shard + 1)));
      EXPECT_TRUE(rig_.Put(1, KeyIn(shard), "0").error.ok());
    }
  }

  static std::string KeyIn(int shard, int n = 0) {
    for (int i = 0;; ++i) {
      std::string key = "k" + std::to_string(i);
      if (sharding::SlotOf(key).value / 4096 == shard && n-- == 0) return key;
    }
  }
  static kv::Operation IncrementAll(const std::vector<std::string>& keys) {
    kv::BeginTxn begin;
    for (const std::string& key : keys) begin.body.operations.emplace_back(kv::Increment{key});
    return begin;
  }

  MonoTime Now() { return rig_.machine(1).clock().Now(); }
  void Send(kv::Operation operation, WriteDone done, Duration timeout = std::chrono::seconds(5)) {
    rig_.node(1)->Write(
        {.context = {.deadline = Now() + timeout},
         .command = MakeBytes(kv::EncodeCommand({.operation = std::move(operation)}))},
        std::move(done));
  }
  // A caller that repeats its operation until Stop, and counts the outcomes.
  struct Caller {
    kv::Operation operation;
    int commits = 0;
    std::vector<std::string> failures{};
  };
  Caller& StartCaller(kv::Operation operation) {
    Caller& caller = *callers_.emplace_back(new Caller{std::move(operation)});
    ++running_;
    Repeat(caller);
    return caller;
  }
  void Repeat(Caller& caller) {
    Send(caller.operation, [this, &caller](const WriteReply& reply) {
      if (reply.error.ok()) {
        ++caller.commits;
      } else if (!reply.error.message.ends_with("is behind with its compactions")) {
        // The simulated engines stall at random, which has nothing to do with locks.
        caller.failures.push_back(reply.error.message);
      }
      if (is_stopping_) {
        --running_;
      } else {
        // A refusal comes before Send returns.
        rig_.world().After(std::chrono::microseconds(100), simulation::EventKind::kWorld,
                           simulation::kWorldNode, [this, &caller] { Repeat(caller); });
      }
    });
  }
  void Pass(Duration duration) {
    rig_.RunUntil([] { return false; }, duration);
  }
  // From now on, each replica of the node applies one batch in this time.
  void ApplySlowly(uint64_t node, Duration time) {
    rig_.sequences(node).Release(SequenceSource::Use::kApply);
    if (is_stopping_) return;
    rig_.sequences(node).Hold(SequenceSource::Use::kApply);
    rig_.world().After(time, simulation::EventKind::kWorld, simulation::kWorldNode,
                       [this, node, time] { ApplySlowly(node, time); });
  }
  void Stop() {
    is_stopping_ = true;
    ASSERT_TRUE(rig_.RunUntil([this] { return running_ == 0 && IsClean(); }));
  }
  bool IsClean() {
    return std::ranges::all_of(rig_.node(1)->Status().replicas, [](const ReplicaStatus& replica) {
      return replica.txn_locks + replica.txn_records + replica.lock_waiters == 0;
    });
  }
  // Locks a key for a transaction that its home does not know.
  void PrepareOrphan(const std::string& key) {
    const kv::PrepareTxn prepare{.id = {.number = 1},
                                 .slots = {sharding::SlotOf(key), sharding::SlotOf(key)},
                                 .body = {.operations = {kv::Put{key, "never"}}}};
    ASSERT_EQ(rig_.Write(1, {.operation = prepare}, std::chrono::seconds(1)).result.code,
              kv::ResultCode::kPrepared);
  }

  ReadReply OpenSnapshot() { return rig_.Read(1, {.operation = kv::OpenSnapshot{{{"", ""}}}}); }
  ReadReply ReadView(uint64_t node, const kv::ReadResult& opened, size_t shard) {
    const kv::ScanView scan{opened.count, {.slots = opened.covered_slots.at(shard)}};
    return rig_.Read(node, {.operation = scan}, ReadLevel::kStale);
  }

  std::vector<std::unique_ptr<Caller>> callers_;
  int running_ = 0;
  bool is_stopping_ = false;
  bool is_revoked_ = false;
  NodeRig rig_{1, 3, 3, [](NodeOptions& options) { options.initial_shards = kShards; }};
};

TEST_F(NodeTransactions, AWatchedSlotWaitsForATransactionAsLongAsItsVotingMayLast) {
  const std::string tag = "{" + KeyIn(1) + "}";
  const sharding::Slot slot = sharding::SlotOf(tag);
  ASSERT_TRUE(rig_.Write(1, {.operation = kv::KeepHistory{"", "", slot}}).error.ok());
  const auto wait_of_neighbour = [&](uint64_t number, Duration voting) {
    Pass(std::chrono::seconds(3));
    const MonoTime began = Now();
    const kv::PrepareTxn prepare{.id = {.number = number},
                                 .slots = {slot, slot},
                                 .body = {.operations = {kv::Put{tag + "locked", "never"}}}};
    rig_.node(1)->Write({.context = {.deadline = began + voting},
                         .command = MakeBytes(kv::EncodeCommand({.operation = prepare}))},
                        [](const WriteReply& reply) { EXPECT_TRUE(reply.error.ok()); });
    Pass(std::chrono::milliseconds(500));
    EXPECT_TRUE(rig_.Put(1, tag + "other", "v").error.ok());
    return Now() - began;
  };
  // After two seconds the shard learns that the home knows no such transaction.
  EXPECT_LT(wait_of_neighbour(1, std::chrono::seconds(1)), std::chrono::seconds(2));
  EXPECT_GE(wait_of_neighbour(2, std::chrono::seconds(5)), std::chrono::seconds(2));
}

TEST_F(NodeTransactions, CallersOfTheSameKeysShareCommitsAndKeepTheirAnswersAndEvents) {
  const std::vector<std::string> keys = {KeyIn(0), KeyIn(1)};
  const sharding::Slot slot = sharding::SlotOf(keys[1]);
  ASSERT_TRUE(rig_.Write(1, {.operation = kv::KeepHistory{"", "", slot}}).error.ok());
  const kv::ReadResult before = rig_.Read(1, {.operation = kv::Get{keys[1]}}).result;
  const kv::SessionToken session = *kv::DecodeSessionToken(
      rig_.Write(1, {.operation = kv::OpenSession{keys[0]}}).result.session_token);
  std::map<uint64_t, std::vector<kv::CommandResult>> answers;
  const auto send = [&](uint64_t sequence, kv::Operation operation) {
    ++running_;
    rig_.node(1)->Write(
        {.context = {.deadline = Now() + std::chrono::seconds(5)},
         .command = MakeBytes(kv::EncodeCommand(
             {.identity = {session, sequence}, .operation = std::move(operation)}))},
        [&, sequence](const WriteReply& reply) {
          EXPECT_TRUE(reply.error.ok()) << reply.error.message;
          EXPECT_EQ(answers.try_emplace(sequence, reply.result.nested).first->second,
                    reply.result.nested);
          --running_;
        });
  };
  for (uint64_t sequence = 1; sequence <= 20; ++sequence) send(sequence, IncrementAll(keys));
  Stop();
  EXPECT_LE(rig_.Read(1, {.operation = kv::Get{keys[1]}}).result.applied, before.applied + 6);

  // Neither a retry, nor a call beside its own retry, nor a failing call harms the others.
  for (const uint64_t sequence : {21, 22, 7}) send(sequence, IncrementAll(keys));
  Stop();
  for (const uint64_t sequence : {23, 24, 24}) send(sequence, IncrementAll(keys));
  Stop();
  for (const uint64_t sequence : {25, 26}) send(sequence, IncrementAll(keys));
  send(27,
       kv::BeginTxn{{.operations = {kv::Increment{keys[0]}, kv::Increment{keys[1], INT64_MAX}}}});
  Stop();
  EXPECT_TRUE(answers.at(27).empty());
  EXPECT_EQ(rig_.Get(1, keys[0]), "26");

  kv::ReadChanges read;
  read.slots = {slot, slot};
  read.after = before.revision;
  const auto changes = rig_.Read(1, {.operation = read}).result.change_pages.at(0).changes;
  ASSERT_EQ(changes.size(), 26U);
  for (size_t i = 0; i < changes.size(); ++i) {
    EXPECT_EQ(changes[i].row.value, std::to_string(i + 1));
    EXPECT_EQ(changes[i].row.version, answers.at(i + 1).at(1).version);
  }
}

TEST_F(NodeTransactions, CallersThatNameAnotherShardThanTheHomeAreRefused) {
  const kv::Command command{.operation = IncrementAll({KeyIn(0), KeyIn(2)})};
  for (const ShardId shard : {ShardId(2), ShardId(3), ShardId(4)}) {
    const uint64_t leader = rig_.LeaderOf(shard);
    for (int i = 0; i < 8; ++i) {
      ++running_;
      rig_.node(leader)->Write(
          {.context = {.deadline = rig_.machine(leader).clock().Now() + std::chrono::seconds(5)},
           .target = {.shard = shard},
           .command = MakeBytes(kv::EncodeCommand(command))},
          [this](const WriteReply& reply) {
            EXPECT_EQ(reply.error.reason, Reason::kWrongShard);
            --running_;
          });
    }
  }
  Stop();
}

TEST_F(NodeTransactions, AShortTimeoutDoesNotFailTheOtherCallersOfTheSameKeys) {
  auto& sequences = rig_.sequences(rig_.LeaderOf(ShardId(1)));
  const kv::Operation operation = IncrementAll({KeyIn(0), KeyIn(1)});
  const auto expect_commit = [this](const WriteReply& reply) {
    EXPECT_EQ(reply.error.message, "");
    --running_;
  };
  // The first call commits alone. The disk then stalls under the commit of the others.
  Send(operation, [&](const WriteReply&) { sequences.Hold(SequenceSource::Use::kApply); });
  Error timeout;
  Send(
      operation, [&](const WriteReply& reply) { timeout = reply.error; },
      std::chrono::milliseconds(800));
  for (; running_ < 3; ++running_) Send(operation, expect_commit, std::chrono::seconds(30));
  Pass(std::chrono::seconds(1));
  EXPECT_EQ(running_, 3);
  EXPECT_EQ(timeout.code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(timeout.outcome, Outcome::kUnknown);
  sequences.Release(SequenceSource::Use::kApply);
  Stop();
}

TEST_F(NodeTransactions, AMergedPageLeavesOutAShardWhoseFirstKeyIsLocked) {
  PrepareOrphan(KeyIn(1));
  const kv::ScanPage page{.from = KeyIn(1), .slots = sharding::SlotRange(), .merge_slots = {{}}};
  const std::vector<sharding::SlotRange> others = {{{0}, {4095}}, {{8192}, {16383}}};
  EXPECT_EQ(rig_.Read(1, {.operation = page}).result.covered_slots, others);
}

TEST_F(NodeTransactions, AMergedPageIsFullEvenIfOneShardHasAllItsKeys) {
  for (int i = 10; i < 50; ++i)
    ASSERT_TRUE(rig_.Put(1, "{tag}" + std::to_string(i), "v").error.ok());
  for (const bool reverse : {false, true}) {
    const kv::ScanPage page{.from = "z",
                            .max_rows = 30,
                            .reverse = reverse,
                            .slots = sharding::SlotRange(),
                            .merge_slots = {{}}};
    const kv::ReadResult merged = rig_.Read(1, {.operation = page}).result;
    EXPECT_EQ(merged.covered_slots, page.merge_slots);
    EXPECT_EQ(merged.rows.size(), 30U);
    EXPECT_EQ(merged.resume_key, reverse ? "{tag}20" : "{tag}40");
  }
}

TEST_F(NodeTransactions, TransactionsOverTwoHotKeysWaitInsteadOfFailing) {
  for (int first = 0; first < kShards; ++first) {
    for (int second = first + 1; second < kShards; ++second) {
      for (int i = 0; i < 3; ++i) StartCaller(IncrementAll({KeyIn(first), KeyIn(second)}));
    }
  }
  Pass(std::chrono::seconds(3));
  Stop();
  int increments = 0;
  for (const auto& caller : callers_) {
    EXPECT_GE(caller->commits, 3);
    EXPECT_THAT(caller->failures, testing::IsEmpty());
    increments += 2 * caller->commits;
  }
  for (int shard = 0; shard < kShards; ++shard) increments -= std::stoi(*rig_.Get(1, KeyIn(shard)));
  EXPECT_EQ(increments, 0);
}

TEST_F(NodeTransactions, BusyKeysStarveNeitherWideTransactionsNorPlainCalls) {
  for (int i = 0; i < 8; ++i) StartCaller(IncrementAll({KeyIn(1 + i % 2), KeyIn(3)}));
  const Caller& wide = StartCaller(IncrementAll({KeyIn(0), KeyIn(1), KeyIn(2), KeyIn(3)}));
  const Caller& plain = StartCaller(kv::Increment{KeyIn(3)});
  // Two of these nodes are followers, which pass the read on.
  for (int i = 0; i < 30; ++i) EXPECT_TRUE(rig_.Get(1 + i % 3, KeyIn(3)).has_value());
  Pass(std::chrono::seconds(2));
  Stop();
  EXPECT_GE(wide.commits, 3);
  EXPECT_GE(plain.commits, 3);
  EXPECT_THAT(wide.failures, testing::IsEmpty());
  EXPECT_THAT(plain.failures, testing::IsEmpty());
}

TEST_F(NodeTransactions, AStuckTransactionDoesNotBlockTheOtherWatchedKeysOfItsSlot) {
  const std::string locked = KeyIn(2);
  const kv::KeepHistory keep{"", "", sharding::SlotOf(locked)};
  ASSERT_TRUE(rig_.Write(1, {.operation = keep}).error.ok());
  // A leader of less than a tick assumes the longest voting.
  Pass(std::chrono::seconds(1));
  PrepareOrphan(locked);
  EXPECT_TRUE(rig_.Put(1, "{" + locked + "}other", "v").error.ok());
  const WriteReply refused = rig_.Write(1, PutCommand(locked, "v"), std::chrono::milliseconds(200));
  EXPECT_FALSE(refused.error.ok()) << "the put has waited until the lock was gone";
}

TEST_F(NodeTransactions, AShardUnlocksATransactionThatItsHomeDoesNotKnow) {
  PrepareOrphan(KeyIn(2));
  const WriteReply early = rig_.Write(1, PutCommand(KeyIn(2), "early"), std::chrono::seconds(1));
  EXPECT_EQ(early.error.code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(early.error.reason, Reason::kTxnConflict);
  EXPECT_EQ(early.error.outcome, Outcome::kNotApplied);
  EXPECT_EQ(rig_.Read(1, {.operation = kv::Get{KeyIn(2)}}, ReadLevel::kStale).result.rows.size(),
            1U);
  EXPECT_EQ(rig_.Get(1, KeyIn(2)), "0");
  EXPECT_TRUE(rig_.RunUntil([this] { return IsClean(); }));
}

TEST_F(NodeTransactions, AStuckTransactionDoesNotSpreadToTheOtherKeysOfItsWaiters) {
  PrepareOrphan(KeyIn(0));
  const Caller& blocked = StartCaller(IncrementAll({KeyIn(0), KeyIn(0, 1), KeyIn(1)}));
  const Caller& behind = StartCaller(IncrementAll({KeyIn(0, 1), KeyIn(2)}));
  ASSERT_TRUE(rig_.RunUntil([&] { return behind.commits > 0; }));
  EXPECT_EQ(blocked.commits, 0);
  Stop();
}

TEST_F(NodeTransactions, ATransactionDoesNotKeepItsLocksWhileItWaitsForAStuckOne) {
  PrepareOrphan(KeyIn(2));
  Pass(std::chrono::milliseconds(1400));
  const MonoTime sent = Now();
  const WriteReply reply = rig_.Write(1, {.operation = IncrementAll({KeyIn(0), KeyIn(2)})});
  EXPECT_EQ(reply.error.reason, Reason::kTxnConflict);
  EXPECT_THAT(reply.error.message, testing::HasSubstr("cannot finish"));
  EXPECT_EQ(reply.error.outcome, Outcome::kNotApplied);
  EXPECT_EQ(rig_.Get(1, KeyIn(0)), "0");
  EXPECT_LT(Now() - sent, std::chrono::milliseconds(300));
}

TEST_F(NodeTransactions, ARevocationReachesTheRequestsThatWaitForALock) {
  PrepareOrphan(KeyIn(1));
  std::vector<Reason> reasons;
  const auto note = [&reasons](const auto& reply) { reasons.push_back(reply.error.reason); };
  Send(kv::Increment{KeyIn(1)}, note);
  // The last two share a commit.
  for (int i = 0; i < 3; ++i) Send(IncrementAll({KeyIn(1), KeyIn(2)}), note);
  rig_.node(1)->Read({.context = {.deadline = Now() + std::chrono::seconds(5)},
                      .read = {.operation = kv::Get{KeyIn(1)}}},
                     note);
  Pass(std::chrono::milliseconds(400));
  is_revoked_ = true;
  ASSERT_TRUE(rig_.RunUntil([&] { return reasons.size() == 5; }));
  EXPECT_THAT(reasons, testing::Each(Reason::kPermissionDenied));
  is_revoked_ = false;
  EXPECT_EQ(rig_.Get(1, KeyIn(1)), "0");
}

TEST_F(NodeTransactions, SnapshotsAreWholeAndLeaveWritersMostOfTheTime) {
  const Caller& writer = StartCaller(IncrementAll({KeyIn(0), KeyIn(3)}));
  Pass(std::chrono::seconds(1));
  const int undisturbed = writer.commits;
  const MonoTime end = Now() + std::chrono::seconds(1);
  while (Now() < end) {
    const ReadReply opened = OpenSnapshot();
    ASSERT_TRUE(opened.error.ok()) << opened.error.message;
    EXPECT_EQ(ReadView(2, opened.result, 0).result.rows.at(0)->value,
              ReadView(3, opened.result, 3).result.rows.at(0)->value);
  }
  EXPECT_GT(writer.commits - undisturbed, undisturbed / 2);
  Stop();
}

TEST_F(NodeTransactions, AViewSurvivesANodeAndLastsWhileItIsRead) {
  const kv::ReadResult opened = OpenSnapshot().result;
  rig_.Put(1, KeyIn(1), "later");
  rig_.Kill(2);
  rig_.Start(2);
  for (int i = 0; i < 3; ++i) {
    Pass(PinnedViews::kLongestUnused * 2 / 3);
    EXPECT_EQ(ReadView(1, opened, 1).result.rows.at(0)->value, "0");
  }
  // No node has the views of the other shards.
  EXPECT_EQ(ReadView(3, opened, 1).result.rows.size(), 1U);
  EXPECT_EQ(ReadView(3, opened, 2).error.reason, Reason::kSnapshotLost);
  rig_.Write(1, {.operation = kv::DropView{opened.covered_slots[1].first, opened.count}});
  ASSERT_TRUE(rig_.RunUntil([this] { return rig_.Converged(); }));
  Pass(std::chrono::seconds(1));
  EXPECT_EQ(ReadView(1, opened, 1).error.reason, Reason::kSnapshotLost);
}

TEST_F(NodeTransactions, AnOldViewSurvivesRollingRestartsAndLeavesNoFiles) {
  const kv::ReadResult opened = OpenSnapshot().result;
  rig_.Put(1, KeyIn(1), "later");
  for (int i = 0; i < 2; ++i) {
    Pass(PinnedViews::kLongestUnused * 2 / 3);
    ASSERT_TRUE(ReadView(1, opened, 1).error.ok());
  }
  for (const uint64_t node : {1, 2, 3, 1, 2, 3}) {
    bool has_stopped = false;
    rig_.node(node)->Stop(std::chrono::seconds(10), [&] { has_stopped = true; });
    ASSERT_TRUE(rig_.RunUntil([&] { return has_stopped; }, std::chrono::seconds(2)));
    rig_.Kill(node);
    const ReadReply page = ReadView(node % 3 + 1, opened, 1);
    ASSERT_EQ(page.error.message, "");
    EXPECT_EQ(page.result.rows.at(0)->value, "0");
    rig_.Start(node);
    Pass(std::chrono::seconds(1));
  }
  const auto saved = [this] { return rig_.machine(1).disk().List("/data/views").value().size(); };
  EXPECT_GT(saved(), 0U);
  for (const sharding::SlotRange& slot_range : opened.covered_slots) {
    rig_.Write(1, {.operation = kv::DropView{slot_range.first, opened.count}});
  }
  EXPECT_TRUE(rig_.RunUntil([&] { return saved() == 0; }));
}

TEST_F(NodeTransactions, AReadWaitsForTheOnlyReplicaThatHasItsView) {
  const kv::ReadResult opened = OpenSnapshot().result;
  Pass(std::chrono::seconds(1));
  bool has_stopped = false;
  rig_.node(3)->Stop(std::chrono::seconds(10), [&] { has_stopped = true; });
  ASSERT_TRUE(rig_.RunUntil([&] { return has_stopped; }));
  rig_.Kill(3);
  Pass(PinnedViews::kLongestUnused + std::chrono::seconds(2));
  EXPECT_EQ(ReadView(1, opened, 1).error.reason, Reason::kSnapshotLost);
  rig_.world().After(std::chrono::seconds(2), simulation::EventKind::kWorld, simulation::kWorldNode,
                     [this] { rig_.Start(3); });
  EXPECT_EQ(ReadView(1, opened, 1).error.message, "");
}

TEST_F(NodeTransactions, SnapshotsWaitForASlowShard) {
  ApplySlowly(rig_.LeaderOf(ShardId(2)), std::chrono::milliseconds(600));
  StartCaller(kv::Increment{KeyIn(1)});
  for (const uint64_t node : {1, 2, 3}) {
    const ReadReply opened = rig_.Read(node, {.operation = kv::OpenSnapshot{{{"", ""}}}},
                                       ReadLevel::kLinearizable, std::chrono::seconds(10));
    EXPECT_EQ(opened.error.message, "");
  }
  Stop();
}

TEST_F(NodeTransactions, UnderOverloadSnapshotsGoToReadersThatHaveTimeLeft) {
  constexpr Duration kTimeout = std::chrono::seconds(5);
  ApplySlowly(rig_.LeaderOf(ShardId(2)), std::chrono::milliseconds(100));
  const MonoTime overloaded = Now() + 2 * kTimeout;
  int in_time = 0;
  while (Now() < overloaded + kTimeout) {
    rig_.node(1)->Read({.context = {.deadline = Now() + kTimeout},
                        .read = {.operation = kv::OpenSnapshot{{{"", ""}}}}},
                       [&, sent = Now()](const ReadReply& reply) {
                         if (reply.error.ok() && sent > overloaded && Now() < sent + kTimeout / 2)
                           ++in_time;
                       });
    Pass(std::chrono::milliseconds(10));
  }
  EXPECT_GT(in_time, 0);
  Pass(2 * kTimeout);
  Stop();
}

TEST_F(NodeTransactions, UnderOverloadTransactionsGoOnCommitting) {
  constexpr Duration kTimeout = std::chrono::seconds(2);
  ApplySlowly(rig_.LeaderOf(ShardId(1)), std::chrono::milliseconds(100));
  const std::string home = "{" + KeyIn(0) + "}";
  const std::string other = "{" + KeyIn(1) + "}";
  int sent = 0;
  int commits = 0;
  const auto count = [&](const WriteReply& reply) {
    --running_;
    commits += reply.error.ok() ? 1 : 0;
  };
  // Offers 2,000 a second, of which the shard can take 850 at most, and returns the commits.
  const auto offer = [&](Duration time, int running_max) {
    commits = 0;
    for (const MonoTime end = Now() + time; Now() < end; Pass(std::chrono::milliseconds(10))) {
      for (int i = 0; i < 20 && running_ < running_max; ++i) {
        const std::string number = std::to_string(++sent);
        ++running_;
        Send(IncrementAll({home + number, other + number}), count, kTimeout);
      }
    }
    return commits;
  };
  // The times are long, because the engines stall at random.
  const int capacity = offer(10 * kTimeout, /*running_max=*/256);
  offer(2 * kTimeout, INT_MAX);
  EXPECT_GT(offer(10 * kTimeout, INT_MAX), capacity * 3 / 4);
  Stop();
}

TEST_F(NodeTransactions, TransactionsLearnToWaitForASlowShard) {
  ApplySlowly(rig_.LeaderOf(ShardId(2)), std::chrono::milliseconds(1200));
  StartCaller(kv::Increment{KeyIn(1, 1)});
  const Caller& reader =
      StartCaller(kv::BeginTxn{{.operations = {kv::ReadKey{KeyIn(0)}, kv::ReadKey{KeyIn(1)}}}});
  EXPECT_TRUE(rig_.RunUntil([&] { return reader.commits == 3; }));
  Stop();
}

TEST_F(NodeTransactions, NewClusterWideSessionsShareACommit) {
  const std::vector<std::string> keys = {KeyIn(0), KeyIn(1)};
  std::vector<kv::Command> calls(20, {.operation = IncrementAll(keys)});
  for (kv::Command& call : calls) {
    const WriteReply opened = rig_.Write(1, {.operation = kv::OpenSession{"", true}});
    call.identity = {kv::DecodeSessionToken(opened.result.session_token).value(), 1};
  }
  const LogIndex before = rig_.Read(1, {.operation = kv::Get{keys[1]}}).result.applied;
  for (const kv::Command& call : calls) {
    ++running_;
    rig_.node(1)->Write({.context = {.deadline = Now() + std::chrono::seconds(5)},
                         .command = MakeBytes(kv::EncodeCommand(call))},
                        [&](const WriteReply&) { --running_; });
  }
  Stop();
  EXPECT_LE(rig_.Read(1, {.operation = kv::Get{keys[1]}}).result.applied, before + 6);
  for (const kv::Command& call : calls) EXPECT_TRUE(rig_.Write(2, call).result.replayed);
  EXPECT_EQ(rig_.Get(1, keys[1]), "20");
}

TEST_F(NodeTransactions, TheValuesOfAReadStayOutOfTheLog) {
  const std::string large(100'000, 'x');
  ASSERT_TRUE(rig_.Put(1, KeyIn(3), large).error.ok());
  kv::Command read{
      .operation = kv::BeginTxn{{.operations = {kv::ReadKey{KeyIn(0)}, kv::ReadKey{KeyIn(3)}}}}};
  const auto expect_no_growth = [&] {
    const uint64_t before = rig_.node(1)->Status().log.bytes;
    for (int i = 0; i < 20; ++i) {
      if (read.identity.session.has_value()) ++read.identity.sequence;
      const WriteReply reply = rig_.Write(1, read);
      ASSERT_EQ(reply.error.message, "");
      EXPECT_EQ(reply.result.nested.at(1).rows.at(0).value, large);
    }
    EXPECT_LT(rig_.node(1)->Status().log.bytes, before + 6 * large.size());
  };
  expect_no_growth();

  const WriteReply opened = rig_.Write(1, {.operation = kv::OpenSession{KeyIn(0)}});
  read.identity.session = kv::DecodeSessionToken(opened.result.session_token).value();
  for (const uint64_t node : {1, 2, 3}) rig_.machine(node).disk().SetCapacity(48 << 20);
  Pass(std::chrono::seconds(1));
  ASSERT_EQ(rig_.Put(1, KeyIn(0), "1").error.reason, Reason::kDiskFull);
  expect_no_growth();
}

TEST(NodeTransactionErrors, AShardThatIsDownIsNoOverload) {
  NodeRig rig(1, 3, 3, [](NodeOptions& options) {
    options.initial_shards = 3;
    options.replicas = 1;
  });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(ShardId(1)) && rig.AwaitLeader(ShardId(3)));
  rig.Kill(rig.LeaderOf(ShardId(3)));
  const kv::BeginTxn begin{{.operations = {kv::Put{"a", "1"}, kv::Put{"b", "1"}}}};
  const Error error = rig.Write(rig.LeaderOf(ShardId(1)), {.operation = begin}).error;
  EXPECT_EQ(error.reason, Reason::kNoLeader);
  EXPECT_EQ(error.outcome, Outcome::kNotApplied);
  EXPECT_THAT(error.message, testing::HasSubstr("unreachable"));
}

TEST_F(NodeTransactions, AHoldThatNobodyReleasesEnds) {
  ASSERT_TRUE(rig_.Write(1, {.operation = kv::HoldRanges{{}, {{"", ""}}}}, std::chrono::seconds(1))
                  .error.ok());
  const MonoTime held = Now();
  EXPECT_TRUE(rig_.Put(1, KeyIn(0), "after").error.ok());
  EXPECT_GT(Now() - held, std::chrono::milliseconds(200));
  EXPECT_LT(Now() - held, std::chrono::milliseconds(400));
}

TEST_F(NodeTransactions, AHoldOutlastsItsLeader) {
  const WriteReply held = rig_.Write(1, {.operation = kv::HoldRanges{{}, {{"", ""}}}});
  const uint64_t next = rig_.LeaderOf() % 3 + 1;
  rig_.node(rig_.LeaderOf())->TransferLeadership(ShardId(1), NodeId(next), [](const absl::Status&) {
  });
  ASSERT_TRUE(rig_.RunUntil([&] { return rig_.LeaderOf() == next; }));
  Pass(std::chrono::milliseconds(400));
  const kv::ReleaseHold release{.hold_index = held.result.version};
  EXPECT_TRUE(rig_.Write(1, {.operation = release}).result.conditions_held);
}

TEST_F(NodeTransactions, ALeaderMayBeSilentForLongerWhileALargeTransactionRuns) {
  const auto survives_silence = [this] {
    const uint64_t leader = rig_.LeaderOf();
    const Duration until = rig_.world().now() + std::chrono::milliseconds(400);
    for (const uint64_t step : {0, 1}) rig_.network().Clog(leader, (leader + step) % 3 + 1, until);
    Pass(std::chrono::milliseconds(600));
    return rig_.LeaderOf() == leader;
  };
  kv::BeginTxn large;
  large.body.operations.assign(2, kv::Put{KeyIn(0), std::string(600'000, 'v')});
  ASSERT_TRUE(rig_.Write(1, {.operation = large}).error.ok());
  EXPECT_TRUE(survives_silence());
  Pass(std::chrono::seconds(2));
  EXPECT_FALSE(survives_silence());
}

}  // namespace
}  // namespace flotilla::node
