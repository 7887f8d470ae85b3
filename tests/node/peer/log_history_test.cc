#include "node/peer/log_history.h"

#include <string>
#include <utility>
#include <vector>

#include "node/peer/copy_history.h"
#include "node/peer/envelope.h"
#include "tests/support/golden_file.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

// Each entry has a term and a payload. An empty payload stands for a no-op.
using TermsAndPayloads = std::vector<std::pair<uint64_t, std::string>>;

std::vector<raft::Entry> LogFrom(uint64_t first, const TermsAndPayloads& listed) {
  std::vector<raft::Entry> entries;
  for (const auto& [term, payload] : listed) {
    entries.push_back({LogIndex(first++), Term(term),
                       payload.empty() ? raft::EntryKind::kNoop : raft::EntryKind::kCommand,
                       payload.empty() ? nullptr : MakeBytes(payload)});
  }
  return entries;
}

LogHistory HistoryFrom(uint64_t first, const TermsAndPayloads& listed) {
  LogHistory history;
  history.Append(LogFrom(first, listed));
  return history;
}

TEST(LogHistory, LogsDifferFromTheFirstEntryOfAnotherTermOn) {
  const LogHistory stayed = HistoryFrom(1, {{1, ""}, {1, "a"}, {1, "b"}, {1, "c"}});
  const LogHistory forked = HistoryFrom(1, {{1, ""}, {1, "a"}, {2, ""}, {2, "x"}});
  EXPECT_EQ(stayed.Compare(forked, LogIndex(2)), Agreement::kSame);
  EXPECT_EQ(stayed.Compare(forked, LogIndex(3)), Agreement::kDifferent);
  EXPECT_EQ(forked.Compare(stayed, LogIndex(3)), Agreement::kDifferent);
}

TEST(LogHistory, TwoLeadersOfOneTermDifferFromTheirFirstCommandsOn) {
  const LogHistory first = HistoryFrom(1, {{2, ""}, {2, "a"}, {2, "b"}});
  const LogHistory second = HistoryFrom(1, {{2, ""}, {2, "x"}, {2, "b"}});
  EXPECT_EQ(first.Compare(second, LogIndex(1)), Agreement::kSame);
  EXPECT_EQ(first.Compare(second, LogIndex(3)), Agreement::kDifferent);
}

TEST(LogHistory, ATermThatBeginsDifferentlyHasHadTwoLeaders) {
  const LogHistory own = HistoryFrom(1, {{1, ""}, {2, ""}, {2, "a"}});
  EXPECT_TRUE(own.ShowsRivalLeaders(HistoryFrom(1, {{1, ""}, {2, ""}, {2, "x"}})));
  EXPECT_TRUE(own.ShowsRivalLeaders(HistoryFrom(1, {{1, ""}, {1, "b"}, {2, ""}})));
  EXPECT_FALSE(own.ShowsRivalLeaders(HistoryFrom(1, {{1, ""}, {2, ""}, {3, ""}})));
  EXPECT_FALSE(own.ShowsRivalLeaders(HistoryFrom(3, {{2, "a"}, {2, "b"}})));
}

TEST(LogHistory, OfTwoLogsThatDifferExactlyOnePrecedesTheOther) {
  const LogHistory stayed = HistoryFrom(1, {{1, ""}, {1, "a"}, {1, "b"}, {5, ""}});
  const LogHistory forked = HistoryFrom(1, {{1, ""}, {1, "a"}, {2, ""}, {2, "x"}});
  const LogHistory rival = HistoryFrom(1, {{1, ""}, {1, "a"}, {2, ""}, {2, "y"}});
  EXPECT_TRUE(stayed.Precedes(forked));
  EXPECT_FALSE(forked.Precedes(stayed));
  EXPECT_NE(forked.Precedes(rival), rival.Precedes(forked));
}

TEST(LogHistory, AHistoryThatBeganLaterInTheTermAgrees) {
  const LogHistory early = HistoryFrom(1, {{1, "a"}, {1, "b"}, {1, "c"}, {1, "d"}});
  const LogHistory late = HistoryFrom(3, {{1, "c"}, {1, "d"}});
  EXPECT_EQ(early.Compare(late, LogIndex(2)), Agreement::kUnknown);
  EXPECT_EQ(early.Compare(late, LogIndex(4)), Agreement::kSame);
}

TEST(LogHistory, OverwrittenEntriesLeaveNoTrace) {
  LogHistory history = HistoryFrom(1, {{1, ""}, {1, "a"}, {2, ""}, {2, "b"}});
  EXPECT_TRUE(history.Append(LogFrom(2, {{3, ""}})));
  EXPECT_EQ(history, HistoryFrom(1, {{1, ""}, {3, ""}}));
}

TEST(LogHistory, OnlyTheFirstTwoEntriesOfATermChangeIt) {
  LogHistory history = HistoryFrom(1, {{1, ""}});
  EXPECT_TRUE(history.Append(LogFrom(2, {{1, "a"}})));
  EXPECT_FALSE(history.Append(LogFrom(3, {{1, "b"}})));
}

TEST(LogHistory, ItFollowsALogThatLostTheEntriesOfItsLastChange) {
  const TermsAndPayloads durable = {{1, ""}, {1, "a"}, {1, "b"}, {2, ""}};
  LogHistory history = HistoryFrom(1, durable);
  history.Append(LogFrom(3, {{3, ""}, {3, "x"}, {4, ""}}));
  history.Reconcile(LogFrom(1, durable), LogIndex(4));
  EXPECT_EQ(history, HistoryFrom(1, durable));
}

TEST(LogHistory, ItForgetsTheOldestTerms) {
  TermsAndPayloads many;
  for (uint64_t term = 1; term <= LogHistory::kTermsMax + 1; ++term) many.emplace_back(term, "");
  const LogHistory history = HistoryFrom(1, many);
  EXPECT_EQ(history.Compare(history, LogIndex(1)), Agreement::kUnknown);
  EXPECT_EQ(history.Compare(history, LogIndex(2)), Agreement::kSame);
}

LogHistory GoldenHistory() { return HistoryFrom(5, {{2, ""}, {2, "123456789"}, {3, ""}}); }

TEST(GoldenFormats, ItemsWithHistories) {
  const ShardId shard(7);
  const raft::Member from{NodeId(1), ReplicaId(1)};
  const raft::Member to{NodeId(2), ReplicaId(2)};
  const CommittedLog log{GoldenHistory(), LogIndex(6)};
  EnvelopeWriter writer;
  writer.Add(HistoryReport{shard, from, to, Term(3), log, LogIndex(7), true}, MonoTime());
  writer.Add(SnapshotOffer{9, from, to, Term(3), "m", shard, {}, log.history}, MonoTime());
  writer.Add(MembershipAnswer{shard, to, Incarnation(), {}, log}, MonoTime());
  const std::string golden = tests::ReadGoldenFile("kept/histories.hex");
  EXPECT_EQ(tests::ToHex(writer.Take(5)), tests::ToHex(golden));
  const auto write_again = [&](const PeerItem& item) { writer.Add(item, MonoTime()); };
  ASSERT_EQ(ReadEnvelope(golden, MonoTime(), write_again), absl::OkStatus());
  EXPECT_EQ(tests::ToHex(writer.Take(5)), tests::ToHex(golden));
}

TEST(GoldenFormats, ACopyHistoryWithTheHistoryOfItsLog) {
  const CopyHistory history{
      .ancestors = std::set{ReplicaId(1)}, .copied_at = LogIndex(4), .log = GoldenHistory()};
  const std::string golden = tests::ReadGoldenFile("kept/descent.hex");
  EXPECT_EQ(tests::ToHex(EncodeCopyHistory(history)), tests::ToHex(golden));
  EXPECT_EQ(DecodeCopyHistory(golden, LogIndex(9)), history);
}

TEST(GoldenFormats, ACopyHistoryWithTheOriginsOfItsShard) {
  const CopyHistory history{.copied_at = LogIndex(4),
                            .log = GoldenHistory(),
                            .origins = {{.parent = ShardId(1), .split = LogIndex(3)}}};
  const std::string golden = tests::ReadGoldenFile("kept/descent_of_child.hex");
  EXPECT_EQ(tests::ToHex(EncodeCopyHistory(history)), tests::ToHex(golden));
  EXPECT_EQ(DecodeCopyHistory(golden, LogIndex(9)), history);
}

TEST(Envelope, AProbeStaysBehindItsHistoryReport) {
  EnvelopeWriter writer;
  writer.Add(HistoryReport(), MonoTime());
  writer.Add(raft::Message{.body = raft::Heartbeat(), .is_probe = true}, MonoTime());
  std::vector<PeerItem> items;
  const auto keep = [&](PeerItem item) { items.push_back(std::move(item)); };
  ASSERT_EQ(ReadEnvelope(writer.Take(5), MonoTime(), keep), absl::OkStatus());
  ASSERT_EQ(items.size(), 2u);
  EXPECT_TRUE(std::holds_alternative<HistoryReport>(items.front()));
}

}  // namespace
}  // namespace flotilla::node
