// Whole nodes around links that drop large messages.
#include "node/peer/stalled_links.h"

#include <chrono>
#include <cstdint>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kv/metadata/metadata.h"
#include "node/peer/envelope.h"
#include "tests/node/node_rig.h"
#include "tests/support/golden_file.h"

namespace flotilla::node {
namespace {

class StalledLinksTest : public ::testing::Test {
 protected:
  void Start() {
    rig_.StartAll();
    Run(2);
    ASSERT_TRUE(rig_.AwaitLeader());
    first_ = rig_.LeaderOf();
    second_ = first_ % 3 + 1;
    third_ = second_ % 3 + 1;
  }

  void Run(int seconds) {
    rig_.RunUntil([] { return false; }, std::chrono::seconds(seconds));
  }
  void Limit(uint64_t from, uint64_t to) {
    rig_.network().LimitSize(rig_.machine(from).node(), rig_.machine(to).node(), {.bytes = 1'400});
  }
  bool PutsLarge(uint64_t at) { return rig_.Put(at, "k", std::string(2'000, 'v')).error.ok(); }
  // The leader's next append stalls, and all nodes get their time to notice.
  void StallLeader() {
    Limit(first_, second_);
    Limit(first_, third_);
    EXPECT_FALSE(PutsLarge(first_));
    Run(9);
  }
  Term TermAt(uint64_t node) { return rig_.node(node)->Status().replicas.at(0).raft.term; }

  uint32_t version_ = NodeOptions().supported_version;
  NodeRig rig_{1, 3, 3, [this](NodeOptions& options) { options.supported_version = version_; }};
  uint64_t first_ = 0;  // leads at the start
  uint64_t second_ = 0;
  uint64_t third_ = 0;
};

TEST_F(StalledLinksTest, ALeaderWhoseAppendsDoNotArriveIsReplacedUntilTheLinksWorkAgain) {
  Start();
  StallLeader();
  EXPECT_TRUE(PutsLarge(second_));
  EXPECT_TRUE(PutsLarge(third_));
  EXPECT_NE(rig_.LeaderOf(kv::kMetadataShard), first_);
  EXPECT_FALSE(rig_.node(first_)->Ready());
  EXPECT_THAT(rig_.node(second_)->Status().stalled, ::testing::ElementsAre(NodeId(first_)));
  const Term term = TermAt(second_);
  absl::Status transfer;
  rig_.node(rig_.LeaderOf())->TransferLeadership(ShardId(1), NodeId(first_), [&](auto status) {
    transfer = std::move(status);
  });
  EXPECT_THAT(transfer.ToString(), ::testing::HasSubstr("drops large messages"));
  Run(60);
  EXPECT_EQ(TermAt(second_), term);

  rig_.network().LiftSizeLimits();
  Run(3);
  EXPECT_TRUE(PutsLarge(first_));
  EXPECT_TRUE(rig_.node(first_)->Ready());
  for (uint64_t node = 1; node <= 3; ++node) EXPECT_TRUE(rig_.node(node)->Status().stalled.empty());
}

TEST_F(StalledLinksTest, OneBadLinkIsRelayedAroundWithoutAnElection) {
  Start();
  const Term term = TermAt(first_);
  Limit(second_, first_);
  EXPECT_FALSE(PutsLarge(second_));
  Run(9);
  for (uint64_t node = 1; node <= 3; ++node) EXPECT_TRUE(PutsLarge(node));
  EXPECT_THAT(rig_.node(first_)->Status().relayed, ::testing::ElementsAre(NodeId(second_)));
  EXPECT_EQ(TermAt(first_), term);
}

TEST_F(StalledLinksTest, IfAllLinksAreBadTheLeaderStaysAndServesReads) {
  Start();
  ASSERT_TRUE(rig_.Put(first_, "small", "1").error.ok());
  const Term term = TermAt(first_);
  Limit(second_, third_);
  Limit(third_, second_);
  StallLeader();
  Run(60);
  EXPECT_EQ(TermAt(second_), term);
  EXPECT_EQ(rig_.Get(first_, "small"), "1");
}

TEST_F(StalledLinksTest, TheLeaderStaysAndServesReadsIfAnotherReplicaHasFailed) {
  Start();
  ASSERT_TRUE(rig_.Put(first_, "small", "1").error.ok());
  const Term term = TermAt(first_);
  // The third node answers probes, but its replicas say nothing.
  rig_.network().SetFilter(
      [silent = rig_.machine(third_).node()](auto from, auto, auto channel, auto&) {
        return from != silent || channel >= static_cast<uint8_t>(PeerChannel::kBulk);
      });
  StallLeader();
  Run(6);
  EXPECT_EQ(rig_.LeaderOf(), first_);
  EXPECT_EQ(TermAt(first_), term);
  EXPECT_EQ(rig_.Get(first_, "small"), "1");
}

TEST_F(StalledLinksTest, NoCheckIsSentToPeersOfAnOlderRelease) {
  version_ = 4;
  Start();
  StallLeader();
  for (uint64_t node = 1; node <= 3; ++node) EXPECT_TRUE(rig_.node(node)->Status().stalled.empty());
  EXPECT_EQ(rig_.LeaderOf(), first_);
}

TEST(GoldenFormats, ALinkCheck) {
  EnvelopeWriter writer;
  writer.Add(LinkCheck{LinkCheck::Kind::kStalledHere, true, "xy"}, MonoTime());
  EXPECT_EQ(tests::ToHex(writer.Take(5)),
            tests::ToHex(tests::ReadGoldenFile("relays/link_check.hex")));
}

}  // namespace
}  // namespace flotilla::node
