// Awaits every asynchronous call with its default arguments, which g++ 12 compiles correctly only
// in one spelling (flotilla/await_check.h).
#include <coroutine>
#include <exception>
#include <string>
#include <vector>

#include "tests/client/contract/coordination_contract.h"

namespace flotilla::client {
namespace {

// A coroutine that starts at once.
struct Awaiting {
  struct promise_type {
    Awaiting get_return_object() { return {ended.future()}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() { ended.set(); }
    void unhandled_exception() { std::terminate(); }
    Promise<void> ended{};
  };
  Future<void> ended;
};

void ExpectSuccess(const Status& status) { EXPECT_TRUE(status.ok()) << status; }
template <typename T>
void ExpectSuccess(const StatusOr<T>& result) {
  ExpectSuccess(result.status());
}

Awaiting AwaitKeyCalls(KvClient& kv) {
  const std::vector<std::string> keys = {"a", "b"};
  const std::vector<Mutation> mutations = {Mutation::Put("b", "1")};
  const WriteOptions named{.ttl = std::chrono::hours(1)};
  const RedisCall redis{.commands = {{"get", "a"}}};
  ExpectSuccess(co_await kv.PutAsync("a", "b"));
  ExpectSuccess(co_await kv.PutAsync("a", "1", named));
  ExpectSuccess(co_await kv.GetAsync("a"));
  ExpectSuccess(co_await kv.BatchGetAsync(keys));
  ExpectSuccess(co_await kv.IncrementAsync("a"));
  ExpectSuccess(co_await kv.AppendAsync("a", "0"));
  ExpectSuccess(co_await kv.ExpireAsync("a", std::chrono::hours(1)));
  ExpectSuccess(co_await kv.CompareAndSwapAsync(Condition::ValueIs("a", "20"), "c"));
  ExpectSuccess(co_await kv.CompareAndDeleteAsync(Condition::Exists("b")));
  ExpectSuccess(co_await kv.BatchAsync(mutations));
  ExpectSuccess(
      co_await kv.TxnAsync(Transaction().If(Condition::Exists("a")).Then(Mutation::Put("a", "d"))));
  const auto replies = co_await kv.RedisAsync(redis);
  EXPECT_TRUE(replies.ok() || replies.status().code() == StatusCode::kUnimplemented);
  ExpectSuccess(co_await kv.ScanPageAsync(KeyRange::Prefix("a")));
  ScanOptions scan{.snapshot = true, .keep_snapshot = true};
  const auto page = co_await kv.ScanPageAsync(KeyRange::All(), scan);
  scan.page_token = page->snapshot_token;
  ExpectSuccess(co_await kv.CloseSnapshotAsync(KeyRange::All(), scan));
  ExpectSuccess(co_await kv.DeleteAsync("a"));
  ExpectSuccess(co_await kv.DeleteRangePageAsync(KeyRange::All()));
}

Awaiting AwaitLeaseCalls(KvClient& kv) {
  const LeaseCalls leases = kv.leases();
  const auto grant = co_await leases.GrantAsync("{l}");
  ExpectSuccess(co_await leases.RenewAsync(grant->lease_id));
  ExpectSuccess(co_await leases.PutAsync(grant->lease_id, "{l}a", "v"));
  ExpectSuccess(co_await leases.RenewAsync(grant->lease_id, Condition::Exists("{l}a")));
  ExpectSuccess(co_await leases.LockAsync(grant->lease_id, "{l}b"));
  ExpectSuccess(co_await leases.TimeToLiveAsync(grant->lease_id));
  ExpectSuccess(co_await leases.RevokeAsync(grant->lease_id));

  auto lease = co_await kv.GrantLeaseAsync("k");
  ExpectSuccess(co_await lease->PutAsync("k", "v"));
  ExpectSuccess(co_await lease->RevokeAsync());
  auto lock = co_await kv.LockAsync("k");
  ExpectSuccess(co_await lock->UnlockAsync());
  auto leader = co_await kv.CampaignAsync("k", "ada");
  ExpectSuccess(co_await leader->ProclaimAsync("grace"));
  ExpectSuccess(co_await leader->UnlockAsync());
}

Awaiting CountAfterAnotherCall(KvClient& client) {
  const std::string key = "count";
  (void)co_await client.GetAsync(key);
  flotilla::Status counted = co_await client.TransactAsync([&](flotilla::Tx& tx) {
    auto count = tx.Get(key);
    tx.Put(key, std::to_string(count.ok() ? std::stoi(count->value) + 1 : 1));
    return flotilla::Status();
  });
  ExpectSuccess(counted);
}

}  // namespace

TEST_P(CoordinationContract, CoroutinesThatTransactOnOneKeyLoseNoUpdate) {
  std::vector<Awaiting> counters(100);  // more than there are worker threads
  for (Awaiting& counter : counters) counter = CountAfterAnotherCall(kv());
  for (Awaiting& counter : counters) counter.ended.get();
  EXPECT_EQ(kv().Get("count")->value, "100");
}

TEST_P(CoordinationContract, TransactAsyncTurnsAnExceptionIntoAnErrorAndWritesNothing) {
  const auto throwing = [](Tx& tx) -> Status {
    tx.Put("a", "1");
    tx.Increment("b", std::stoi("many"));
    return {};
  };
  const Status status = kv().TransactAsync(throwing).get();
  EXPECT_TRUE(status.message().ends_with("exception: stoi")) << status;
  EXPECT_EQ(status.outcome(), Outcome::kNotApplied);
  EXPECT_EQ(kv().Get("a").status().code(), StatusCode::kNotFound);
  EXPECT_EQ(kv().TransactAsync(nullptr).get().code(), StatusCode::kInvalidArgument);
}

TEST_P(CoordinationContract, EveryAsynchronousCallCanBeAwaited) {
  ASSERT_TRUE(AwaitKeyCalls(kv()).ended.wait_for(kLongWait));
  ASSERT_TRUE(AwaitLeaseCalls(kv()).ended.wait_for(kLongWait));
}

}  // namespace flotilla::client
