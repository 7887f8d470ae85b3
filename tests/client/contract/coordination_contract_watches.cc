#include <atomic>
#include <future>
#include <map>
#include <optional>
#include <thread>
#include <utility>

#include "tests/client/contract/coordination_contract.h"
#include <gmock/gmock.h>

namespace flotilla::client {

using std::chrono::milliseconds;
using ::testing::ElementsAre;

std::string Describe(const WatchEvent& event) {
  if (event.type == WatchEvent::Type::kPut)
    return "put " + event.entry.key + "=" + event.entry.value;
  return (event.type == WatchEvent::Type::kDelete ? "delete " : "expire ") + event.entry.key;
}

WatchBatch NextBatch(Watcher& watcher) {
  std::optional<StatusOr<WatchBatch>> batch = watcher.Next(kLongWait);
  if (batch.has_value() && batch->ok()) return **std::move(batch);
  ADD_FAILURE() << (batch.has_value() ? batch->status().ToString() : "no batch arrived");
  return {};
}

std::vector<std::string> NextEvents(Watcher& watcher, size_t count) {
  const auto until = std::chrono::steady_clock::now() + kLongWait;
  std::vector<std::string> events;
  while (events.size() < count && !::testing::Test::HasFailure() &&
         std::chrono::steady_clock::now() < until) {
    for (const WatchEvent& event : NextBatch(watcher).events) events.push_back(Describe(event));
  }
  return events;
}

TEST_P(CoordinationContract, AWatchReportsEveryChangeOfItsRangeInOrder) {
  Watcher watcher = Established(KeyRange::Prefix("{w}a"));
  ASSERT_TRUE(kv().Put("{w}a1", "1").ok());
  ASSERT_TRUE(kv().Put("{w}b", "outside").ok());
  ASSERT_TRUE(kv().Increment("{w}a1").ok());
  ASSERT_TRUE(kv().Batch({Mutation::Put("{w}a2", "x"), Mutation::Delete("{w}a1")}).ok());
  ASSERT_FALSE(kv().Batch({Mutation::Put("{w}a3", "undone"), Mutation::Increment("{w}a2")}).ok());
  ASSERT_TRUE(kv().DeleteRange(KeyRange::Prefix("{w}")).ok());
  EXPECT_THAT(NextEvents(watcher, 5), ElementsAre("put {w}a1=1", "put {w}a1=2", "put {w}a2=x",
                                                  "delete {w}a1", "delete {w}a2"));
}

TEST_P(CoordinationContract, AWatchOfOneKeyIgnoresLongerKeysAndReportsExpiry) {
  Watcher watcher = Established(std::string("{w}k"));
  ASSERT_TRUE(kv().Put("{w}k2", "other").ok());
  ASSERT_TRUE(kv().Put("{w}k", "v", {.ttl = milliseconds(20)}).ok());
  MoveFakeClock(milliseconds(21));
  EXPECT_THAT(NextEvents(watcher, 2), ElementsAre("put {w}k=v", "expire {w}k"));
}

TEST_P(CoordinationContract, TheInitialStateBeginsWithResetAndEndsWithSynced) {
  for (const char* key : {"i/a", "i/b", "i/c", "j"}) ASSERT_TRUE(kv().Put(key, "v").ok());
  std::map<std::string, std::string> rows = {{"stale", "row"}};
  for (auto& batch : kv().Watch(KeyRange::Prefix("i/"), {.initial_state = true})) {
    ASSERT_TRUE(batch.ok()) << batch.status();
    if (batch->reset) rows.clear();
    for (const WatchEvent& event : batch->events) rows[event.entry.key] = event.entry.value;
    EXPECT_EQ(batch->cursor.empty(), !batch->synced);
    if (batch->synced) break;
  }
  EXPECT_EQ(rows, (std::map<std::string, std::string>{{"i/a", "v"}, {"i/b", "v"}, {"i/c", "v"}}));
}

TEST_P(CoordinationContract, ACursorResumesAfterItsBatch) {
  std::string cursor;
  {
    Watcher first = Established(KeyRange::Prefix("{c}"));
    ASSERT_TRUE(kv().Put("{c}1", "seen").ok());
    const WatchBatch batch = NextBatch(first);
    ASSERT_EQ(batch.events.size(), 1);
    cursor = batch.cursor;
  }
  ASSERT_TRUE(kv().Put("{c}2", "missed").ok());
  Watcher second = kv().Watch(KeyRange::Prefix("{c}"), {.initial_state = true, .cursor = cursor});
  EXPECT_THAT(NextEvents(second, 1), ElementsAre("put {c}2=missed"));
  EXPECT_EQ(kv().Watch(KeyRange::Prefix("other"), {.cursor = cursor}).Next().status().code(),
            StatusCode::kInvalidArgument);
}

TEST_P(CoordinationContract, ABadWatchHasItsErrorAsItsOnlyElement) {
  std::vector<Watcher> watchers;
  watchers.push_back(kv().Watch(std::string()));
  watchers.push_back(kv().Watch(std::string(5000, 'k')));
  watchers.push_back(kv().Watch(KeyRange{"b", "a"}));
  watchers.push_back(kv().Watch("k", {.cursor = "nonsense"}));
  watchers.push_back(kv().Watch("k", {.progress_interval = milliseconds(99)}));
  for (Watcher& watcher : watchers) {
    std::vector<StatusCode> codes;
    for (const auto& batch : watcher) codes.push_back(batch.status().code());
    EXPECT_THAT(codes, ElementsAre(StatusCode::kInvalidArgument));
  }
}

TEST_P(CoordinationContract, AnIdleWatchReportsProgress) {
  Watcher watcher = kv().Watch("idle", {.progress_interval = milliseconds(100)});
  NextBatch(watcher);
  MoveFakeClock(milliseconds(100));
  const WatchBatch progress = NextBatch(watcher);
  EXPECT_TRUE(progress.synced && progress.events.empty() && progress.lag.has_value());
}

TEST_P(CoordinationContract, ASlowConsumerMissesNothing) {
  Watcher watcher = Established(std::string("n"));
  std::vector<std::string> expected;
  for (int i = 1; i <= 20; ++i) {
    ASSERT_TRUE(kv().Increment("n").ok());
    expected.push_back("put n=" + std::to_string(i));
  }
  EXPECT_EQ(NextEvents(watcher, 20), expected);
  EXPECT_FALSE(watcher.Next(milliseconds(1)).has_value());
}

TEST_P(CoordinationContract, CancelEndsTheIterationOfAnotherThread) {
  Watcher watcher = Established(std::string("k"));
  std::thread consumer([&] {
    for (const auto& batch : watcher) EXPECT_TRUE(batch.ok());
  });
  watcher.Cancel();
  consumer.join();
  EXPECT_EQ(watcher.Next().status().reason(), reason::kCancelled);
}

TEST_P(CoordinationContract, ACallbackGetsBatchesUntilItCancelsItself) {
  std::promise<void> established;
  std::promise<std::string> event;
  std::atomic<int> calls{0};
  Subscription subscription;
  subscription = kv().Watch("k", {}, [&](const StatusOr<WatchBatch>& batch) {
    if (++calls == 1) return established.set_value();
    subscription.Cancel();
    event.set_value(Describe(batch->events.at(0)));
  });
  established.get_future().wait();
  Watcher witness = Established(std::string("k"));
  ASSERT_TRUE(kv().Put("k", "1").ok());
  EXPECT_EQ(event.get_future().get(), "put k=1");
  ASSERT_TRUE(kv().Put("k", "2").ok());
  EXPECT_EQ(NextEvents(witness, 2).size(), 2);
  EXPECT_EQ(calls, 2);
}

TEST_P(CoordinationContract, AMirrorServesItsRangeAndFollowsChanges) {
  ASSERT_TRUE(kv().Put("m/a", "1").ok() && kv().Put("m/b", "2").ok());
  auto mirror = kv().OpenMirror(KeyRange::Prefix("m/"), {.progress_interval = milliseconds(100)});
  ASSERT_TRUE(mirror.ok()) << mirror.status();
  EXPECT_EQ(mirror->Get("m/a")->value, "1");
  EXPECT_EQ(mirror->Get("n").status().code(), StatusCode::kInvalidArgument);
  ASSERT_TRUE(kv().Delete("m/a").ok() && kv().Put("m/c", "3").ok());
  MoveFakeClock(milliseconds(10));
  ASSERT_TRUE(mirror->Sync(kLongWait).ok());
  EXPECT_EQ(mirror->Get("m/a").status().reason(), reason::kKeyNotFound);
  EXPECT_EQ(mirror->size(), 2);
  EXPECT_EQ(mirror->Scan({"m/c", ""})->entries.at(0).value, "3");
}

TEST_P(CoordinationContract, SyncShowsATransactionWithoutWaitingForAProgressReport) {
  auto mirror =
      kv().OpenMirror(KeyRange::Prefix("s/"), {.progress_interval = milliseconds(60'000)});
  ASSERT_TRUE(mirror.ok()) << mirror.status();
  for (int round = 1; round <= 10; ++round) {
    std::vector<Mutation> increments;
    for (const char* key : {"s/a", "s/b", "s/c", "s/d"})
      increments.push_back(Mutation::Increment(key));
    ASSERT_TRUE(kv().Batch(increments).ok());
    ASSERT_TRUE(mirror->Sync(kLongWait).ok());
    const auto rows = mirror->Scan();
    ASSERT_EQ(rows->entries.size(), increments.size());
    for (const Entry& entry : rows->entries) EXPECT_EQ(entry.value, std::to_string(round));
  }
}

// Each batch is larger than one response of a node.
TEST_P(CoordinationContract, AMirrorNeverShowsHalfACommand) {
  std::vector<std::string> keys;
  for (int i = 0; i < 6; ++i) keys.push_back("{h}" + std::to_string(i));
  for (const std::string& key : keys) ASSERT_TRUE(kv().Put(key, std::string(1'000'000, 'v')).ok());
  std::promise<size_t> first_change;
  MirrorOptions options{.timeout = kLongWait};
  options.on_change = [&](const auto& changes) { first_change.set_value(changes.size()); };
  auto mirror = kv().OpenMirror(KeyRange::Prefix("{h}"), options);
  ASSERT_TRUE(mirror.ok()) << mirror.status();
  std::vector<Mutation> appends;
  for (const std::string& key : keys) appends.push_back(Mutation::Append(key, "!"));
  ASSERT_TRUE(kv().Batch(appends, {.timeout = kLongWait}).ok());
  EXPECT_EQ(first_change.get_future().get(), keys.size());
  const auto rows = mirror->BatchGet(keys);
  for (const auto& entry : rows->entries)
    EXPECT_EQ(entry.value_or(Entry()).value.size(), 1'000'001);
}

TEST_P(CoordinationContract, AMirrorRefusesARangeAboveItsSize) {
  ASSERT_TRUE(kv().Put("m/a", std::string(100, 'v')).ok());
  EXPECT_EQ(kv().OpenMirror(KeyRange::Prefix("m/"), {.max_bytes = 100}).status().code(),
            StatusCode::kResourceExhausted);
}

}  // namespace flotilla::client
