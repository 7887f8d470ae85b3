// Who is outvoted, and when nobody is.
#include "node/scrub/scrub_pass.h"

#include <string>
#include <vector>

#include "node/peer/envelope.h"
#include "node/scrub/scrub_schedule.h"
#include "tests/support/golden_file.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

raft::Member MemberOn(uint64_t node) { return {NodeId(node), ReplicaId(node)}; }

raft::Configuration Voters(uint64_t count) {
  raft::Configuration configuration;
  for (uint64_t node = 1; node <= count; ++node) configuration.voters.push_back(MemberOn(node));
  return configuration;
}

// A letter for each node: its hash, '-' for silence, or '!' for rows that it cannot read.
PageDigests Answers(std::string_view letters, const std::string& next = "") {
  PageDigests digests;
  for (size_t i = 0; i < letters.size(); ++i) {
    if (letters[i] == '!') digests[MemberOn(i + 1)] = {};
    if (letters[i] >= 'a') digests[MemberOn(i + 1)] = {std::string(1, letters[i]), next};
  }
  return digests;
}

ScrubPass PassOver(const raft::Configuration& group, const std::vector<std::string>& pages) {
  ScrubPass pass(group);
  for (size_t i = 1; i <= pages.size(); ++i) {
    EXPECT_FALSE(pass.has_ended());
    pass.Judge(group, Answers(pages[i - 1], i == pages.size() ? "" : std::to_string(i)));
  }
  EXPECT_TRUE(pass.has_ended());
  return pass;
}

std::set<raft::Member> OutvotedAfter(const std::vector<std::string>& pages) {
  const raft::Configuration group = Voters(pages[0].size());
  return PassOver(group, pages).Outvoted(group);
}

TEST(ScrubPass, AMinorityIsOutvoted) {
  EXPECT_THAT(OutvotedAfter({"aaa", "aaa"}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aba", "aaa"}), ElementsAre(MemberOn(2)));
  EXPECT_THAT(OutvotedAfter({"aaa", "!aa"}), ElementsAre(MemberOn(1)));
  EXPECT_THAT(OutvotedAfter({"baaaa", "aaaac"}), ElementsAre(MemberOn(1), MemberOn(5)));
}

TEST(ScrubPass, NobodyIsOutvotedUnlessOneMajorityAgreesOnEveryPage) {
  EXPECT_THAT(OutvotedAfter({"abc"}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"ab"}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"ab-"}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"a!!"}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aab", "baa"}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aab", "a-a"}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aab", "abc"}), IsEmpty());
}

TEST(ScrubPass, LearnersAreComparedAndHaveNoVote) {
  raft::Configuration group = Voters(3);
  group.learners = {MemberOn(4), MemberOn(5)};
  EXPECT_THAT(PassOver(group, {"aabbb"}).Outvoted(group),
              ElementsAre(MemberOn(3), MemberOn(4), MemberOn(5)));
}

TEST(ScrubPass, SilenceIsNeitherADifferenceNorAgreement) {
  const raft::Configuration group = Voters(3);
  EXPECT_TRUE(PassOver(group, {"aaa", "bbb"}).AllAgree(group));
  const ScrubPass pass = PassOver(group, {"aa-", "bbb"});
  EXPECT_EQ(pass.divergent_pages(), 0u);
  EXPECT_FALSE(pass.AllAgree(group));
}

TEST(ScrubPass, APassThatWasTakenOverVouchesForNobody) {
  const raft::Configuration group = Voters(3);
  ScrubPass pass("middle");
  EXPECT_TRUE(pass.Judge(group, Answers("aab")).has_value());
  EXPECT_THAT(pass.Outvoted(group), IsEmpty());
}

TEST(ScrubPass, TheRangeReachesTheLatestEndAndThePassGoesOnAtTheEarliest) {
  ScrubPass pass("c");
  PageDigests digests = Answers("aab", "m");
  digests[MemberOn(3)].next = "p";
  const Divergence found = pass.Judge(Voters(3), digests).value();
  EXPECT_TRUE(found.has_majority);
  EXPECT_THAT(found.nodes, ElementsAre(NodeId(3)));
  EXPECT_EQ(found.from + "-" + found.to, "c-p");
  EXPECT_EQ(pass.from(), "m");

  digests = Answers("aab");
  digests[MemberOn(3)].next = "x";
  EXPECT_EQ(pass.Judge(Voters(3), digests).value().to, "");
  EXPECT_EQ(pass.from(), "x");
}

struct SetClock : Clock {
  MonoTime Now() const override { return MonoTime(passed); }
  WallTime WallNow() const override { return WallTime(hours(500'000) + passed); }
  Duration passed{};
};

TEST(ScrubSchedule, RestartsDoNotPutAPassOff) {
  SetClock clock;
  int passes = 0;
  for (int life = 0; life < 40; ++life) {
    ScrubSchedule schedule(ShardId(1), hours(24), clock);
    for (int hour = 0; hour < 6; ++hour) {
      clock.passed += hours(1);
      if (!schedule.IsDue()) continue;
      schedule.OnBegun();
      ++passes;
    }
  }
  EXPECT_EQ(passes, 10);
}

TEST(ScrubSchedule, ShardsAreDueAtDifferentTimes) {
  std::set<Duration> times;
  for (uint64_t shard = 1; shard <= 16; ++shard) {
    SetClock clock;
    const ScrubSchedule schedule(ShardId(shard), hours(24), clock);
    while (!schedule.IsDue()) clock.passed += minutes(30);
    times.insert(clock.passed);
  }
  EXPECT_EQ(times.size(), 16u);
}

TEST(ScrubSchedule, RepetitionsComeLaterEachTime) {
  SetClock clock;
  ScrubSchedule schedule(ShardId(1), hours(24), clock);
  for (const int pause : {1, 2, 4, 8}) {
    schedule.Repeat();
    clock.passed += seconds(pause - 1);
    EXPECT_FALSE(schedule.IsDue());
    clock.passed += seconds(1);
    EXPECT_TRUE(schedule.IsDue());
    schedule.OnBegun();
  }
}

TEST(GoldenFormats, MessagesOfAComparison) {
  const raft::Member member{NodeId(2), ReplicaId(3)};
  const DigestReport report{ShardId(7), member, LogIndex(300), {"hash", "next"}};
  const ScrubVerdict verdict{ShardId(7), member, Term(5), ScrubVerdict::Kind::kOutvoted};
  std::string golden = tests::ReadGoldenFile("scrub/messages.hex");
  EnvelopeWriter writer;
  writer.Add(report, MonoTime());
  writer.Add(verdict, MonoTime());
  EXPECT_EQ(tests::ToHex(writer.Take()), tests::ToHex(golden));

  std::vector<PeerItem> items;
  const auto keep = [&](PeerItem item) { items.push_back(std::move(item)); };
  ASSERT_TRUE(ReadEnvelope(golden, MonoTime(), keep).ok());
  ASSERT_EQ(items.size(), 2u);
  EXPECT_EQ(std::get<DigestReport>(items[0]), report);
  EXPECT_EQ(std::get<ScrubVerdict>(items[1]), verdict);
  golden.back() = static_cast<char>(ScrubVerdict::Kind::kUndecidable) + 1;
  EXPECT_TRUE(absl::IsDataLoss(ReadEnvelope(golden, MonoTime(), keep)));
}

}  // namespace
}  // namespace flotilla::node
