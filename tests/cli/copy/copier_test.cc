#include "cli/copy/copier.h"

#include "base/random.h"
#include "tests/cli/copy/fake_stores.h"
#include <gtest/gtest.h>

namespace flotilla::cli::copy {
namespace {

// Writes, errors and lost history strike inside the copier's calls.
class CopyModel : FakeSides {
 public:
  CopyModel(uint64_t seed, bool has_watch) : random_(seed) {
    source.has_watch = has_watch;
    source.SetValue("constant", "1");
    for (int i = 0; i < 20; ++i) Write();
    source.before_call = target.before_call = [this] { return Disturb(); };
    if (seed % 3 == 0) target.is_full = [this] { return random_.Chance(1, 20); };
  }

  void Run() {
    Checkpoint saved;
    for (int life = 0; life < 6; ++life) {
      Copier copier = Start(saved);
      for (uint64_t steps = random_.Below(source.has_watch ? 60 : 200); steps > 0; --steps) {
        ASSERT_FALSE(absl::IsFailedPrecondition(copier.Step()));
        if (saved.position.empty() || random_.Chance(1, 4)) saved = copier.checkpoint();
        ASSERT_NO_FATAL_FAILURE(CheckCompleteUntil(copier.complete_unix_ms()));
      }
    }
    source.before_call = target.before_call = absl::OkStatus;
    target.is_full = [] { return false; };
    Copier copier = Start(saved);
    ASSERT_EQ(CatchUp(copier), absl::OkStatus());
    uint64_t leased = 0;
    for (const auto& [key, item] : source.rows) leased += item.has_data() ? 0 : 1;
    EXPECT_EQ(copier.CountSkipped()[kLeasedReason], leased);
    for (const auto& [key, past] : history_) EXPECT_EQ(TextOf(target, key), TextOf(source, key));
  }

 private:
  static std::string TextOf(const FakeStore& store, const std::string& key) {
    const auto row = store.rows.find(key);
    if (row == store.rows.end() || !row->second.has_data()) return "";
    return row->second.elements.empty() ? row->second.value : row->second.elements[0].back();
  }

  void Write() {
    const std::string key = std::to_string(random_.Below(16));
    const std::string value = std::to_string(random_.Next());
    const std::vector<Item> items = {
        Item(),
        Item::Unsupported(kLeasedReason),
        {Item::Kind::kString, value},
        {Item::Kind::kCollection, "", kv::ValueType::kHash, {{"field", value}}},
        {Item::Kind::kCollection, "", kv::ValueType::kList, {{value}}}};
    history_[key][TextOf(source, key)] = clock.Now().time_since_epoch();
    source.Set(key, random_.Pick(items));
  }

  absl::Status Disturb() {
    if (random_.Chance(1, 6)) Write();
    if (random_.Chance(1, 100)) source.Disconnect();
    if (random_.Chance(1, 200)) source.LoseHistory(Continuity::kMissed);
    return random_.Chance(1, 30) ? absl::UnavailableError("down") : absl::OkStatus();
  }

  // The guarantee: each key is as it was in the source at that time or later.
  void CheckCompleteUntil(int64_t unix_ms) {
    if (unix_ms == 0) return;
    for (auto& [key, held_until] : history_) {
      const std::string copied = TextOf(target, key);
      ASSERT_TRUE(copied == TextOf(source, key) || held_until[copied] >= Millis(unix_ms)) << key;
    }
  }

  Random random_;
  std::map<std::string, std::map<std::string, Duration>> history_;
};

class CopierTest : public ::testing::Test, protected FakeSides {
 protected:
  Checkpoint CopyTenKeys() {
    for (int i = 0; i < 10; ++i) source.SetValue(std::to_string(i), "v");
    Copier copier = Start();
    EXPECT_EQ(CatchUp(copier), absl::OkStatus());
    return copier.checkpoint();
  }
};

TEST_F(CopierTest, KeepsItsGuaranteeThroughKillsErrorsAndLostChanges) {
  for (uint64_t seed = 1; seed <= 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    CopyModel(seed, /*has_watch=*/true).Run();
    if (seed <= 100) CopyModel(seed, /*has_watch=*/false).Run();
  }
}

TEST_F(CopierTest, RefusesAnEmptiedOrReplacedSourceUntilItIsForced) {
  for (const Continuity how : {Continuity::kRestarted, Continuity::kReplaced}) {
    Checkpoint saved = CopyTenKeys();
    source.rows.clear();
    source.LoseHistory(how);
    for (int restart = 0; restart < 3; ++restart) {
      source.SetValue("1", "counted from zero again");
      Copier copier = Start(saved);
      EXPECT_TRUE(absl::IsFailedPrecondition(CatchUp(copier)));
      saved = copier.checkpoint();
      EXPECT_EQ(target.rows.size(), 10U);
      EXPECT_EQ(target.rows["1"].value, "v");
    }
    Copier forced = Start(saved, {.allowed = {true, true, true}, .follow = true, .force = true});
    EXPECT_EQ(CatchUp(forced), absl::OkStatus());
    EXPECT_EQ(target.rows.size(), 1U);
  }
}

TEST_F(CopierTest, ReconcilesARestartedSourceWithoutRewritingEqualKeys) {
  Copier copier = Start(CopyTenKeys());
  source.rows.erase("3");
  source.LoseHistory(Continuity::kRestarted);
  target.Set("own lock", Item::Unsupported(kLeasedReason));
  EXPECT_EQ(CatchUp(copier), absl::OkStatus());
  EXPECT_EQ(copier.totals().written, 0U);
  EXPECT_FALSE(target.rows.contains("3"));
  EXPECT_TRUE(target.rows.contains("own lock"));
}

TEST_F(CopierTest, RefusesASmallLossThatNoDeletionExplains) {
  Copier copier = Start(CopyTenKeys());
  source.rows.erase("3");
  source.deleted_since_restart = 0;
  source.LoseHistory(Continuity::kRestarted);
  EXPECT_TRUE(absl::IsFailedPrecondition(CatchUp(copier)));
  EXPECT_EQ(target.rows.size(), 10U);
}

TEST_F(CopierTest, ARefusalOutlastsItsCause) {
  const Checkpoint saved = CopyTenKeys();
  const auto lost = source.rows.extract("3");
  Copier first = Start(saved);
  EXPECT_TRUE(absl::IsFailedPrecondition(CatchUp(first)));
  source.rows["3"] = lost.mapped();
  Copier second = Start(first.checkpoint());
  EXPECT_TRUE(absl::IsFailedPrecondition(CatchUp(second)));
}

TEST_F(CopierTest, KeepsWhatTheSourceHasLostWithoutAReport) {
  for (const bool is_deleted : {false, true}) {
    const Checkpoint saved = CopyTenKeys();
    source.rows["9"].value = "older";
    if (is_deleted) source.rows.erase("9");
    Copier copier = Start(saved);
    EXPECT_TRUE(absl::IsFailedPrecondition(CatchUp(copier)));
    EXPECT_EQ(target.rows["9"].value, "v");
    EXPECT_EQ(copier.complete_unix_ms(), saved.complete_unix_ms);

    Copier forced = Start(copier.checkpoint(), {{true, true, true}, true, /*force=*/true});
    EXPECT_EQ(CatchUp(forced), absl::OkStatus());
    EXPECT_EQ(target.rows.contains("9"), !is_deleted);
    EXPECT_TRUE(is_deleted || target.rows["9"].value == "older");
  }
}

TEST_F(CopierTest, ARefusalInTheLastComparisonKeepsTheTimeBeforeIt) {
  Copier copier = Start(CopyTenKeys());
  ASSERT_EQ(CatchUp(copier), absl::OkStatus());
  const int64_t before = copier.complete_unix_ms();
  source.rows["0"].value = "older";
  EXPECT_TRUE(absl::IsFailedPrecondition(CatchUp(copier)));
  EXPECT_EQ(copier.complete_unix_ms(), before);
}

TEST_F(CopierTest, KeepsALostKeyWhoseTtlIsLong) {
  Copier copier = Start(CopyTenKeys());
  target.Set("session", {.kind = Item::Kind::kString, .expiry = ExpiryAfter(clock, 600'000)});
  EXPECT_TRUE(absl::IsFailedPrecondition(CatchUp(copier)));
  EXPECT_TRUE(target.rows.contains("session"));
}

TEST_F(CopierTest, ComparesBeforeItScansAgainAfterARestart) {
  Checkpoint saved = CopyTenKeys();
  saved.skipped.reset();
  source.rows["9"].value = "older";
  Copier copier = Start(saved);
  EXPECT_TRUE(absl::IsFailedPrecondition(CatchUp(copier)));
  EXPECT_EQ(target.rows["9"].value, "v");
}

TEST_F(CopierTest, RefillsARecoveredTargetBeforeItClaimsAnything) {
  Checkpoint saved = CopyTenKeys();
  saved.target_id = 1;
  target.rows.erase("9");
  Copier copier = Start(saved);
  copier.SetTargetId(2);
  for (int step = 0; step < 1000 && copier.complete_unix_ms() == 0; ++step)
    ASSERT_EQ(copier.Step(), absl::OkStatus());
  EXPECT_NE(copier.complete_unix_ms(), 0);
  EXPECT_EQ(target.rows.size(), 10U);
}

TEST_F(CopierTest, RemovesTheTemporaryKeyOfAKilledCopier) {
  Copier copier = Start(CopyTenKeys());
  target.Set("3.tmp-0123456789ab",
             {.kind = Item::Kind::kString, .expiry = ExpiryAfter(clock, 600'000)});
  EXPECT_EQ(CatchUp(copier), absl::OkStatus());
  EXPECT_EQ(target.rows.size(), 10U);
}

TEST_F(CopierTest, TheLastComparisonOfALargeCopyIsPartial) {
  for (int i = 0; i < 1000; ++i) source.SetValue(std::to_string(i), "v");
  Copier copier = Start();
  ASSERT_EQ(CatchUp(copier), absl::OkStatus());
  const MonoTime start = clock.Now();
  ASSERT_EQ(CatchUp(copier), absl::OkStatus());
  EXPECT_LT(clock.Now() - start, std::chrono::seconds(2));
}

TEST_F(CopierTest, ComparisonOmitsAChangeThatArrivesMeanwhile) {
  source.SetValue("late", "1");
  source.SetValue("lost", "1");
  Copier copier = Start({.must_scan_target = true}, {});
  while (copier.phase() != Phase::kScanned) ASSERT_EQ(copier.Step(), absl::OkStatus());
  target.SetValue("late", "1");
  EXPECT_EQ(copier.Recheck(/*is_last=*/true), absl::OkStatus());
  EXPECT_EQ(findings, (ReasonsByKey{{"lost", "missing in the target"}}));
}

TEST_F(CopierTest, TheLongestTtlStaysEqualToItsCopy) {
  const Expiry original = ExpiryAfter(clock, Millis::max().count());
  EXPECT_EQ(ExpiryAfter(clock, TimeUntil(clock, original).count() - 60'000), original);
}

TEST_F(CopierTest, UsesAllOfAPageThatWasSlowToRead) {
  for (const char* key : {"a", "b", "c"}) source.SetValue(key, "v");
  source.before_call = [this] {
    clock.Advance(std::chrono::seconds(3));
    return absl::OkStatus();
  };
  Copier copier = Start({}, {.allowed = {.create = true}});
  ASSERT_EQ(copier.Step(), absl::OkStatus());
  EXPECT_EQ(copier.totals().written, 2U);
}

TEST_F(CopierTest, CountsMoreSkippedKeysThanItRemembers) {
  for (int i = 0; i < 700; ++i) source.SetValue(std::string(5000, 'k') + std::to_string(i), "v");
  Checkpoint saved;
  for (int run = 0; run < 2; ++run) {
    Copier copier = Start(saved);
    EXPECT_EQ(CatchUp(copier), absl::OkStatus());
    EXPECT_EQ(copier.CountSkipped(), (CountsByReason{{"key too long", 700}}));
    saved = copier.checkpoint();
    EXPECT_FALSE(saved.skipped.has_value());
  }
  EXPECT_EQ(findings.size(), 700U);
}

}  // namespace
}  // namespace flotilla::cli::copy
