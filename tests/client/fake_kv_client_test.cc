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
  ASSERT_TRUE(put.ok() && lock.ok() && batch.ok());
  client.AdvanceTime(6min);
  EXPECT_EQ(*client.Count(KeyRange::All()), 1);
}

}  // namespace
}  // namespace flotilla::client
