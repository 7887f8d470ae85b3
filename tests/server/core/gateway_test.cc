// The parts of the gateway that need no node: the fan-out and the session pool.
#include <memory>
#include <utility>
#include <vector>

#include "node/api/errors.h"
#include "server/core/gateway/session_pool.h"
#include "server/core/gateway/slot_fan_out.h"
#include "sharding/slot_cover.h"
#include <gtest/gtest.h>

namespace flotilla::server {
namespace {

using sharding::SlotRange;

constexpr SlotRange kLowSlots = {{0}, {99}};
constexpr SlotRange kMiddleSlots = {{100}, {199}};
constexpr SlotRange kHighSlots = {{200}, {sharding::kSlotCount - 1}};

class CoveringFanOut final : public SlotFanOut {
 public:
  using SlotFanOut::OnAnswered;
  void Begin() {
    cover_ = {};
    Run();
  }
  void AnswerFor(const SlotRange& owned) {
    cover_.Add(owned);
    LearnShard(owned);
    OnAnswered();
  }

  std::vector<SlotRange> asked;
  std::vector<node::Reason> ends;

 private:
  std::vector<SlotRange> MissingSlots() override { return cover_.Missing(); }
  void Send(std::vector<SlotRange> slot_ranges) override { asked = std::move(slot_ranges); }
  void OnDone(const node::Error& error) override { ends.push_back(error.reason); }

  sharding::SlotCover cover_;
};

class FanOutTest : public ::testing::Test {
 protected:
  // Leaves the fan-out at the start of its second run, knowing two shards.
  FanOutTest() {
    fan_out_.Begin();
    fan_out_.AnswerFor(kLowAndMiddle);
    fan_out_.AnswerFor(kHighSlots);
    fan_out_.ends.clear();
    fan_out_.Begin();
  }

  static constexpr SlotRange kLowAndMiddle = {kLowSlots.first, kMiddleSlots.last};
  CoveringFanOut fan_out_;
};

TEST_F(FanOutTest, AsksAgainForTheSlotsThatASplitHasTakenAway) {
  EXPECT_EQ(fan_out_.asked, (std::vector<SlotRange>{kLowAndMiddle, kHighSlots}));
  fan_out_.AnswerFor(kLowSlots);
  fan_out_.AnswerFor(kHighSlots);
  EXPECT_EQ(fan_out_.asked, std::vector<SlotRange>{kMiddleSlots});
  EXPECT_TRUE(fan_out_.ends.empty());
  fan_out_.AnswerFor(kMiddleSlots);
  EXPECT_EQ(fan_out_.ends, std::vector{node::Reason::kNone});
}

TEST_F(FanOutTest, EndsOnceAtTheFirstError) {
  fan_out_.OnAnswered(node::NoLeader());
  fan_out_.OnAnswered(node::DiskFull());
  EXPECT_EQ(fan_out_.ends, std::vector{node::Reason::kNoLeader});
}

class SessionPoolTest : public ::testing::Test {
 protected:
  std::shared_ptr<SessionPool::Session> Acquire(MonoTime now = {}) {
    return pool_.Acquire(ShardId(2), now, [this](SessionPool::Ticket ticket, const node::Error& e) {
      if (!e.ok()) return errors_.push_back(e.reason);
      tickets_.push_back(std::move(ticket));
    });
  }
  void Open(const std::shared_ptr<SessionPool::Session>& session) {
    ASSERT_NE(session, nullptr);
    node::WriteReply reply;
    reply.result.session_token = kv::EncodeSessionToken({ShardId(2), LogIndex(7)});
    SessionPool::OnOpened(session, reply);
  }

  SessionPool pool_;
  std::vector<SessionPool::Ticket> tickets_;
  std::vector<node::Reason> errors_;
};

TEST_F(SessionPoolTest, WritesShareOneSessionAndWaitForRoomInItsWindow) {
  const auto session = Acquire();
  for (int i = 0; i < 2048; ++i) EXPECT_EQ(Acquire(), nullptr);
  EXPECT_TRUE(tickets_.empty());
  Open(session);
  ASSERT_EQ(tickets_.size(), 2048U);
  SessionPool::Release(tickets_[1]);
  EXPECT_EQ(tickets_.size(), 2048U) << "the first write still holds the window";
  SessionPool::Release(tickets_[0]);
  const kv::WriteIdentity last = SessionPool::IdentityOf(tickets_.back());
  EXPECT_EQ(last.sequence, 2049U);
  EXPECT_EQ(last.acknowledged_below, 3U);
}

TEST_F(SessionPoolTest, AFailedOpeningFailsAllWaitingWrites) {
  const auto session = Acquire();
  EXPECT_EQ(Acquire(), nullptr);
  SessionPool::OnOpened(session, {.error = node::DiskFull()});
  EXPECT_EQ(errors_, std::vector(2, node::Reason::kDiskFull));
  EXPECT_NE(Acquire(), nullptr);
}

TEST_F(SessionPoolTest, ALostOrIdleSessionIsReplacedOnce) {
  Open(Acquire());
  pool_.Discard(*tickets_[0].session);
  Open(Acquire());
  pool_.Discard(*tickets_[0].session);
  EXPECT_EQ(Acquire(), nullptr);
  EXPECT_NE(Acquire(MonoTime() + std::chrono::minutes(6)), nullptr);
}

}  // namespace
}  // namespace flotilla::server
