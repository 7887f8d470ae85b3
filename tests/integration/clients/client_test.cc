// The client library against real nodes: FLOTILLA_ENDPOINTS says where they are. Run by
// test_client.py, which kills nodes meanwhile.
#include "flotilla/client.h"

#include <pthread.h>
#include <sys/resource.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tests/client/contract/coordination_contract.h"
#include "tests/client/contract/kv_client_contract.h"
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using std::chrono::steady_clock;

std::string Endpoints() {
  const char* endpoints = std::getenv("FLOTILLA_ENDPOINTS");
  if (endpoints != nullptr) return endpoints;
  std::cerr << "These tests delete all keys. Name a disposable cluster in FLOTILLA_ENDPOINTS.\n";
  std::abort();
}

class RealCluster final : public Way {
 public:
  RealCluster() { EXPECT_TRUE(client_->DeleteRange(KeyRange::All()).ok()); }
  KvClient& kv() override { return *client_; }

 private:
  std::unique_ptr<Client> client_ = *Client::Connect(Endpoints());
};

INSTANTIATE_TEST_SUITE_P(RealCluster, KvClientContract,
                         ::testing::Values(NamedWay{
                             "real cluster", [] { return std::make_unique<RealCluster>(); }}));
INSTANTIATE_TEST_SUITE_P(RealCluster, CoordinationContract,
                         ::testing::Values(NamedWay{
                             "real cluster", [] { return std::make_unique<RealCluster>(); }}));

TEST(RealClusterContract, AWatchThatIsNotReadDelaysNoOtherAndMissesNothing) {
  RealCluster cluster;
  KvClient& kv = cluster.kv();
  Watcher slow = kv.Watch("k");
  Watcher fast = kv.Watch("k");
  ASSERT_TRUE(NextBatch(slow).synced && NextBatch(fast).synced);
  // A refusal ends only its own watch. The large request gets a call of its own.
  for (const size_t bytes : {10, 100'000}) {
    EXPECT_FALSE(kv.Watch("k", {.cursor = std::string(bytes, 'x')}).Next().ok());
  }
  decltype(NextEvents(fast, 1)) events;
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(kv.Put("k", std::to_string(i)).ok());
    events.push_back(NextEvents(fast, 1).at(0));
  }
  EXPECT_EQ(NextEvents(slow, events.size()), events);
}

TEST(RealClusterContract, ALoneBlockingCallerWakesNoOtherThread) {
  RealCluster cluster;
  const auto sleeps_of_others = [] {
    rusage all{};
    rusage own{};
    getrusage(RUSAGE_SELF, &all);
    getrusage(RUSAGE_THREAD, &own);
    return all.ru_nvcsw - own.ru_nvcsw;
  };
  ASSERT_TRUE(cluster.kv().Put("k", "v").ok());
  auto fewest = sleeps_of_others() + 100;
  for (int round = 0; round < 20 && fewest >= 20; ++round) {
    const auto before = sleeps_of_others();
    for (int i = 0; i < 100; ++i) ASSERT_TRUE(cluster.kv().Get("k").ok());
    fewest = sleeps_of_others() - before;
  }
  EXPECT_LT(fewest, 20);
}

TEST(RealClusterContract, BlockingCallsFitOnTheSmallestStack) {
  RealCluster cluster;
  const auto put = [](void* kv) -> void* {
    for (int i = 0; i < 60; ++i)
      EXPECT_TRUE(static_cast<KvClient*>(kv)->Put(std::to_string(i), "v").ok());
    return nullptr;
  };
  pthread_attr_t small;
  pthread_attr_init(&small);
  pthread_attr_setstacksize(&small, PTHREAD_STACK_MIN);
  pthread_t thread{};
  ASSERT_EQ(pthread_create(&thread, &small, put, &cluster.kv()), 0);
  pthread_join(thread, nullptr);
  pthread_attr_destroy(&small);
}

// These are more watches than one message can create, and than a connection takes calls.
TEST(RealClusterContract, ThousandsOfWatchesAndLeasesShareOneClient) {
  const char* wanted = std::getenv("FLOTILLA_TEST_HANDLES");
  const size_t count = wanted == nullptr ? 2500 : std::stoul(wanted);
  RealCluster cluster;
  KvClient& kv = cluster.kv();
  std::vector<Watcher> watchers;
  std::vector<Future<StatusOr<Lease>>> grants;
  for (size_t i = 0; i < count; ++i) {
    watchers.push_back(kv.Watch("shared", {.timeout = kLongWait}));
    grants.push_back(kv.GrantLeaseAsync(std::to_string(i), {.timeout = kLongWait}));
  }
  std::vector<Lease> leases;
  leases.reserve(count);
  for (auto& grant : grants) leases.push_back(*grant.get());
  for (Watcher& watcher : watchers) ASSERT_TRUE(NextBatch(watcher).synced);
  ASSERT_TRUE(kv.Put("shared", "v").ok());
  for (Watcher& watcher : watchers) ASSERT_EQ(NextEvents(watcher, 1).size(), 1);
  for (const Lease& lease : leases) ASSERT_FALSE(lease.Lost()) << lease.status();
}

TEST(RealClusterContract, ALockIsFreeOnceItsHandleAndItsClientAreDestroyed) {
  RealCluster cluster;
  {
    auto client = *Client::Connect(Endpoints());
    const auto lock = client->Lock("scoped", {.ttl = seconds(100)});
    ASSERT_TRUE(lock.ok()) << lock.status();
  }
  EXPECT_TRUE(cluster.kv().Lock("scoped", {.wait = seconds(10)}).ok());
}

// The answers fill the session three times over, in the random order of the retries.
TEST(RealClusterContract, ABurstOfLargeReadsInTransactionsIsAnsweredInFull) {
  RealCluster cluster;
  KvClient& kv = cluster.kv();
  ASSERT_TRUE(kv.Put("{t}large", std::string(1 << 20, 'v')).ok());
  std::vector<Future<StatusOr<BatchResult>>> batches(24);
  for (auto& batch : batches) {
    batch = kv.BatchAsync({Mutation::Increment("{t}n"), Mutation::Get("{t}large")},
                          {.timeout = seconds(60)});
  }
  for (auto& batch : batches) EXPECT_TRUE(batch.get().ok());
  EXPECT_EQ(kv.Get("{t}n")->value, "24");
}

// test_connecting.py runs this with a wrong CA in current.crt, and the right one in ca.crt.
TEST(ClientWithTheWrongCa, FailsAtOnceAndRecoversWhenTheFileIsReplaced) {
  ClientOptions options;
  options.timeout = seconds(100);
  auto client = *Client::Connect(Endpoints(), options);
  const auto began = steady_clock::now();
  for (int i = 0; i < 2; ++i) {
    const Status failure = client->Put("k", "v").status();
    EXPECT_EQ(failure.reason(), reason::kHandshakeFailed) << failure;
    EXPECT_EQ(failure.outcome(), Outcome::kNotApplied);
  }
  EXPECT_LT(steady_clock::now() - began, seconds(30));
  std::filesystem::copy_file("ca.crt", "current.crt",
                             std::filesystem::copy_options::overwrite_existing);
  // A connection that has read the old file may still be under way, and fail one more call.
  Status put = client->Put("k", "v").status();
  if (!put.ok()) put = client->Put("k", "v").status();
  EXPECT_TRUE(put.ok()) << put;
}

// Callers that count, each on keys of its own: what was acknowledged and what is there must agree.
class CountingCaller {
 public:
  CountingCaller(Client& client, std::string key) : client_(client), key_(std::move(key)) {}

  void Run(steady_clock::time_point until) {
    while (steady_clock::now() < until) {
      const auto began = steady_clock::now();
      StatusOr<IncrementResult> result = client_.Increment(key_);
      longest = std::max(longest, steady_clock::now() - began);
      if (result.ok()) {
        ++acknowledged;
      } else {
        unknown += result.status().outcome() == Outcome::kUnknown ? 1 : 0;
        last_error = result.status();
      }
    }
  }

  void Check() {
    StatusOr<GetResult> row = client_.Get(key_);
    ASSERT_TRUE(row.ok()) << row.status();
    const int64_t value = std::stoll(row->value);
    EXPECT_GE(value, acknowledged) << "an acknowledged increment is lost";
    EXPECT_LE(value, acknowledged + unknown) << "an increment took effect twice";
  }

  int64_t acknowledged = 0;
  int64_t unknown = 0;
  steady_clock::duration longest{0};
  Status last_error;

 private:
  Client& client_;
  const std::string key_;
};

TEST(ClientUnderKills, LosesNoAcknowledgedWriteAndRepeatsNone) {
  const char* duration = std::getenv("FLOTILLA_TEST_SECONDS");
  const auto until = steady_clock::now() + seconds(duration == nullptr ? 5 : std::atoi(duration));
  ClientOptions options;
  options.timeout = seconds(30);
  auto client = *Client::Connect(Endpoints(), options);
  std::vector<CountingCaller> callers;
  for (int i = 0; i < 16; ++i) callers.emplace_back(*client, "counter/" + std::to_string(i));
  std::vector<std::thread> threads;
  for (CountingCaller& caller : callers) threads.emplace_back([&] { caller.Run(until); });
  for (std::thread& thread : threads) thread.join();
  int64_t total = 0;
  steady_clock::duration longest{0};
  for (CountingCaller& caller : callers) {
    caller.Check();
    EXPECT_GT(caller.acknowledged, 0) << caller.last_error;
    total += caller.acknowledged;
    longest = std::max(longest, caller.longest);
  }
  std::cout << total << " increments, the longest took "
            << std::chrono::duration_cast<milliseconds>(longest).count() << " ms\n";
}

// test_client.py stops or kills the one node that the clients are given, once they say "ready".
TEST(ClientWhoseNodeFails, AWatchResumesWithoutAGapAndALockIsKept) {
  auto reader = *Client::Connect(Endpoints());
  Watcher watcher = reader->Watch("job/count", {.progress_interval = milliseconds(100)});
  auto writer = *Client::Connect(Endpoints(), {.timeout = kLongWait});
  auto lock = writer->Lock("job/lock", {.ttl = seconds(30)});
  ASSERT_TRUE(lock.ok()) << lock.status();
  // By the third report, the reader has had time to discover the other nodes.
  for (int reports = 0; reports < 3; ++reports) ASSERT_TRUE(NextBatch(watcher).synced);
  auto waiter = writer->LockAsync("job/lock");
  std::atomic<bool> has_failed{false};
  std::thread told([&] {
    std::cin.get();
    has_failed = true;
  });
  std::cout << "ready" << std::endl;
  std::vector<std::string> expected;
  for (int after_failure = 0; after_failure < 20 && !HasFailure(); after_failure += has_failed) {
    const auto sum = writer->Increment("job/count");
    EXPECT_TRUE(sum.ok()) << sum.status();
    if (sum.ok()) expected.push_back("put job/count=" + std::to_string(sum->value));
  }
  told.join();
  EXPECT_EQ(NextEvents(watcher, expected.size()), expected);
  EXPECT_FALSE(lock->Lost() || waiter.ready());
  EXPECT_TRUE(lock->Unlock().ok());
  EXPECT_GT(waiter.get()->token(), lock->token());
}

}  // namespace
}  // namespace flotilla::client
