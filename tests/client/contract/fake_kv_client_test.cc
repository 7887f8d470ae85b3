// The contract of the fake for users' tests.
#include "flotilla/testing/fake_kv_client.h"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/client/contract/coordination_contract.h"
#include "tests/client/contract/kv_client_contract.h"

namespace flotilla::client {
namespace {

class InMemory final : public Way {
 public:
  KvClient& kv() override { return client_; }
  void MoveFakeClock(std::chrono::milliseconds time) override { client_.AdvanceTime(time); }

 private:
  testing::FakeKvClient client_;
};

INSTANTIATE_TEST_SUITE_P(InMemory, KvClientContract,
                         ::testing::Values(NamedWay{"in memory",
                                                    [] { return std::make_unique<InMemory>(); }}));
INSTANTIATE_TEST_SUITE_P(InMemory, CoordinationContract,
                         ::testing::Values(NamedWay{"in memory",
                                                    [] { return std::make_unique<InMemory>(); }}));

TEST(FakeKvClient, APausedHolderLosesItsLockAtNineTenthsOfTheTtl) {
  using namespace std::chrono_literals;
  testing::FakeKvClient kv;
  auto lock = kv.Lock("lock", {.ttl = 9s});
  kv.AdvanceTime(1h);
  kv.Pause(8099ms);
  EXPECT_FALSE(lock->Lost());
  kv.Pause(8100ms);
  EXPECT_EQ(lock->status().reason(), reason::kLeaseLost);
  EXPECT_TRUE(kv.Get("lock").ok());
  kv.AdvanceTime(901ms);
  EXPECT_TRUE(IsNotFound(kv.Get("lock").status()));
}

TEST(FakeKvClient, WaitersAreServedInArrivalOrder) {
  using namespace std::chrono_literals;
  testing::FakeKvClient kv;
  auto holder = kv.Lock("lock");
  std::string order;
  for (const char* name : {"a", "b", "c"}) {
    (void)kv.LockAsync("lock").then([&order, name](const StatusOr<HeldLock>&) { order += name; });
    kv.AdvanceTime(7s);
  }
  ASSERT_TRUE(holder->Unlock().ok());
  EXPECT_EQ(order, "abc");
}

TEST(FakeKvClient, ALossCallbackMayDestroyItsHandle) {
  using namespace std::chrono_literals;
  testing::FakeKvClient kv;
  std::optional<Lease> lease = *kv.GrantLease("k");
  lease->OnLost([&](const Status&) { lease.reset(); });
  lease->OnLost([](const Status&) { ADD_FAILURE() << "the destructor drops this callback"; });
  kv.Pause(10s);
  EXPECT_FALSE(lease.has_value());
}

TEST(FakeKvClient, AWatchThatFallsBehindTheHistoryIsCompacted) {
  testing::FakeKvClient kv;
  Watcher watcher = kv.Watch("k");
  Observer observer = kv.Observe("k");
  for (const char* value : {"1", "2", "3"}) ASSERT_TRUE(kv.Put("k", value).ok());
  kv.CompactHistory();
  EXPECT_EQ(NextEvents(watcher, 1), std::vector<std::string>{"put k=1"});
  EXPECT_EQ(watcher.Next().status().reason(), reason::kCompacted);
  for (const char* value : {"", "1", "3"}) EXPECT_EQ(observer.Next()->value, value);
}

TEST(FakeKvClient, AMirrorListsAgainAfterCompactionAndReportsTheDifferences) {
  testing::FakeKvClient kv;
  ASSERT_TRUE(kv.Put("gone", "1").ok() && kv.Put("same", "1").ok());
  std::vector<std::string> changes;
  MirrorOptions options;
  options.on_change = [&](const std::vector<WatchEvent>& events) {
    for (const WatchEvent& event : events) changes.push_back(Describe(event));
    if (changes.size() > 1) return;
    // The mirror reads nothing while its callback runs.
    ASSERT_TRUE(kv.Delete("gone").ok() && kv.Put("new", "2").ok());
    kv.CompactHistory();
  };
  auto mirror = kv.OpenMirror(KeyRange::All(), options);
  ASSERT_TRUE(kv.Put("new", "1").ok());
  EXPECT_EQ(changes, (std::vector<std::string>{"put new=1", "delete gone", "put new=2"}));
  EXPECT_EQ(mirror->size(), 2);
}

TEST(FakeKvClient, AMirrorShowsEachSlotsPartOfATransactionSeparately) {
  testing::FakeKvClient kv;
  std::vector<std::string> steps;
  MirrorOptions options;
  options.on_change = [&](const std::vector<WatchEvent>& events) {
    std::string& step = steps.emplace_back();
    for (const WatchEvent& event : events) step += Describe(event) + ";";
  };
  const auto mirror = kv.OpenMirror(KeyRange::All(), options);
  ASSERT_TRUE(kv.Batch({Mutation::Put("{a}1", "1"), Mutation::Put("b", "1"),
                        Mutation::Increment("b"), Mutation::Put("{a}2", "1")})
                  .ok());
  EXPECT_EQ(steps, (std::vector<std::string>{"put {a}1=1;put {a}2=1;", "put b=2;"}));
}

TEST(FakeKvClient, AMirrorAsksForProgressOftenEnoughForItsLimit) {
  using namespace std::chrono_literals;
  testing::FakeKvClient kv;
  const auto mirror = kv.OpenMirror(KeyRange::All(), {.max_lag = 1s});
  kv.AdvanceTime(400ms);
  EXPECT_LE(mirror->lag(), 125ms);
}

TEST(FakeKvClient, AMirrorRefusesReadsWhileItsLagIsAboveTheLimit) {
  using namespace std::chrono_literals;
  testing::FakeKvClient kv;
  ASSERT_TRUE(kv.Put("k", "v").ok());
  auto mirror = kv.OpenMirror(KeyRange::All(), {.max_lag = 1s, .progress_interval = 5s});
  kv.AdvanceTime(1s);
  EXPECT_EQ(mirror->Get("k")->lag, 1s);
  kv.AdvanceTime(1ms);
  EXPECT_EQ(mirror->Get("absent").status().reason(), reason::kStale);
  kv.AdvanceTime(4s);
  EXPECT_TRUE(mirror->Scan().ok());
}

TEST(FakeKvClient, FailNextAppliesToLeaseCalls) {
  testing::FakeKvClient kv;
  auto lease = kv.GrantLease("k");
  kv.FailNext(Status({.code = StatusCode::kUnavailable, .outcome = Outcome::kUnknown}));
  EXPECT_EQ(lease->Put("k", "v").status().code(), StatusCode::kUnavailable);
  EXPECT_TRUE(kv.Get("k")->is_leased);
}

TEST(CoordinationClient, ASubclassRefusesTheCallsUnlessItForwardsThem) {
  class Wrapper final : public CoordinationClient {
    std::shared_ptr<internal::Coordinator> coordinator() override { return CoordinatorOf(inner_); }
    testing::FakeKvClient inner_;
  };
  EXPECT_TRUE(Wrapper().Lock("k").ok());
  CoordinationClient plain;
  for (const Status& refusal :
       {plain.Watch("k").Next().status(), plain.Lock("k").status(), plain.GrantLease("k").status(),
        plain.leases().Renew("id").status(), plain.OpenMirror(KeyRange::All()).status()}) {
    EXPECT_EQ(refusal.code(), StatusCode::kUnimplemented) << refusal;
  }
}

TEST(FakeKvClient, AKeyIsGoneOnceMoreThanItsTtlHasPassed) {
  using std::chrono::milliseconds;
  testing::FakeKvClient kv(1000);
  ASSERT_TRUE(kv.Put("stays", "v").ok());
  ASSERT_TRUE(kv.Put("goes", "v", {.ttl = milliseconds(30)}).ok());
  kv.AdvanceTime(milliseconds(30));
  EXPECT_EQ(kv.Get("goes")->expire_time_ms, 1030);
  kv.AdvanceTime(milliseconds(1));
  EXPECT_TRUE(IsNotFound(kv.Get("goes").status()));
  EXPECT_EQ(*kv.Count(KeyRange::All()), 1);
}

TEST(FakeKvClient, TheKeysOfTheManualsExampleExpire) {
  testing::FakeKvClient client(0);
  using namespace std::chrono_literals;
  auto put = client.Put("visit/7", "Ada", {.ttl = 30min});
  auto lock = client.CompareAndSwap(flotilla::Condition::Absent("lock"), "me", {.ttl = 10s});
  auto batch = client.Batch({flotilla::Mutation::Put("{u7}code", "4711", 5min)});
  auto renewal = client.Expire("visit/7", 1h);
  ASSERT_TRUE(put.ok() && lock.ok() && batch.ok() && renewal.ok());
  client.AdvanceTime(59min);
  EXPECT_EQ(*client.Count(KeyRange::All()), 1);
}

TEST(FakeKvClient, TheManualsTransactionReturnsTheStockThatIsTooLow) {
  testing::FakeKvClient client;
  ASSERT_TRUE(client.Put("{hat}stock", "2").ok() && client.Put("lock", "me").ok());
  using flotilla::Condition, flotilla::Mutation, flotilla::Relation;
  auto sale = client.Txn(flotilla::Transaction()
                             .If(Condition::Number("{hat}stock", Relation::kGreaterOrEqual, 3))
                             .Then(Mutation::Increment("{hat}stock", -3))
                             .Then(Mutation::Get("{hat}price"))
                             .ElseGetCurrent());
  auto unlock = client.CompareAndDelete(Condition::ValueIs("lock", "me"));
  EXPECT_FALSE(sale->conditions_held);
  EXPECT_EQ(sale->results.at(0).entry.value_or(Entry()).value, "2");
  EXPECT_TRUE(unlock->conditions_held);
}

TEST(FakeKvClient, TheManualsUpdateAppendsAName) {
  testing::FakeKvClient client;
  ASSERT_TRUE(client.Put("crew", "Ada").ok());
  auto updated = client.Update("crew", [](const std::optional<flotilla::Entry>& crew) {
    return crew.has_value() ? crew->value + ",Grace" : "Grace";
  });
  EXPECT_EQ(updated->value, "Ada,Grace");
}

}  // namespace
}  // namespace flotilla::client
