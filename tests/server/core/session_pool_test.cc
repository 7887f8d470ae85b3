#include "server/core/gateway/session_pool.h"

#include <cstdint>
#include <deque>
#include <utility>

#include "gtest/gtest.h"
#include "sharding/session_window.h"

namespace flotilla::server {
namespace {

class SessionPoolTest : public testing::Test {
 protected:
  void Acquire() {
    const auto to_open = pool_.Acquire(ShardId(1), MonoTime(),
                                       [this](SessionPool::Ticket ticket, const node::Error&) {
                                         if (ticket.session == nullptr) return Acquire();
                                         tickets_.push_back(std::move(ticket));
                                       });
    if (to_open == nullptr) return;
    const kv::SessionToken token{.shard = ShardId(1), .index = LogIndex(++opened_)};
    SessionPool::OnOpened(to_open, {.result = {.session_token = kv::EncodeSessionToken(token)}});
  }
  // Starts more writes than a window holds, and answers all but the first that get a ticket.
  int WriteBehind(SessionPool::Ticket& stuck) {
    for (int i = 0; i <= kWrites; ++i) Acquire();
    int answered = 0;
    for (; !tickets_.empty(); tickets_.pop_front()) {
      if (stuck.session == nullptr) {
        stuck = tickets_.front();
      } else {
        SessionPool::Release(tickets_.front());
        ++answered;
      }
    }
    return answered;
  }

  static constexpr int kWrites = 2500;
  SessionPool pool_;
  std::deque<SessionPool::Ticket> tickets_;
  uint64_t opened_ = 0;
};

TEST_F(SessionPoolTest, WritesPassOneThatIsStuckAndReuseItsSessionLater) {
  for (int round = 0; round < 5; ++round) {
    SessionPool::Ticket stuck;
    ASSERT_EQ(WriteBehind(stuck), kWrites);
    SessionPool::Release(stuck);
  }
  EXPECT_EQ(opened_, 2U);
}

TEST_F(SessionPoolTest, StuckWritesOpenABoundedNumberOfSessions) {
  for (int round = 0; round < 40; ++round) {
    SessionPool::Ticket stuck;
    WriteBehind(stuck);
  }
  EXPECT_EQ(opened_, sharding::kMaxSpareSessions + 1);
}

}  // namespace
}  // namespace flotilla::server
