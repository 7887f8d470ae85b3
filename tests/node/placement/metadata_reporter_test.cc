// Where a node reports to, and whom it believes about leaders that the metadata shard does not know
// yet.
#include "node/placement/metadata_reporter.h"

#include <utility>
#include <vector>

#include "base/logger.h"
#include "tests/node/fake_transport.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::IsEmpty;

constexpr ShardId kShard{7};

class MetadataReporterTest : public testing::Test {
 protected:
  // Ticks for so long; whom it reported to.
  std::vector<NodeId> Run(Duration time, NodeId leader = NodeId()) {
    asked_.clear();
    const std::vector<NodeId> others{NodeId(2), NodeId(3), NodeId(4), NodeId(5)};
    for (const MonoTime end = clock_.Now() + time; clock_.Now() < end; clock_.Advance(kTick)) {
      reporter_.Tick(leader, others, [] { return MetadataReport(); });
    }
    return std::exchange(asked_, {});
  }
  // From the metadata leader: who leads the shard.
  void HearNews(NodeId metadata, NodeId leader, Term term) {
    sharding::ShardClaim claim;
    claim.descriptor = {.shard = kShard, .slot_range = {}, .version = 1};
    claim.leader = {.term = term, .node = leader};
    ASSERT_TRUE(truth_.Merge({&claim, 1}).ok());
    reporter_.OnUpdate(
        {.leader = metadata, .news = MetadataUpdate::News{.shards = truth_.Since(0), .nodes = {}}});
  }
  NodeId Leader() { return reporter_.LeaderOf(*reporter_.map().FindShard(kShard)); }

  static constexpr Duration kTick = milliseconds(50);
  FakeClock clock_;
  sharding::ShardMap truth_;
  NullLogger logger_;
  std::vector<NodeId> asked_;
  MetadataReporter reporter_{NodeId(1), clock_, logger_,
                             [this](NodeId to, const MetadataReport&) { asked_.push_back(to); }};
};

TEST_F(MetadataReporterTest, AsksOthersAtOnceWhenTheLeaderIsLost) {
  HearNews(NodeId(2), NodeId(2), Term(1));
  EXPECT_THAT(Run(milliseconds(100)), ElementsAre(NodeId(2)));
  reporter_.OnPeerLost(NodeId(3));
  EXPECT_THAT(Run(milliseconds(100)), IsEmpty()) << "that was another one";
  reporter_.OnPeerLost(NodeId(2));
  EXPECT_THAT(Run(milliseconds(200)),
              ElementsAre(NodeId(2), NodeId(3), NodeId(4), NodeId(5), NodeId(2), NodeId(3)));
}

TEST_F(MetadataReporterTest, ALeaderThatOwesAnAnswerIsNotAskedAlone) {
  HearNews(NodeId(2), NodeId(2), Term(1));
  for (const NodeId asked : Run(milliseconds(500))) EXPECT_EQ(asked, NodeId(2));
  EXPECT_GE(Run(milliseconds(300)).size(), 3);
  // Who only names it has not heard of it either.
  reporter_.OnUpdate({.leader = NodeId(2), .news = {}});
  EXPECT_GE(Run(seconds(1)).size(), 3);
  HearNews(NodeId(2), NodeId(2), Term(1));
  EXPECT_EQ(Run(seconds(1)).size(), 1) << "the next report";
}

TEST_F(MetadataReporterTest, AMembersWordCountsUntilTheMapHasALaterLeader) {
  HearNews(NodeId(2), NodeId(2), Term(3));
  EXPECT_EQ(Leader(), NodeId(2));
  reporter_.OnLeaderNamed(kShard, NodeId(4));
  EXPECT_EQ(Leader(), NodeId(4));
  reporter_.OnLeaderNamed(kShard, NodeId());
  EXPECT_EQ(Leader(), NodeId(4)) << "who knows nobody says nothing";
  reporter_.OnLeaderNamed(ShardId(99), NodeId(4));
  HearNews(NodeId(3), NodeId(5), Term(4));
  EXPECT_EQ(Leader(), NodeId(5));
}

TEST_F(MetadataReporterTest, DropsACopyOfTheMapThatKeepsDifferingFromTheLeaders) {
  const auto hear_digest = [this] {
    reporter_.OnUpdate({.leader = NodeId(2),
                        .news = MetadataUpdate::News{.shards = truth_.Since(truth_.version()),
                                                     .map_digest = MapDigest(truth_)}});
  };
  HearNews(NodeId(2), NodeId(2), Term(3));
  hear_digest();
  Run(seconds(10));
  hear_digest();
  ASSERT_EQ(reporter_.map(), truth_);

  // Another history reaches the same version.
  truth_ = {};
  HearNews(NodeId(2), NodeId(3), Term(2));
  hear_digest();
  EXPECT_EQ(Leader(), NodeId(2)) << "one reply may be late";
  Run(seconds(3));
  hear_digest();
  HearNews(NodeId(2), NodeId(3), Term(2));
  EXPECT_EQ(Leader(), NodeId(3));
}

}  // namespace
}  // namespace flotilla::node
