#include "node/requests/forwarder.h"

#include <vector>

#include "tests/node/fake_transport.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class ForwarderTest : public testing::Test {
 protected:
  void Write(uint64_t to, Duration timeout = std::chrono::seconds(1)) {
    PendingWrite write;
    write.request.context.deadline = clock_.Now() + timeout;
    write.request.command = MakeBytes("c");
    write.done = [this](WriteReply reply) { replies_.push_back(std::move(reply)); };
    forwarder_.Write(NodeId(to), std::move(write));
  }
  // Of the requests that have left: how long the other node has for its answer.
  std::vector<Duration> TimesLeft() {
    std::vector<Duration> times;
    for (const FakeTransport::Sent& sent : transport_.sent) {
      EXPECT_TRUE(ReadEnvelope(sent.bytes, clock_.Now(), [&](const PeerItem& item) {
                    const auto& write = std::get<ForwardedWrite>(item);
                    times.push_back(write.request.context.deadline - clock_.Now());
                  }).ok());
    }
    return times;
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  FakeTransport transport_;
  Outbox outbox_{transport_, clock_, executor_, Duration::zero()};
  Forwarder forwarder_{outbox_, clock_, executor_, 100};
  std::vector<WriteReply> replies_;
};

TEST_F(ForwarderTest, AnAnswerReachesItsCallerOnce) {
  Write(2);
  forwarder_.OnAnswer(WriteAnswer{.id = 100, .reply = {.error = {}, .result = {.version = 5}}});
  forwarder_.OnAnswer(WriteAnswer{.id = 100, .reply = {.error = {}, .result = {.version = 6}}});
  ASSERT_EQ(replies_.size(), 1u);
  EXPECT_EQ(replies_[0].result.version, 5u);
  EXPECT_EQ(forwarder_.size(), 0u);
}

TEST_F(ForwarderTest, AWriteWhosePeerIsLostIsUnknown) {
  Write(2);
  Write(3);
  forwarder_.OnPeerLost(NodeId(2));
  ASSERT_EQ(replies_.size(), 1u);
  EXPECT_EQ(replies_[0].error.outcome, Outcome::kUnknown);
  EXPECT_EQ(forwarder_.size(), 1u);
}

TEST_F(ForwarderTest, AWriteThatIsNotAnsweredInTimeIsUnknown) {
  Write(2, std::chrono::seconds(2));
  Write(2, std::chrono::seconds(1));
  world_.RunFor(std::chrono::milliseconds(999));
  EXPECT_TRUE(replies_.empty());
  world_.RunFor(std::chrono::milliseconds(1));
  ASSERT_EQ(replies_.size(), 1u);
  EXPECT_EQ(replies_[0].error.reason, Reason::kDeadlineExceeded);
  EXPECT_EQ(replies_[0].error.outcome, Outcome::kUnknown);
}

TEST_F(ForwarderTest, TheOtherNodeAnswersBeforeTheDeadline) {
  Write(2);
  outbox_.Flush();
  ASSERT_EQ(TimesLeft().size(), 1u);
  EXPECT_EQ(TimesLeft()[0], std::chrono::milliseconds(980));
}

TEST_F(ForwarderTest, AWriteThatNeverLeftDidNotHappen) {
  Write(2);
  outbox_.Flush();
  transport_.drops = true;
  Write(2);
  outbox_.Flush();
  forwarder_.OnUnsent(outbox_.TakeUnsent());
  ASSERT_EQ(replies_.size(), 1u);
  EXPECT_EQ(replies_[0].error.outcome, Outcome::kNotApplied);
  EXPECT_EQ(forwarder_.size(), 1u);
  EXPECT_TRUE(outbox_.TakeUnsent().empty());
}

TEST_F(ForwarderTest, RequestsOfOneTurnLeaveInOneMessage) {
  Write(2);
  Write(2);
  Write(3);
  outbox_.Flush();
  EXPECT_EQ(transport_.sent.size(), 2u);
}

}  // namespace
}  // namespace flotilla::node
