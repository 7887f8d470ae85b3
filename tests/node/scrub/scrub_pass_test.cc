// Who is outvoted, and when nobody is.
#include "node/scrub/scrub_pass.h"

#include <initializer_list>
#include <map>
#include <set>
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

// The ancestors of some replicas. The others are independent.
using Copies = std::map<uint64_t, Ancestors>;

Ancestors CopyOf(std::initializer_list<uint64_t> replicas) {
  std::set<ReplicaId> ancestors;
  for (const uint64_t replica : replicas) ancestors.insert(ReplicaId(replica));
  return ancestors;
}

ScrubPass PassOver(const raft::Configuration& group, const std::vector<std::string>& pages,
                   const Copies& copies = {}, bool repairs_in_place = false) {
  ScrubPass pass(group, repairs_in_place);
  for (const raft::Member& member : group.AllMembers()) {
    const auto copy = copies.find(member.replica.value());
    pass.NoteAncestors(member.replica, copy == copies.end() ? CopyOf({}) : copy->second);
  }
  for (size_t i = 1; i <= pages.size(); ++i) {
    EXPECT_FALSE(pass.has_ended());
    pass.Judge(group, Answers(pages[i - 1], i == pages.size() ? "" : std::to_string(i)));
  }
  EXPECT_TRUE(pass.has_ended());
  return pass;
}

std::set<raft::Member> OutvotedAfter(const std::vector<std::string>& pages,
                                     const Copies& copies = {}) {
  const raft::Configuration group = Voters(pages[0].size());
  return PassOver(group, pages, copies).Outvoted(group);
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

TEST(ScrubPass, AReplicaThatCannotReadAPageAbstainsOnlyOnThatPage) {
  const raft::Configuration group = Voters(3);
  const auto pass_over = [&](const std::vector<std::string>& pages) {
    return PassOver(group, pages, {}, /*repairs_in_place=*/true);
  };
  for (const ScrubPass& pass : {pass_over({"a!a", "aa!"}), pass_over({"a!!"})}) {
    EXPECT_THAT(pass.Repairable(group), ElementsAre(MemberOn(2), MemberOn(3)));
    EXPECT_THAT(pass.Outvoted(group), IsEmpty());
    EXPECT_FALSE(pass.AllAgree(group));
  }
  EXPECT_THAT(pass_over({"aba", "aa!"}).Outvoted(group), ElementsAre(MemberOn(2)));
  // No replica could supply a copy, or the copy could have the wrong rows.
  EXPECT_THAT(pass_over({"!aa", "a!a", "aa!"}).Repairable(group), IsEmpty());
  EXPECT_THAT(pass_over({"!!-"}).Repairable(group), IsEmpty());
  EXPECT_THAT(pass_over({"ab!"}).Repairable(group), IsEmpty());
}

TEST(ScrubPass, CopiesAreOneWitness) {
  EXPECT_THAT(OutvotedAfter({"aab"}, {{2, CopyOf({1})}}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aab"}, {{1, CopyOf({2})}}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aab"}, {{1, CopyOf({7})}, {2, CopyOf({7, 8})}}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aab"}, {{1, CopyOf({3})}, {2, CopyOf({3})}}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aaabb"}, {{2, CopyOf({1})}}), IsEmpty());
}

TEST(ScrubPass, CopiesOfDifferentReplicasAreSeveralWitnesses) {
  EXPECT_THAT(OutvotedAfter({"aab"}, {{2, CopyOf({3})}}), ElementsAre(MemberOn(3)));
  EXPECT_THAT(OutvotedAfter({"aab"}, {{1, CopyOf({7})}, {2, CopyOf({8})}}),
              ElementsAre(MemberOn(3)));
  EXPECT_THAT(OutvotedAfter({"aaaab"}, {{2, CopyOf({1})}, {3, CopyOf({1})}}),
              ElementsAre(MemberOn(5)));
}

TEST(ScrubPass, AReplicaOfUnknownCopyHistoryIsNoWitness) {
  EXPECT_THAT(OutvotedAfter({"aab"}, {{1, std::nullopt}}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aab"}, {{3, std::nullopt}}), ElementsAre(MemberOn(3)));
}

TEST(ScrubPass, ACopyMadeDuringThePassCounts) {
  const raft::Configuration group = Voters(3);
  for (const Ancestors& later : {CopyOf({1}), Ancestors()}) {
    ScrubPass pass = PassOver(group, {"aab"});
    pass.NoteAncestors(ReplicaId(2), later);
    pass.NoteAncestors(ReplicaId(2), CopyOf({}));
    EXPECT_THAT(pass.Outvoted(group), IsEmpty());
    EXPECT_THAT(pass.Dissenters(group), ElementsAre(MemberOn(3)));
  }
}

TEST(ScrubPass, CopiesMayReplaceAReplicaOnlyForRowsThatItCannotRead) {
  EXPECT_THAT(OutvotedAfter({"aa!", "aaa"}, {{2, CopyOf({1})}}), ElementsAre(MemberOn(3)));
  EXPECT_THAT(OutvotedAfter({"aa!", "aab"}, {{2, CopyOf({1})}}), IsEmpty());
  EXPECT_THAT(OutvotedAfter({"aa!", "aa-"}, {{2, CopyOf({1})}}), IsEmpty());
}

TEST(ScrubPass, OneWitnessDoesNotOutvoteALearner) {
  raft::Configuration group = Voters(1);
  group.learners = {MemberOn(2)};
  EXPECT_THAT(PassOver(group, {"ab"}).Outvoted(group), IsEmpty());
}

TEST(ScrubPass, ARemovalDoesNotMakeAPassUnanimous) {
  EXPECT_TRUE(PassOver(Voters(3), {"aaa", "bbb"}).IsUnanimous());
  for (const char* page : {"aab", "aa-"}) {
    const ScrubPass pass = PassOver(Voters(3), {page, "bbb"});
    EXPECT_TRUE(pass.AllAgree(Voters(2)));
    EXPECT_FALSE(pass.IsUnanimous());
  }
}

TEST(CopyHistory, AChainOfCopiesIsBounded) {
  Ancestors ancestors = CopyOf({});
  for (uint64_t source = 1; source <= 64; ++source) {
    ancestors = AncestorsOfCopy(ReplicaId(source), ancestors);
  }
  const CopyHistory longest{.ancestors = ancestors, .copied_at = LogIndex(5)};
  EXPECT_EQ(ancestors.value().size(), 64u);
  EXPECT_EQ(DecodeCopyHistory(EncodeCopyHistory(longest), LogIndex(9)), longest);
  EXPECT_EQ(AncestorsOfCopy(ReplicaId(65), ancestors), std::nullopt);
  EXPECT_EQ(AncestorsOfCopy(ReplicaId(1), std::nullopt), std::nullopt);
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

TEST(GoldenFormats, CopyHistory) {
  const CopyHistory copy_history{.ancestors = CopyOf({2, 5}), .copied_at = LogIndex(300)};
  const std::string golden = tests::ReadGoldenFile("scrub/descent.hex");
  EXPECT_EQ(tests::ToHex(EncodeCopyHistory(copy_history)), tests::ToHex(golden));
  EXPECT_EQ(DecodeCopyHistory(golden, LogIndex(400)), copy_history);

  const CopyHistory unknown{.copied_at = LogIndex(400)};
  EXPECT_EQ(EncodeCopyHistory(unknown), "");
  for (size_t size = 0; size < golden.size(); ++size) {
    EXPECT_EQ(DecodeCopyHistory(golden.substr(0, size), LogIndex(400)), unknown);
  }
}

TEST(GoldenFormats, MessagesWithCopyHistory) {
  const raft::Member member{NodeId(2), ReplicaId(3)};
  const SnapshotOffer offer{9,          {NodeId(1), ReplicaId(1)}, member, Term(5), "m", ShardId(7),
                            CopyOf({1})};
  const DigestReport report{ShardId(7), member, LogIndex(300), {"hash", "next"}, CopyOf({1, 4})};
  const ScrubVerdict verdict{ShardId(7), member, Term(5), ScrubVerdict::Kind::kAgreed,
                             LogIndex(300)};
  const std::string golden = tests::ReadGoldenFile("scrub/messages_with_descent.hex");
  EnvelopeWriter writer;
  writer.Add(offer, MonoTime());
  writer.Add(report, MonoTime());
  writer.Add(verdict, MonoTime());
  EXPECT_EQ(tests::ToHex(writer.Take(3)), tests::ToHex(golden));

  std::vector<PeerItem> items;
  const auto keep = [&](PeerItem item) { items.push_back(std::move(item)); };
  ASSERT_TRUE(ReadEnvelope(golden, MonoTime(), keep).ok());
  ASSERT_EQ(items.size(), 3u);
  EXPECT_EQ(std::get<SnapshotOffer>(items[0]).ancestors, offer.ancestors);
  EXPECT_EQ(std::get<DigestReport>(items[1]), report);
  EXPECT_EQ(std::get<ScrubVerdict>(items[2]), verdict);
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
