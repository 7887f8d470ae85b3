// What programs do in continuations and callbacks: start the next call, or destroy the client.
#include <chrono>
#include <coroutine>
#include <exception>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "flotilla/client.h"
#include "tests/client/fake_server.h"
#include <gtest/gtest.h>

namespace flotilla {
namespace {

class Callbacks : public ::testing::Test {
 protected:
  // Runs `work` on the client's thread.
  void InCallback(const std::function<void()>& work) {
    subscriptions_.push_back(client_->Watch("k", {}, [work](const auto&) { work(); }));
  }

  void ExpectDestructionWithinASecond() {
    const auto began = std::chrono::steady_clock::now();
    owner_.reset();
    EXPECT_LT(std::chrono::steady_clock::now() - began, std::chrono::seconds(1));
  }

  client::FakeServer server_;
  std::promise<void> reached_;
  std::vector<Subscription> subscriptions_;
  std::unique_ptr<Client> owner_ =
      *Client::Connect(server_.endpoint(), {.max_pending_bytes = 1000});
  Client* const client_ = owner_.get();
};

TEST_F(Callbacks, APollerDoesNotKeepItsClientFromClosing) {
  int polls = 0;
  std::function<Future<void>()> poll = [&] {
    if (++polls == 3) reached_.set_value();
    return client_->GetAsync("k").then([&](const auto&) { return poll(); });
  };
  Future<void> polling = poll();
  reached_.get_future().wait();
  ExpectDestructionWithinASecond();
  EXPECT_THROW(polling.get(), std::future_error);
}

TEST_F(Callbacks, AWatchThatRestartsItselfDoesNotKeepItsClientFromClosing) {
  std::function<void()> watch = [&] {
    subscriptions_.push_back(client_->Watch("k", {}, [&](const auto&) { watch(); }));
  };
  (void)client_->TransactAsync([](Tx&) { return Status(); }).then([&](const Status&) {
    watch();
    reached_.set_value();
  });
  reached_.get_future().wait();
  ExpectDestructionWithinASecond();
}

// The client has room for one call. The second is refused until the first has been answered, for
// which the client's thread must get to work.
TEST_F(Callbacks, AContinuationMayRepeatARefusedCallUntilItIsAccepted) {
  std::function<void()> put = [&] {
    (void)client_->PutAsync("second", "v").then([&](const StatusOr<PutResult>& result) {
      result.ok() ? reached_.set_value() : put();
    });
  };
  InCallback([&] {
    (void)client_->PutAsync("first", "v");
    put();
  });
  reached_.get_future().wait();
  EXPECT_TRUE(client_->Get("second").ok());
}

TEST_F(Callbacks, AContinuationAtAnyDepthMayTakeTheResultOfAReadyFuture) {
  std::function<int(int)> nest = [&](int depth) {
    return depth == 0 ? 0 : 1 + MakeReadyFuture(depth - 1).then(nest).get();
  };
  InCallback([&] {
    EXPECT_EQ(nest(20), 20);
    reached_.set_value();
  });
  reached_.get_future().wait();
}

struct Detached {
  // NOLINTBEGIN(readability-identifier-naming): the language prescribes these names
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
  // NOLINTEND(readability-identifier-naming)
};

Detached PutUntilAccepted(Client* client, std::promise<void>* accepted) {
  const WriteOptions options;
  (void)client->PutAsync("first", "v");
  for (bool is_stored = false; !is_stored;) {
    const StatusOr<PutResult> put = co_await client->PutAsync("second", "v", options);
    is_stored = put.ok();
  }
  accepted->set_value();
}

TEST_F(Callbacks, ACoroutineMayRepeatARefusedCallUntilItIsAccepted) {
  InCallback([&] { PutUntilAccepted(client_, &reached_); });
  reached_.get_future().wait();
  EXPECT_TRUE(client_->Get("second").ok());
}

TEST_F(Callbacks, ACallbackMayDestroyItsClientWhileATransactionWaitsForARead) {
  ASSERT_TRUE(client_->Put("k", "v").ok());
  server_.HoldAnswers();
  Future<Status> transaction = client_->TransactAsync([&](Tx& tx) {
    reached_.set_value();
    return tx.Get("k").status();
  });
  reached_.get_future().wait();
  std::promise<void> subscribed;
  InCallback([&] {
    subscribed.get_future().wait();
    owner_.reset();
  });
  subscribed.set_value();
  EXPECT_EQ(transaction.get().reason(), reason::kClientClosed);
}

TEST_F(Callbacks, TheFunctionOfATransactionMayDestroyItsClient) {
  std::promise<void> started;
  Future<Status> transaction = client_->TransactAsync([&](Tx& tx) {
    started.get_future().wait();
    owner_.reset();
    for (int key = 0; true; ++key) {
      Status read = tx.Get(std::to_string(key)).status();
      if (read.reason() != reason::kKeyNotFound) return read;
    }
  });
  started.set_value();
  EXPECT_EQ(transaction.get().reason(), reason::kClientClosed);
}

TEST_F(Callbacks, ARenewalIsNotRefusedBecauseOtherCallsFillTheClient) {
  server_.HoldAnswers();
  const Future<StatusOr<PutResult>> filling = client_->PutAsync("k", "v");
  ASSERT_EQ(client_->Put("k", "v").status().reason(), reason::kClientOverloaded);
  const auto renewal = client_->leases().RenewAsync("id");
  EXPECT_FALSE(renewal.ready());
}

TEST(Renewal, IsRepeatedOnAnotherConnectionIfItIsSlowBesideOtherCalls) {
  client::FakeServer server;
  const auto client =
      *Client::Connect(server.endpoint(), {.attempt_timeout = std::chrono::hours(1)});
  ASSERT_TRUE(client->Put("k", "v").ok());
  server.HoldAnswers();
  // The first connection gets the put, the renewal, and one read that tests the quiet node.
  const size_t with_one_connection = server.operations() + 3;
  const auto put = client->PutAsync("k", "v");
  const auto renewal = client->leases().RenewAsync("id");
  while (server.operations() <= with_one_connection) {
    ASSERT_FALSE(renewal.wait_for(std::chrono::milliseconds(5)));
  }
}

}  // namespace
}  // namespace flotilla
