// The contract of the fake for users' tests.
#include "flotilla/testing/fake_kv_client.h"

#include <memory>

#include "tests/client/kv_client_contract.h"

namespace flotilla::client {
namespace {

class InMemory final : public Way {
 public:
  KvClient& kv() override { return client_; }

 private:
  testing::FakeKvClient client_;
};

INSTANTIATE_TEST_SUITE_P(InMemory, KvClientContract,
                         ::testing::Values(NamedWay{"in memory",
                                                    [] { return std::make_unique<InMemory>(); }}));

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
