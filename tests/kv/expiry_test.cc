// Deadlines, and the rows that keys own.
#include <algorithm>

#include "base/random.h"
#include "kv/rows/rows.h"
#include "tests/kv/shard_fixture.h"

namespace flotilla::kv {

namespace {

void Pass(TestShard& shard, Elapsed elapsed) {
  ASSERT_TRUE(shard.TryApply({shard.MakeEntry({}, elapsed)}).ok());
}

std::string Redis(TestShard& shard, redis::Words words) {
  return shard.Do(redis::Call{.commands = {std::move(words)}}).nested.at(0).value.value_or("");
}

size_t RowsOfKeys(TestShard& shard) {
  const auto& rows = shard.state().rows();
  return std::distance(rows.lower_bound(AllDataRowsBegin()), rows.end());
}

void ReapAll(TestShard& shard) {
  while (shard.applied().expiry.HasExpiredRows() || shard.applied().expiry.HasDroppedFields())
    shard.Do(Reap{.rows = 3});
}

TEST(Expiry, AKeyIsGoneForEveryoneBeforeItsRowIs) {
  TestShard shard;
  shard.Do(Put{"k", "5", 100});
  Pass(shard, {100});
  EXPECT_EQ(shard.Value("k"), "5");
  Pass(shard, {1});
  EXPECT_EQ(shard.Value("k"), std::nullopt);
  EXPECT_EQ(shard.Read({.operation = ScanPage{.count_only = true}}).count, 0);
  EXPECT_EQ(shard.Do(Delete{"k"}).code, ResultCode::kNotFound);
  EXPECT_EQ(shard.Do(DeleteRange{.limit = 10}).deleted, 0);
  EXPECT_EQ(Redis(shard, {"exists", "k"}), ":0\r\n");
  EXPECT_EQ(shard.Do(Increment{"k"}).value, "1");
  ReapAll(shard);
  EXPECT_EQ(shard.Value("k"), "1");
}

TEST(Expiry, AReapThatSpendsTheBudgetOfItsEntryLeavesTheRestToTheNext) {
  constexpr int kKeys = 40;
  TestShard shard;
  for (int i = 0; i < kKeys; ++i) shard.Do(Put{std::to_string(i), std::string(1'000'000, 'v'), 10});
  Pass(shard, {11});
  shard.Do(Reap{.rows = kKeys});
  EXPECT_GT(RowsOfKeys(shard), 0);
  ReapAll(shard);
  EXPECT_EQ(RowsOfKeys(shard), 0);
}

TEST(Expiry, APutEndsADeadlineAndAnIncrementKeepsIt) {
  TestShard shard;
  for (const char* key : {"put", "counted"}) shard.Do(Put{key, "1", 10});
  shard.Do(Put{"put", "2"});
  shard.Do(Increment{"counted"});
  shard.Restart();
  Pass(shard, {11});
  ReapAll(shard);
  EXPECT_EQ(shard.Value("put"), "2");
  EXPECT_EQ(RowsOfKeys(shard), 1);
}

TEST(Expiry, TheWallClockCountsOnlyForAnOutage) {
  TestShard shard;
  shard.Do(Put{"k", "v", 1000});
  for (const uint64_t outage : {0, 300}) {
    shard.PassTime(std::chrono::hours(5));
    Pass(shard, {.outage_ms_max = outage});
    EXPECT_EQ(shard.applied().expiry.clock_ms, outage);
  }
}

TEST(Expiry, AnOutageCountsFromTheLatestTimeOfOneEntryToTheEarliestOfTheNext) {
  TestShard shard;
  shard.Do(Put{"k", "v", 100'000});
  const auto clock_after = [&](uint64_t earliest_ms, uint64_t latest_ms) {
    Pass(shard, {.measured_ms = 1, .majority = MajorityTime{earliest_ms, latest_ms}});
    shard.Restart();
    return shard.applied().expiry.clock_ms;
  };
  EXPECT_EQ(clock_after(1000, 1010), 1) << "the entry before has no time";
  EXPECT_EQ(clock_after(3010, 3020), 2001);
  EXPECT_EQ(clock_after(3010, 3020), 2002) << "it counts once";
  EXPECT_EQ(clock_after(0, 900'000), 2003) << "a jump is no outage";
  EXPECT_EQ(clock_after(0, 4000), 2004);
  EXPECT_EQ(clock_after(5000, 5000), 3004) << "the jump is forgotten";
  EXPECT_EQ(clock_after(0, 0), 3005);
  EXPECT_EQ(clock_after(9000, 9000), 3006);
}

TEST(Expiry, ATickStopsTheClockOnceTheLastDeadlineIsRemoved) {
  TestShard shard;
  Redis(shard, {"hset", "h", "f", "v"});
  shard.Do(Put{"a", "v", 1000});
  shard.Do(Put{"b", "v", 2000});
  const auto first_deadline_after_tick = [&](Elapsed elapsed) {
    EXPECT_TRUE(shard.TryApply({shard.MakeEntry({{.operation = Reap{.rows = 3}}}, elapsed)}).ok());
    return shard.applied().expiry.first_deadline_ms;
  };
  shard.Do(Delete{"a"});
  EXPECT_EQ(first_deadline_after_tick({}), 1000) << "an older entry replays as before";
  EXPECT_EQ(first_deadline_after_tick({.majority = MajorityTime()}), 2000);
  shard.Do(Delete{"b"});
  EXPECT_EQ(first_deadline_after_tick({.majority = MajorityTime()}), 0);
}

TEST(Expiry, SessionsAgeAfterAStampFromTheFuture) {
  TestShard shard;
  const Elapsed second{.measured_ms = 1000, .majority = MajorityTime()};
  for (const int days : {1000, -1000, 0}) {
    const Duration before = shard.applied().session_time;
    shard.PassTime(std::chrono::hours(24 * days));
    Pass(shard, second);
    EXPECT_EQ(shard.applied().session_time - before, std::chrono::seconds(1));
  }
}

TEST(Expiry, PutsAreBlindWhileNoKeyOwnsRows) {
  TestShard shard;
  const auto is_blind = [&] {
    return shard.machine().AreBlind({{shard.MakeEntry({{.operation = Put{"k", "v"}}})}});
  };
  Redis(shard, {"hset", "k", "f", "v"});
  EXPECT_FALSE(is_blind());
  EXPECT_EQ(shard.Do(Append{"k", "v"}).code, ResultCode::kWrongType);
  shard.Do(Put{"k", "v"});
  EXPECT_TRUE(is_blind());
}

TEST(RedisCall, ATransactionThatHandlesTooMuchIsUndone) {
  TestShard shard;
  const std::string large(1'000'000, 'v');
  shard.Do(Put{"k", large});
  const redis::Call call{.commands = std::vector<redis::Words>(200, {"append", "k", "x"}),
                         .is_transaction = true};
  EXPECT_EQ(shard.Do(call).code, ResultCode::kTooLarge);
  redis::Words exists(1000, "k");
  exists[0] = "exists";
  EXPECT_EQ(shard.Do(redis::Call{.commands = {{"append", "k", "x"}, exists}}).code,
            ResultCode::kTooLarge);
  EXPECT_TRUE(shard.Value("k") == large);
}

Operation RandomWrite(Random& random) {
  const std::string tag = {'{', static_cast<char>('a' + random.Below(6)), '}'};
  const auto key = [&] { return tag + std::to_string(random.Below(3)); };
  const std::string field = std::to_string(random.Below(9));
  const std::vector<Operation> writes = {
      Put{key(), "v", random.Below(50)},
      Delete{key()},
      Batch{{Put{key(), "v", 20}, Increment{key()}}},
      Reap{.rows = 2},
      redis::Call{.commands = {{"hset", key(), field, "v", "f", "w"}, {"hset", key(), field, "v"}}},
      redis::Call{.commands = {{"hdel", key(), field, "f"},
                               {"rename", key(), key()},
                               {"pexpire", key(), "30"}}}};
  return writes[random.Below(writes.size())];
}

TEST(Expiry, NoRowOutlivesItsKeyInEitherHalfOfASplit) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    TestShard parent;
    for (int i = 0; i < 200; ++i) {
      parent.Apply({{.operation = RandomWrite(random)}, {.operation = RandomWrite(random)}});
      Pass(parent, {random.Below(3)});
    }
    parent.Do(SplitShard{ShardId(8), {8192}, parent.applied().descriptor.version});
    TestShard child = TestShard::LoadedChildOf(parent);
    for (TestShard* half : {&parent, &child}) {
      half->Do(SweepShard());
      half->Do(DeleteRange{.limit = 1000});
      ReapAll(*half);
      EXPECT_EQ(RowsOfKeys(*half), 0) << seed;
      EXPECT_EQ(half->applied().expiry.owning_keys, 0) << seed;
    }
  }
}

}  // namespace

}  // namespace flotilla::kv
