// Blind writes from cluster version 3 on, and the rows that they leave behind.
#include <algorithm>
#include <string>

#include "base/random.h"
#include "kv/rows/rows.h"
#include "tests/kv/shard_fixture.h"

namespace flotilla::kv {

namespace {

class LeftoversTest : public ::testing::Test {
 protected:
  static Elapsed After(uint64_t ms) { return {.measured_ms = ms, .majority = MajorityTime()}; }

  void Wait(uint64_t ms) { ASSERT_TRUE(shard_.TryApply({shard_.MakeEntry({}, After(ms))}).ok()); }
  std::string Call(redis::Words words) {
    return shard_.Do(redis::Call{.commands = {std::move(words)}}).nested.at(0).value.value_or("");
  }
  void ReapDueRows() {
    while (expiry().HasExpiredRows() || expiry().HasDroppedFields()) shard_.Do(Reap{.rows = 3});
  }
  // Small pages and restarts make the search go on from its stored position.
  void Search() {
    while (expiry().passes_left > 0) {
      shard_.Do(Reap{.rows = 3, .checks = 2});
      shard_.Restart();
    }
    ReapDueRows();
  }
  bool IsBlind(const Put& put, Elapsed elapsed = After(0)) {
    return shard_.machine().AreBlind({{shard_.MakeEntry({{.operation = put}}, elapsed)}});
  }

  const ExpiryState& expiry() const { return shard_.applied().expiry; }
  size_t RowsFrom(const std::string& key) {
    const auto& rows = shard_.state().rows();
    return std::distance(rows.lower_bound(key), rows.end());
  }
  size_t RowsBesideKeys() { return RowsFrom(AllDataRowsEnd()); }

  TestShard shard_;
};

TEST_F(LeftoversTest, PutsReadNothingAmongDeadlinesAndHashes) {
  shard_.UseVersion3();
  Call({"hset", "hash", "f", "v"});
  shard_.Do(Put{"session", "v", 1000});
  // A read of these rows would fail the entry.
  storage::WriteBatch damage;
  for (const char* key : {"hash", "session"}) damage.Put(DataRowKey(0, key), "?");
  shard_.state().Write(damage);
  for (const Put& put : {Put{"hash", "new"}, Put{"session", "new", 500}}) {
    EXPECT_TRUE(IsBlind(put));
    shard_.Do(put);
    EXPECT_EQ(shard_.Value(put.key), "new");
  }
}

TEST_F(LeftoversTest, APutWithATtlIsNotBlindInAnOlderEntry) {
  EXPECT_TRUE(IsBlind({"k", "v"}, {}));
  EXPECT_FALSE(IsBlind({"k", "v", 5}, {}));
}

TEST_F(LeftoversTest, AKeyGoesAtItsLastDeadlineAndNoOther) {
  shard_.UseVersion3();
  for (const char* key : {"longer", "shorter", "permanent"}) shard_.Do(Put{key, "v", 1000});
  shard_.Do(Put{"longer", "v", 1001});
  shard_.Do(Put{"shorter", "v", 999});
  shard_.Do(Put{"permanent", "v"});
  for (uint64_t now = 1; now <= 1002; ++now) {
    Wait(1);
    ReapDueRows();
    const auto& rows = shard_.state().rows();
    ASSERT_EQ(rows.contains(DataRowKey(0, "shorter")), now <= 999) << now;
    ASSERT_EQ(rows.contains(DataRowKey(0, "longer")), now <= 1001) << now;
  }
  EXPECT_EQ(shard_.Value("permanent"), "v");
  EXPECT_EQ(RowsBesideKeys(), 0);
}

TEST_F(LeftoversTest, RenewalsShareIndexRowsWithoutASearch) {
  shard_.UseVersion3();
  for (int i = 0; i < 2000; ++i) {
    shard_.Do(Put{"session", "v", 60'000});
    Wait(100);
    ReapDueRows();
    ASSERT_LE(RowsBesideKeys(), 5);
  }
}

TEST_F(LeftoversTest, AnEarlyDeleteLeavesNoIndexRow) {
  shard_.UseVersion3();
  for (const char* key : {"native", "redis", "kept"}) shard_.Do(Put{key, "v", 30'000});
  Wait(1000);
  shard_.Do(Delete{"native"});
  Call({"del", "redis"});
  EXPECT_EQ(RowsBesideKeys(), 1);
}

TEST_F(LeftoversTest, TheSearchRemovesOldDeadlinesAndStopsTheClock) {
  shard_.UseVersion3();
  for (int i = 0; i < 9; ++i) shard_.Do(Put{std::to_string(i), "v", 1'000'000'000});
  for (int i = 0; i < 8; ++i) shard_.Do(Put{std::to_string(i), "v"});
  Search();
  EXPECT_EQ(RowsBesideKeys(), 1);
  shard_.Do(Delete{"8"});
  Search();
  EXPECT_EQ(RowsBesideKeys(), 0);
  EXPECT_FALSE(expiry().HasDeadlines());
  EXPECT_FALSE(shard_.state().rows().contains(PassRowKey()));
}

TEST_F(LeftoversTest, TheSearchDropsReplacedHashesAndKeepsRenamedOnes) {
  shard_.UseVersion3();
  for (const char* key : {"{a}replaced", "{a}old"}) Call({"hset", key, "f", "v", "g", "w"});
  shard_.Do(Put{"{a}replaced", "v"});
  Call({"rename", "{a}old", "{a}new"});
  Search();
  EXPECT_EQ(Call({"hget", "{a}new", "g"}), "$1\r\nw\r\n");
  EXPECT_EQ(RowsBesideKeys(), 3);
  shard_.Do(Put{"{a}new", "v"});
  Search();
  EXPECT_EQ(RowsBesideKeys(), 0);
  shard_.Do(Put{"{a}new", "v"});
  EXPECT_EQ(expiry().passes_left, 0);
}

TEST_F(LeftoversTest, AHashThatLosesItsLastFieldLeavesNoRow) {
  shard_.UseVersion3();
  Call({"hset", "k", "f", "v"});
  Call({"hdel", "k", "f"});
  EXPECT_EQ(RowsFrom(AllDataRowsBegin()), 0);
}

TEST_F(LeftoversTest, APageEndsEarlyAtLargeValues) {
  shard_.UseVersion3();
  for (const uint64_t ttl_ms : {1'000'000, 0}) {
    for (int i = 0; i < 8; ++i)
      shard_.Do(Put{std::to_string(i), std::string(600'000, 'v'), ttl_ms});
  }
  EXPECT_EQ(shard_.Do(Reap{.checks = 128}).deleted, 2);
}

TEST_F(LeftoversTest, HashesOfAnEarlierVersionGetOwnerRowsBeforePutsAreBlind) {
  for (int i = 0; i < 9; ++i) Call({"hset", "{a}" + std::to_string(i), "f", "v"});
  shard_.Do(Put{"session", "v", 100});
  shard_.UseVersion3();
  shard_.Do(Reap{.checks = 4});
  EXPECT_FALSE(IsBlind({"k", "v"}));
  shard_.Do(Put{"{a}7", "v"});
  Call({"rename", "{a}8", "{a}"});
  Search();
  EXPECT_TRUE(IsBlind({"k", "v"}));
  EXPECT_EQ(RowsFrom(OwnerRowKey(0)), 8);
  for (int i = 0; i < 7; ++i) shard_.Do(Put{"{a}" + std::to_string(i), "v"});
  shard_.Do(Put{"{a}", "v"});
  Wait(101);
  Search();
  EXPECT_EQ(RowsBesideKeys(), 0);
  EXPECT_EQ(RowsFrom(AllDataRowsBegin()), 9);
}

TEST_F(LeftoversTest, AShardWithoutHashesNeedsNoWalkOverItsKeys) {
  for (int i = 0; i < 100; ++i) shard_.Do(Put{std::to_string(i), "v", 1000});
  shard_.UseVersion3();
  shard_.Do(Reap{.checks = 1});
  EXPECT_TRUE(IsBlind({"k", "v"}));
}

TEST_F(LeftoversTest, ARestoreWaitsUntilAReplacedHashIsGone) {
  shard_.UseVersion3();
  Call({"hset", "k", "f", "v"});
  shard_.Do(Put{"k", "v"});
  shard_.Do(Delete{"k"});
  RestorePage begin;
  begin.id = 1;
  begin.step = RestorePage::Step::kBegin;
  begin.slot_range = shard_.applied().descriptor.slot_range;
  EXPECT_EQ(shard_.Do(begin).code, ResultCode::kCompareFailed);
  Search();
  EXPECT_EQ(shard_.Do(begin).code, ResultCode::kOk);
}

TEST_F(LeftoversTest, NoRowOutlivesItsKeyAcrossAnUpgradeAndASplit) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    Random random(seed);
    shard_ = TestShard();
    const uint64_t upgrade_at = random.Below(200);
    for (uint64_t i = 0; i < 300; ++i) {
      if (i == upgrade_at) shard_.UseVersion3();
      const std::string tag = {'{', static_cast<char>('a' + random.Below(6)), '}'};
      const auto key = [&] { return tag + std::to_string(random.Below(3)); };
      const std::vector<Operation> writes = {
          Put{key(), "v", random.Below(3) * random.Below(500)}, Delete{key()},
          Reap{.rows = 2, .checks = i < upgrade_at ? 0U : 2U},
          redis::Call{.commands = {{"hset", key(), std::to_string(random.Below(9)), "v"}}},
          redis::Call{.commands = {{"rename", key(), key()}, {"pexpire", key(), "30"}}}};
      shard_.Do(writes[random.Below(writes.size())]);
      if (i >= upgrade_at) Wait(random.Below(3));
    }
    shard_.Do(SplitShard{ShardId(8), {8192}, shard_.applied().descriptor.version});
    if (seed % 2 == 0) shard_ = TestShard::LoadedChildOf(shard_);
    shard_.UseVersion3();
    shard_.Do(SweepShard());
    shard_.Do(DeleteRange{.limit = 1000});
    Search();
    EXPECT_EQ(RowsFrom(AllDataRowsBegin()), 0) << seed;
  }
}

}  // namespace

}  // namespace flotilla::kv
