// One user's leases, sessions, transactions and watches leave room for those of the others.
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/fair_share.h"
#include "base/field_codec.h"
#include "base/random.h"
#include "gtest/gtest.h"
#include "kv/apply/txn_steps.h"
#include "kv/cluster_version.h"
#include "kv/redis/rewritten_bytes.h"
#include "kv/rows/kept_ranges.h"
#include "kv/rows/leases.h"
#include "tests/kv/shard_fixture.h"
#include "tests/support/golden_file.h"
#include "tests/support/slot_halves.h"

namespace flotilla::kv {
namespace {

class FairShares : public testing::Test {
 protected:
  FairShares() { Reset(NewShardState()); }

  void Reset(const AppliedState& state) {
    shard_ = TestShard(state);
    shard_.UseVersion4();
  }
  void ResetToSlots(uint16_t count) {
    AppliedState state = NewShardState();
    state.descriptor.slot_range.last.value = count - 1;
    Reset(state);
  }
  CommandResult As(const std::string& user, Operation operation) {
    return shard_.Apply({{.operation = std::move(operation), .user = user}}).front();
  }
  LeaseId Grant(const std::string& user, const std::string& key = "{t}") {
    return {sharding::SlotOf(key), As(user, GrantLease{key, 1000}).version};
  }
  // Starts a shard in which ada's leases take this much.
  void ResetToLeasesOfAda(const Usage& usage) {
    AppliedState state = NewShardState();
    state.expiry.leases = usage.count;
    Reset(state);
    std::string row("U\1\0", 3);
    FieldWriter{row}(usage.count, usage.bytes);
    shard_.state().rows()[LeaseUsageRowKey("ada")] =
        shard_.state().rows()[LeaseUsageRowKey(std::nullopt)] = row;
  }
  void Pass(uint64_t ms) {
    const Elapsed elapsed{.measured_ms = ms, .majority = MajorityTime(), .cluster_version = 4};
    ASSERT_TRUE(shard_.TryApply({shard_.MakeEntry({}, elapsed)}).ok());
  }
  void Trim(uint64_t keep_bytes = 16 << 10) {
    while (!shard_.Do(TrimHistory{1000, keep_bytes, 100}).conditions_held) {
    }
  }
  void Flood(const std::string& key) {
    shard_.Apply(std::vector<Command>(200, {.operation = Put{key, std::string(100, 'v')}}));
    Trim();
  }
  // Returns the versions of the changes, read in small pages, or nullopt if they are gone.
  std::optional<std::vector<uint64_t>> Since(const RangeRowId& range, uint64_t after) const {
    std::vector<uint64_t> versions;
    for (ChangePage page{.through = after, .has_more = true}; page.has_more;) {
      const ReadChanges read{
          .from = range.from, .to = range.to, .after = page.through, .max_bytes = 200};
      page = shard_.Read({.operation = read}).change_pages.at(0);
      if (page.is_compacted) return std::nullopt;
      for (const Change& change : page.changes) versions.push_back(change.row.version);
    }
    return versions;
  }
  size_t BytesOfRows(char prefix) {
    size_t bytes = 0;
    for (const auto& [key, value] : shard_.state().rows())
      bytes += key[0] == prefix ? key.size() + value.size() : 0;
    return bytes;
  }
  size_t SavedBytes() { return BytesOfRows(SavedChangeRowKey({}, 0)[0]); }

  TestShard shard_;
};

TEST_F(FairShares, OneUserGetsTheLimitAndAllStayBelowFourThirds) {
  uint64_t total = 0;
  std::vector<uint64_t> shares(50);
  for (uint64_t& own : shares) {
    for (; RoomFor(own, total, 1200) > 0; ++total) ++own;
  }
  EXPECT_EQ(shares[0], 1200U);
  EXPECT_EQ(shares[1], 300U);
  EXPECT_LE(total, 1600U);
}

TEST_F(FairShares, ACommandNamesItsUserOnlyIfItIsChargedAndTheClusterCanReadThat) {
  const std::string plain = EncodeCommand({.operation = GrantLease{"k", 1000}});
  const std::string named = WithUser(plain, "ada", 4).value();
  EXPECT_EQ(DecodeCommand(named)->user, "ada");
  EXPECT_EQ(VersionNeededBy(named), 4U);
  EXPECT_EQ(WithUser(named, "", 4), std::nullopt);
  EXPECT_EQ(WithUser(named, "ada", 3), plain);
  EXPECT_EQ(WithUser(plain, "ada", 3), std::nullopt);
  EXPECT_EQ(WithUser(EncodeCommand({.operation = Put{"k"}}), "ada", 4), std::nullopt);
}

TEST_F(FairShares, AUserWithTooManyLeasesLeavesRoomForOthers) {
  ResetToLeasesOfAda({.count = kMaxLeasesPerShard - 1});
  const LeaseId last = Grant("ada");
  EXPECT_EQ(As("ada", GrantLease{"k", 1000}).code, ResultCode::kTooManyLeases);
  EXPECT_EQ(shard_.Do(RevokeLease{Grant("bob")}).code, ResultCode::kOk);
  EXPECT_EQ(shard_.Do(RevokeLease{last}).code, ResultCode::kOk);
  EXPECT_EQ(As("ada", GrantLease{"k", 1000}).code, ResultCode::kOk);
}

TEST_F(FairShares, TheKeysOfLeasesAreLimitedByBytes) {
  ResetToLeasesOfAda({1, kMaxLeasedKeyBytesPerShard - 5});
  const LeaseId lease = Grant("ada");
  EXPECT_EQ(shard_.Do(LeasePut{lease, "{t}a"}).code, ResultCode::kOk);
  EXPECT_EQ(shard_.Do(LeasePut{lease, "{t}b"}).code, ResultCode::kTooManyLeases);
  EXPECT_EQ(shard_.Do(LeasePut{Grant("bob"), "{t}b"}).code, ResultCode::kOk);
}

TEST_F(FairShares, LeasesStopCountingWhenTheyExpireOrAreSplitOff) {
  for (const std::string& key : {tests::Lower(), tests::Upper()})
    shard_.Do(Lock{Grant("ada", key), key});
  shard_.Do(SplitShard{ShardId(8), tests::kMiddle, shard_.applied().descriptor.version});
  EXPECT_EQ(shard_.Read({.operation = ListLeases()}).rows.size(), 1U);
  shard_.Do(SweepShard{});
  Pass(1001);
  shard_.Do(Reap{.rows = 10});
  EXPECT_EQ(BytesOfRows(LeaseUsageRowKey("")[0]), 0U);
}

TEST_F(FairShares, LeasesAndRangesOfClusterVersion3KeepWorking) {
  shard_ = TestShard();
  shard_.UseVersion3();
  const LeaseId lease = Grant("");
  shard_.Do(Lock{lease, "{t}a"});
  const uint64_t start = shard_.Do(KeepHistory{"a", "b"}).version;
  const uint64_t trimmed = shard_.Do(Put{"a"}).version;
  Trim(0);
  EXPECT_EQ(shard_.state().rows().lower_bound(RangeRowsEnd()), shard_.state().rows().end());
  shard_.UseVersion4();
  As("ada", KeepHistory{"a", "b"});
  EXPECT_FALSE(Since({"a", "b"}, start).has_value());
  EXPECT_TRUE(Since({"a", "b"}, trimmed).has_value());
  shard_.Do(Lock{lease, "{t}b"});
  EXPECT_EQ(shard_.Do(RevokeLease{lease}).deleted, 2U);
}

TEST_F(FairShares, AUserWithManySessionsEvictsOnlyItsOwn) {
  for (const SessionLimits limits :
       {SessionLimits{.max_sessions = 4}, SessionLimits{.max_bytes = 60}}) {
    AppliedState state = NewShardState();
    state.session_limits = limits;
    Reset(state);
    const SessionToken of_bob = *DecodeSessionToken(As("bob", OpenSession()).session_token);
    const SessionToken of_ada = *DecodeSessionToken(As("ada", OpenSession()).session_token);
    shard_.Restart();
    for (int i = 0; i < 20; ++i) As("ada", OpenSession());
    EXPECT_EQ(shard_.Do(Put{"k"}, InSession(of_bob, 1)).code, ResultCode::kOk);
    EXPECT_EQ(shard_.Do(Put{"k"}, InSession(of_ada, 1)).code, ResultCode::kSessionUnknown);
  }
}

TEST_F(FairShares, AUserWithLargeTransactionsLeavesRoomForOthers) {
  ResetToSlots(tests::kMiddle.value);
  const auto begin = [this](const std::string& user, uint64_t number) {
    const Put large{absl::StrCat("{b}", number), std::string(1 << 20, 'v')};
    return As(user, BeginTxn{{.operations = {large, Put{tests::Upper()}}}}).code;
  };
  for (uint64_t i = 0; i < TxnSteps::kMaxBytes >> 20; ++i)
    ASSERT_EQ(begin("ada", i), ResultCode::kPrepared);
  shard_.Restart();
  EXPECT_EQ(begin("ada", 100), ResultCode::kTooManyLocks);
  EXPECT_EQ(begin("bob", 100), ResultCode::kPrepared);
}

TEST_F(FairShares, RangesBeyondAUsersBytesAreWidenedToAShortPrefix) {
  ResetToSlots(16);
  RangeRowId last;
  uint64_t start = 0;
  for (int i = 0; i < 200; ++i) {
    last.from = absl::StrCat("pages/", i, std::string(4000, 'x'));
    last.to = last.from + 'x';
    start = As("ada", KeepHistory{last.from, last.to}).version;
  }
  EXPECT_LT(BytesOfRows(RangeRowKey({})[0]), 32U << 10);
  EXPECT_TRUE(Since(last, start).has_value());
  EXPECT_FALSE(shard_.state().rows().contains(RangeRowKey({})));
  As("bob", KeepHistory{"a", "c"});
  EXPECT_TRUE(shard_.state().rows().contains(RangeRowKey({"a", "c"})));

  Pass(1001);
  Trim();
  const ReadChanges newest{.after = shard_.applied().revision - 1, .is_shared = true};
  const Change lapse = shard_.Read({.operation = newest}).change_pages.at(0).changes.at(0);
  EXPECT_EQ(lapse.row.key + lapse.row.value, "");
  EXPECT_FALSE(Since(last, start).has_value());
}

TEST_F(FairShares, AWiderRangeContainsTheRange) {
  const std::string bounds[] = {"",  "a",      "a\x7f", "a\xff",   "a\xff\xff",
                                "b", "bcdefg", "\xff",  "\xff\xff"};
  for (const std::string& from : bounds) {
    for (const std::string& to : bounds) {
      for (const RangeRowId& wider : WiderRanges({from, to})) {
        EXPECT_TRUE(wider.from <= from && (wider.to.empty() || (!to.empty() && to <= wider.to)));
      }
    }
  }
}

TEST_F(FairShares, BusyRangesDoNotEndTheHistoryOfAQuietOne) {
  const uint64_t start = As("", KeepHistory{"q", "r"}).version;
  Flood("q");
  const uint64_t cursor = shard_.applied().revision;
  std::vector<uint64_t> versions = {shard_.Do(Put{"q"}).version};
  for (const std::string key : {"a", "b", "c", "d", "e", "f"}) {
    As("", KeepHistory{key, key + "z"});
    Flood(key);
    if (key >= "e") versions.push_back(shard_.Do(Put{"q"}).version);
  }
  EXPECT_EQ(Since({"q", "r"}, cursor), versions);
  EXPECT_EQ(Since({"q", "r"}, start), std::nullopt);
  Pass(1001);
  As("", KeepHistory{"q", "r"});
  Trim();
  EXPECT_EQ(Since({"q", "r"}, cursor), std::nullopt);
  EXPECT_EQ(SavedBytes(), 0U);
}

TEST_F(FairShares, ATrimmedChangeOfAStuckTransactionIsDeliveredOnlyIfThatCommits) {
  for (const bool commits : {false, true}) {
    ResetToSlots(tests::kMiddle.value);
    const uint64_t start = As("", KeepHistory{"{b}q", "{b}r"}).version;
    As("", KeepHistory{"{b}a", "{b}b"});
    const TxnId id{.home = sharding::SlotOf(tests::Upper()), .number = 1};
    const CommandResult prepared =
        As("", PrepareTxn{.id = id,
                          .slots = shard_.applied().descriptor.slot_range,
                          .body = {.operations = {Put{"{b}q"}}}});
    As("", RecordIntents{id});
    Flood("{b}a");
    const ReadChanges read{.from = "{b}q", .to = "{b}r", .after = start, .max_bytes = 200};
    const ChangePage page = shard_.Read({.operation = read}).change_pages.at(0);
    ASSERT_TRUE(!page.is_compacted && page.has_more && page.changes.empty());
    As("", FinishTxn{.id = id, .prepare = commits ? prepared.votes.at(0).position : LogPosition()});
    EXPECT_EQ(shard_.Read({.operation = read}).change_pages.at(0).changes.size(),
              commits ? 1U : 0U);
  }
}

TEST_F(FairShares, AReadBesideADeleteCountsAgainstTheRoomOfAFullDisk) {
  shard_.Do(Put{"{t}large", std::string(100'000, 'v')});
  const redis::Call call{.commands = {{"get", "{t}large"}, {"del", "{t}other"}}};
  const ReadResult trial = shard_.Read({.operation = redis::TrialReadFor(call, 1)});
  const std::vector<redis::Reply> replies = {trial.rows.at(0)->value};
  EXPECT_GT(redis::BytesRewrittenBy(call, replies, 1), 100'000U);
}

TEST_F(FairShares, AHistoryIsCompleteOrCompactedAndRestartsChangeNothing) {
  const auto run = [this](bool restarts) {
    Reset(NewShardState());
    Random random(1);
    std::map<uint64_t, std::string> written;
    int from_saved = 0;
    for (int step = 0; step < 1000; ++step) {
      const uint64_t first = random.Between(0, 4);
      const RangeRowId range{absl::StrCat(first), absl::StrCat(first + random.Between(1, 2))};
      if (random.Chance(1, 4)) As(absl::StrCat(first % 2), KeepHistory{range.from, range.to});
      const std::string key = absl::StrCat(random.Chance(3, 4) ? 0 : random.Between(1, 5));
      written[shard_.Do(Put{key, std::string(key == "0" ? 600 : 1, 'v')}).version] = key;
      Pass(10);
      if (random.Chance(1, 5)) Trim(random.Chance(1, 30) ? 0 : 8000);
      if (restarts) shard_.Restart();
      EXPECT_LE(SavedBytes(), 8000U / 3);
      const uint64_t revision = shard_.applied().revision;
      const uint64_t after = revision - std::min(revision, random.Between(0, 60));
      const auto read = Since(range, after);
      if (!read.has_value()) continue;
      std::vector<uint64_t> expected;
      for (auto next = written.upper_bound(after); next != written.end(); ++next) {
        if (IsInRange(next->second, range.from, range.to)) expected.push_back(next->first);
      }
      EXPECT_EQ(*read, expected);
      from_saved += !read->empty() && read->front() <= shard_.applied().history.floor;
    }
    EXPECT_GT(from_saved, 20);
    return shard_.state().rows();
  };
  EXPECT_EQ(run(false), run(true));
}

TEST_F(FairShares, TheFormatsAreThoseOfTheGoldenFile) {
  const LeaseId lease = Grant("ada", "k");
  shard_.Do(Lock{lease, "k", "v"});
  std::string queue;
  FieldWriter{queue}(ListedLockQueue{"k", 1, {{{{258}, 7}, "ada", "v", 5}}});
  const std::string formats =
      absl::StrCat(EncodeCommand({.operation = OpenSession(), .user = "ada"}),
                   EncodeRangeRow({9, 5, "ada", true, {1, 2, 3, 4, 5}}),
                   shard_.state().rows().at(LeaseRowKey(lease)),
                   shard_.state().rows().at(LeaseRowKey(lease) + 'k'),
                   shard_.state().rows().at(LeaseUsageRowKey("ada")),
                   EncodeReadRequest({.operation = ListLeases{{{{1}, {2}}, "f"}}}),
                   EncodeReadRequest({.operation = ListLockQueues{{{{1}, {2}}, "f"}}}),
                   shard_.Read({.operation = ListLeases()}).rows.at(0)->value, queue);
  EXPECT_EQ(tests::ToHex(formats),
            tests::ToHex(tests::ReadGoldenFile("coordination/kv_fair_shares.hex")));
}

}  // namespace
}  // namespace flotilla::kv
