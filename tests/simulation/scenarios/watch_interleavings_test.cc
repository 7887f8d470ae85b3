// A node's watches over two real shards, while the test plays the steps of transactions.
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "flotilla/v1/watch.pb.h"
#include "node/api/errors.h"
#include "server/core/watch/watch_hub.h"
#include "server/core/watch/watched_range.h"
#include "tests/kv/two_shards.h"
#include "tests/server/fake_node.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::kv {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

class WatchedTxns : public TwoShards {
 protected:
  static constexpr size_t kAnswerBytes = 1 << 20;

  struct Consumer {
    std::unique_ptr<server::Watch> watch;
    std::vector<std::string> keys;  // of all events
    std::vector<uint64_t> versions;
    std::map<std::string, std::string> rows;
    v1::WatchResponse last;
    node::Error error;

    void Read() {
      watch->Next([this](const node::Error& end, const v1::WatchResponse& response) {
        error = end;
        if (!end.ok()) return;
        for (const v1::WatchEvent& event : response.events()) {
          keys.push_back(event.row().key());
          versions.push_back(event.row().version());
          rows[keys.back()] = event.row().value();
          if (event.type() != v1::WatchEvent::TYPE_PUT) rows.erase(keys.back());
        }
        last = response;
        Read();
      });
    }
    uint64_t lag_ms() const { return last.has_lag_ms() ? last.lag_ms() : UINT64_MAX; }
    bool has_caught_up() const { return lag_ms() <= last.elapsed_ms(); }
  };

  WatchedTxns() {
    node_.status.cluster = ClusterId(1);
    for (const TestShard* shard : {&home_, &other_}) {
      node_.shards.emplace_back(shard->applied().descriptor, node::Route());
    }
    node_.on_write = [this](const node::WriteRequest& request, node::WriteDone done) {
      const auto keep = std::get<KeepHistory>(DecodeCommand(View(request.command))->operation);
      done({.result = OwnerOf(keep.slot).Do(keep)});
    };
    node_.on_read = [this](const node::ReadRequest& request, node::ReadDone done) {
      Serve(request.read, std::move(done));
    };
  }
  ~WatchedTxns() override { executor_.Stop(); }

  TestShard& OwnerOf(sharding::Slot slot) { return kLowerHalf.Contains(slot) ? home_ : other_; }
  void Serve(const ReadRequest& read, node::ReadDone done) {
    const MonoTime when = clock_.Now() + WaitOf(read) + milliseconds(1);
    executor_.PostAt(when, [this, read, answer = std::move(done)]() mutable {
      const auto* const changes = std::get_if<ReadChanges>(&read.operation);
      const ReadResult result =
          (changes == nullptr ? other_ : OwnerOf(changes->slots.first)).Read(read);
      if (result.locked_by != kNoLockHolder) return Serve(read, std::move(answer));
      answer({.result = DecodeReadResult(EncodeReadResult(result)).value()});
    });
  }

  // Watches the keys of the slot from `from` on.
  Consumer& Open(const std::string& from, const std::string& cursor = "", bool lists = false) {
    v1::WatchRequest request;
    request.set_start_key(from);
    request.set_end_key(y_ + "z");
    request.set_cursor(cursor);
    request.set_initial_state(lists);
    request.set_progress_interval_ms(200);
    return Start(consumers_.emplace_back(), hub_, request);
  }
  Consumer& Start(Consumer& consumer, server::WatchHub& hub, const v1::WatchRequest& request) {
    consumer.watch = hub.Open(
        request, std::make_shared<server::AuthContext>(nullptr, server::CallerCredentials()));
    consumer.Read();
    world_.RunFor(milliseconds(30));
    return consumer;
  }
  Decided PrepareWith(SimpleOperation operation) {
    return Prepare({.operations = {Put{a_}, std::move(operation)}});
  }
  void LeaveExpiredRow(const std::string& key) {
    other_.Do(Put{key, "old", /*ttl_ms=*/100});
    Pass(other_, 101);
  }
  // Returns a stuck transaction on x, which a put of y has passed.
  Decided PassStuckTxn() {
    other_.UseVersion4();
    Decided txn = PrepareWith(Put{x_, "1"});
    const CommandResult refusal = other_.Do(Put{y_});
    EXPECT_TRUE(other_.applied().txns.Has(refusal.version));
    for (int copy = 0; copy < 2; ++copy) other_.Do(RecordIntents{txn.id, kUpperHalf.first});
    other_.Restart();
    EXPECT_FALSE(other_.applied().txns.Has(refusal.version));
    EXPECT_EQ(other_.Do(Put{x_}).code, ResultCode::kLocked);
    EXPECT_EQ(other_.Do(Put{y_}).code, ResultCode::kOk);
    world_.RunFor(seconds(10));
    return txn;
  }

  const std::string x_ = "{" + b_ + "}x";
  const std::string y_ = "{" + b_ + "}y";
  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  NullLogger logger_;
  MetricsRegistry registry_;
  server::RequestMetrics metrics_{registry_};
  server::FakeNode node_;
  server::Gateway gateway_{node_,   executor_, clock_,
                           logger_, metrics_,  {.max_unsent_bytes = kAnswerBytes}};
  server::WatchHub hub_{node_, gateway_, registry_, {}};
  std::deque<Consumer> consumers_;
};

TEST_F(WatchedTxns, ALostRenewalIsRetriedWithinTheShortestRetention) {
  const Duration retention = seconds(1);
  MetricsRegistry registry;
  server::WatchHub hub(node_, gateway_, registry, {.renew_interval = retention / 6});
  v1::WatchRequest request;
  request.set_key(x_);
  Consumer consumer;
  Start(consumer, hub, request);
  world_.RunFor(retention / 10);
  ASSERT_TRUE(consumer.last.synced());

  int renewals = 0;
  node_.on_write = [&](const node::WriteRequest& lost, node::WriteDone done) {
    ++renewals;
    executor_.PostAt(lost.context.deadline, [answer = std::move(done)]() mutable {
      answer({.error = node::DeadlineExceeded(node::Outcome::kUnknown)});
    });
  };
  world_.RunFor(retention / 2);
  EXPECT_EQ(renewals, 2);
  EXPECT_TRUE(consumer.error.ok());
}

TEST_F(WatchedTxns, AListingKeepsAKeyThatAnOpenTransactionWritesOverAnExpiredRow) {
  for (const int version : {3, 4}) {
    if (version == 4) other_.UseVersion4();
    LeaveExpiredRow(x_);
    const Decided txn = PrepareWith(Put{x_, "new"});
    const Consumer& consumer = Open(x_, "", /*lists=*/true);
    Complete(txn);
    world_.RunFor(seconds(1));
    EXPECT_TRUE(consumer.last.synced());
    EXPECT_THAT(consumer.rows, ElementsAre(testing::Pair(x_, "new"))) << version;
  }
}

TEST_F(WatchedTxns, AKeysVersionsRiseAndAreThoseOfTheAnswers) {
  other_.UseVersion4();
  LeaveExpiredRow(x_);
  const Consumer& consumer = Open(x_);
  const uint64_t put = Complete(PrepareWith(Put{x_})).nested.at(1).version;
  const uint64_t deleted =
      Run({.operations = {Put{a_}, Delete{x_}, Delete{x_}, ReadKey{x_}}}).nested.at(1).version;
  world_.RunFor(seconds(1));
  EXPECT_THAT(consumer.versions, ElementsAre(testing::Lt(put), put, deleted));
}

TEST_F(WatchedTxns, Version3ReplaysWithTheRevisionsOfItsRelease) {
  LeaveExpiredRow(x_);
  const Consumer& consumer = Open(x_);
  Complete(PrepareWith(Put{x_}));
  Complete(PrepareWith(Delete{x_}));
  world_.RunFor(seconds(1));
  EXPECT_THAT(consumer.versions, ElementsAre(5, 3, 9));
}

TEST_F(WatchedTxns, TheLagOfItsKeysReachesBackToAnUnfinishedTransaction) {
  const Consumer& consumer = Open(x_);
  const Consumer& neighbour = Open(y_);
  const Decided txn = PrepareWith(Put{x_});
  Decide(txn);
  world_.RunFor(milliseconds(3'200));
  const Consumer& resumed = Open(x_, consumer.last.cursor());
  world_.RunFor(seconds(1));
  EXPECT_GE(consumer.lag_ms(), 4'000U);
  EXPECT_GE(resumed.lag_ms(), 4'000U);
  EXPECT_LT(neighbour.lag_ms(), 250U);
  Complete(txn);
  world_.RunFor(seconds(1));
  EXPECT_LT(consumer.lag_ms(), 250U);
  EXPECT_THAT(resumed.keys, ElementsAre(x_));
}

TEST_F(WatchedTxns, TheLagCoversTransactionsThatAreTooManyOrTooLargeToList) {
  const Consumer& consumer = Open(y_);
  for (int txn = 0; txn < 10; ++txn) {
    TxnBody body{.operations = {Put{tests::Lower(txn + 1)}}};
    for (int key = 0; key < 30 + txn; ++key) {
      body.operations.emplace_back(Put{x_ + std::to_string(txn) + std::string(1000 + key, 'k')});
    }
    Prepare(body);
  }
  Decide(PrepareWith(Put{y_}));
  world_.RunFor(milliseconds(3'200));
  EXPECT_GE(consumer.lag_ms(), 3'000U);
  const ReadChanges shared{.slots = kUpperHalf, .is_shared = true};
  EXPECT_LT(EncodeReadResult(other_.Read({.operation = shared})).size(), 100'000U);
}

TEST_F(WatchedTxns, AResumedWatchCatchesUpOnceTheTransactionsOfItsStartHaveEnded) {
  const std::string cursor = Open(x_).last.cursor();
  const LogIndex index = other_.applied().index;
  EXPECT_TRUE(Open(x_, cursor).has_caught_up());
  EXPECT_EQ(other_.applied().index, index) << "the range has just been renewed";

  const Decided txn = PrepareWith(Put{x_});
  const Consumer& resumed = Open(x_, cursor);
  EXPECT_FALSE(resumed.has_caught_up());
  Complete(txn);
  PrepareWith(Put{y_});
  world_.RunFor(milliseconds(20));
  EXPECT_TRUE(resumed.has_caught_up());
  EXPECT_THAT(resumed.keys, ElementsAre(x_));
}

TEST_F(WatchedTxns, AWriteThatPassesAStuckTransactionIsReportedAfterIt) {
  const Consumer& consumer = Open(x_);
  const Consumer& neighbour = Open(y_);
  const Decided txn = PassStuckTxn();
  const Consumer& resumed = Open(x_, consumer.last.cursor());
  EXPECT_TRUE(resumed.last.synced());
  EXPECT_THAT(consumer.keys, IsEmpty());
  EXPECT_GE(consumer.lag_ms(), 9'800U);
  EXPECT_THAT(neighbour.keys, ElementsAre(y_));
  Complete(txn);
  world_.RunFor(seconds(1));
  EXPECT_THAT(consumer.keys, ElementsAre(x_, y_));
  EXPECT_THAT(resumed.keys, ElementsAre(x_, y_));
  EXPECT_EQ(other_.Value(x_), "1");
}

TEST_F(WatchedTxns, AWatchBeginsOnlyAfterTheStuckTransactionsThatItWouldMiss) {
  Open(x_);
  const Decided txn = PassStuckTxn();
  const Consumer& early = Open(x_);
  world_.RunFor(seconds(1));
  EXPECT_FALSE(early.last.synced());
  EXPECT_EQ(early.error.code, absl::StatusCode::kUnavailable);
  Complete(txn);
  EXPECT_TRUE(Open(x_).last.synced());
}

TEST_F(WatchedTxns, ANewWatchDoesNotReorderTransactionsThatPreparedBeforeIt) {
  const Decided first = PrepareWith(Put{x_, "1"});
  const Decided second = Prepare({.operations = {Put{"{" + a_ + "}2"}, Put{y_, "2"}}});
  const Consumer& consumer = Open(x_);
  EXPECT_FALSE(consumer.last.synced());
  Complete(second);
  world_.RunFor(milliseconds(30));
  EXPECT_TRUE(consumer.last.synced());
  Complete(first);
  world_.RunFor(seconds(1));
  EXPECT_THAT(consumer.keys, ElementsAre(x_));
}

TEST_F(WatchedTxns, AnExpiryDoesNotOvertakeATransactionOfItsSlot) {
  other_.UseVersion4();
  other_.Do(Put{y_, "old", /*ttl_ms=*/100});
  const Consumer& consumer = Open(x_);
  const Decided txn = PrepareWith(Put{x_, "1"});
  Pass(other_, 101);
  other_.Do(Reap{.rows = 8});
  Complete(txn);
  other_.Do(Reap{.rows = 8});
  world_.RunFor(seconds(1));
  EXPECT_THAT(consumer.keys, ElementsAre(x_, y_));
}

TEST_F(WatchedTxns, AStuckTransactionThatAbortsHasNoEvent) {
  const Consumer& consumer = Open(x_);
  other_.Do(FinishTxn{.id = PassStuckTxn().id, .slot = kUpperHalf.first});
  world_.RunFor(seconds(1));
  EXPECT_THAT(consumer.keys, ElementsAre(y_));
}

TEST_F(WatchedTxns, AStuckTransactionCommitsAfterItsChangesWereTrimmed) {
  const Consumer& consumer = Open(x_);
  const Decided txn = PassStuckTxn();
  other_.Do(TrimHistory{.keep_ms = 3'600'000, .keep_bytes = 0, .rows = 10});
  Complete(txn);
  world_.RunFor(seconds(1));
  EXPECT_EQ(consumer.error.reason, node::Reason::kCompacted);
  EXPECT_EQ(other_.Value(x_), "1");
  EXPECT_EQ(other_.applied().history.bytes, 0U);
}

TEST_F(WatchedTxns, AListingThatWaitsForALockDoesNotBlameALackOfLeader) {
  const node::Error locked = node::DeadlineExceeded(node::Outcome::kNotApplied, "a key was locked");
  node_.on_read = [&](const node::ReadRequest& request, node::ReadDone done) {
    if (std::holds_alternative<ScanPage>(request.read.operation)) return done({.error = locked});
    Serve(request.read, std::move(done));
  };
  const Consumer& consumer = Open(x_, "", /*lists=*/true);
  world_.RunFor(seconds(6));
  EXPECT_EQ(consumer.error.code, absl::StatusCode::kUnavailable);
  EXPECT_EQ(consumer.error.reason, locked.reason);
}

TEST_F(WatchedTxns, AfterASplitTheRestOfACommandComesFirst) {
  Open(a_);
  other_.Do(Batch{{Put{x_}, Put{y_}}});
  const uint64_t revision = other_.applied().revision - 1;
  while (home_.applied().revision <= revision) home_.Do(Put{a_});
  const server::CursorPosition before_split{
      {kLowerHalf.first, kUpperHalf.last}, revision, /*is_inside_command=*/true};
  const Consumer& resumed =
      Open(a_, server::WatchedRange(a_, y_ + "z").EncodeCursor({ClusterId(1), {before_split}}));
  world_.RunFor(seconds(1));
  EXPECT_THAT(resumed.keys, ElementsAre(y_, a_));
}

TEST_F(WatchedTxns, AShortageOfMemoryDelaysAWatch) {
  const Consumer& consumer = Open(x_);
  server::AnswerAccount slow_readers(gateway_.budget());
  slow_readers.Take(kAnswerBytes);
  // It is larger than an account's share of the whole budget.
  other_.Do(Put{x_, std::string(kAnswerBytes / 3, 'v')});
  world_.RunFor(seconds(30));
  EXPECT_THAT(consumer.keys, IsEmpty());
  EXPECT_GE(consumer.lag_ms(), 29'800U);
  slow_readers.Release(kAnswerBytes);
  world_.RunFor(seconds(1));
  EXPECT_THAT(consumer.keys, ElementsAre(x_));
}

}  // namespace
}  // namespace flotilla::kv
