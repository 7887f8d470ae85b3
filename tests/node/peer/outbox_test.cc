#include "node/peer/outbox.h"

#include <chrono>
#include <string>
#include <vector>

#include "tests/node/fake_transport.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class OutboxTest : public testing::Test {
 protected:
  static constexpr Duration kHold = std::chrono::milliseconds(8);

  void SendToPeer(raft::Body body, bool may_wait) {
    outbox_.Add({.group = ShardId(1),
                 .from = {NodeId(1), ReplicaId(1)},
                 .to = {NodeId(2), ReplicaId(2)},
                 .term = Term(1),
                 .body = std::move(body),
                 .may_wait = may_wait});
    outbox_.Flush();
  }
  void SendEntry(uint64_t index, bool may_wait, size_t bytes = 1) {
    const raft::Entry entry{LogIndex(index), Term(1), raft::EntryKind::kCommand,
                            MakeBytes(std::string(bytes, 'c'))};
    SendToPeer(raft::AppendRequest{LogIndex(index - 1), Term(1), LogIndex(), 0, {entry}}, may_wait);
  }
  std::vector<uint64_t> SentEntries() {
    std::vector<uint64_t> indexes;
    const auto take = [&](const PeerItem& item) {
      const auto* append = std::get_if<raft::AppendRequest>(&std::get<raft::Message>(item).body);
      if (append != nullptr) indexes.push_back(append->entries.front().index.value());
    };
    for (const FakeTransport::Sent& sent : transport_.sent) {
      EXPECT_TRUE(ReadEnvelope(sent.bytes, clock_.Now(), take).ok());
    }
    return indexes;
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  FakeTransport transport_;
  Outbox outbox_{transport_, clock_, executor_, kHold};
};

TEST_F(OutboxTest, HeldAppendsLeaveTogetherWhenTheFirstHasWaitedLongEnough) {
  SendEntry(2, true);
  world_.RunUntil(kHold / 2);
  SendEntry(3, true);
  SendToPeer(raft::Heartbeat{}, false);
  EXPECT_THAT(SentEntries(), testing::IsEmpty());
  world_.RunUntil(kHold + kHold / 4);
  EXPECT_THAT(SentEntries(), testing::ElementsAre(2, 3));
  EXPECT_EQ(transport_.sent.size(), 2u);
}

TEST_F(OutboxTest, AnUrgentAppendTakesTheHeldOnesAlongInOrder) {
  SendEntry(2, true);
  SendEntry(3, false);
  SendEntry(4, true);
  EXPECT_THAT(SentEntries(), testing::ElementsAre(2, 3));
}

TEST_F(OutboxTest, AFollowersReadDoesNotWaitForHeldEntries) {
  SendEntry(2, true);
  SendToPeer(raft::ReadIndexResponse{}, false);
  EXPECT_THAT(SentEntries(), testing::ElementsAre(2));
}

TEST_F(OutboxTest, LargeAppendsAreNotHeld) {
  SendEntry(2, true, 256 << 10);
  EXPECT_THAT(SentEntries(), testing::ElementsAre(2));
}

TEST_F(OutboxTest, AFullEnvelopeLeavesBehindTheUrgentOne) {
  outbox_.Add(NodeId(2), ClockQuestion{});
  SendEntry(2, false, 4 << 20);
  ASSERT_EQ(transport_.sent.size(), 2u);
  EXPECT_EQ(transport_.sent.front().channel, PeerChannel::kUrgent);
}

}  // namespace
}  // namespace flotilla::node
