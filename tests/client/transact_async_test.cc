// The threads of TransactAsync, and how they end with their client.
#include <chrono>
#include <latch>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "flotilla/client.h"
#include "tests/client/fake_server.h"
#include <gtest/gtest.h>

namespace flotilla {
namespace {

class TransactAsyncTest : public ::testing::Test {
 protected:
  static constexpr int kThreads = 64;

  // Starts `count` transactions that read a key once `release_` is open, and waits until they
  // occupy all threads.
  std::vector<Future<Status>> OccupyThreads(int count) {
    std::vector<Future<Status>> results(count);
    for (int i = 0; i < count; ++i) {
      results[i] = client_->TransactAsync([this, i](Tx& tx) {
        if (i < kThreads) started_.count_down();
        release_.wait();
        return tx.Get("k").status();
      });
    }
    started_.wait();
    return results;
  }

  std::latch started_{kThreads};
  std::latch release_{1};
  client::FakeServer server_;
  std::unique_ptr<Client> client_ = *Client::Connect(server_.endpoint());
};

TEST_F(TransactAsyncTest, AllContinuationsRunOnOneThread) {
  std::vector<Future<std::thread::id>> threads;
  for (Future<Status>& result : OccupyThreads(kThreads)) {
    threads.push_back(result.then([](const Status&) { return std::this_thread::get_id(); }));
  }
  release_.count_down();
  const std::thread::id last = threads.back().get();
  threads.pop_back();
  for (auto& thread : threads) EXPECT_EQ(thread.get(), last);
}

TEST_F(TransactAsyncTest, TheTimeoutIncludesTheWaitForAThread) {
  const std::vector<Future<Status>> running = OccupyThreads(kThreads);
  constexpr std::chrono::milliseconds kTimeout{1};
  Future<Status> late = client_->TransactAsync([](Tx&) { return Status(); }, {.timeout = kTimeout});
  (void)late.wait_for(kTimeout);
  release_.count_down();
  EXPECT_EQ(late.get().reason(), reason::kClientOverloaded);
}

TEST_F(TransactAsyncTest, DestructionEndsRunningWaitingAndChainedTransactions) {
  server_.HoldAnswers();
  std::vector<Future<Status>> results = OccupyThreads(2 * kThreads);
  results[0] = results[0].then([raw = client_.get()](const Status&) {
    return raw->TransactAsync([](Tx& tx) { return tx.Get("k").status(); });
  });
  release_.count_down();
  client_.reset();
  for (Future<Status>& result : results) {
    ASSERT_TRUE(result.ready());
    EXPECT_EQ(result.get().reason(), reason::kClientClosed);
  }
}

TEST_F(TransactAsyncTest, TheFunctionMayHoldTheLastReferenceToItsClient) {
  Client& raw = *client_;
  Future<Status> result =
      raw.TransactAsync([this, owner = std::shared_ptr<Client>(std::move(client_))](Tx&) {
        release_.wait();
        return Status();
      });
  release_.count_down();
  EXPECT_TRUE(result.get().ok());
}

}  // namespace
}  // namespace flotilla
