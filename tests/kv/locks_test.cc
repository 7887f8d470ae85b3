// Which reads and writes must wait for the locks of a transaction, or for a snapshot read's hold.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/kv/two_shards.h"

namespace flotilla::kv {
namespace {

class TxnLocks : public TwoShards {
 protected:
  // All of these keys are in one slot of the upper half.
  std::string Tagged(const std::string& name) const { return "{" + b_ + "}" + name; }
  bool IsRefused(Operation write) {
    return other_.Do(std::move(write)).code == ResultCode::kLocked;
  }
  Condition Exists(const std::string& key) {
    return {.kind = Condition::Kind::kExists, .key = key};
  }

  uint64_t HoldAll() { return other_.Do(HoldRanges{kUpperHalf.first, {{"", ""}}}).version; }
  // Releases the hold in one entry with a put.
  EntryResult Release(uint64_t hold) {
    const std::vector<Command> commands{{.operation = ReleaseHold{kUpperHalf.first, hold, {7}}},
                                        {.operation = Put{b_, "behind"}}};
    return other_.TryApply({other_.MakeEntry(commands, {.majority = MajorityTime()})})
        .value()
        .at(0);
  }
};

TEST_F(TxnLocks, EverythingThatReadsAnIntentWaits) {
  Prepare({.operations = {Put{a_}, Put{b_}}});
  EXPECT_TRUE(MustWait(other_, Get{b_}));
  EXPECT_TRUE(MustWait(other_, BatchGet{{tests::Upper(1), b_}}));
  EXPECT_TRUE(MustWait(other_, redis::ReadCall{{.commands = {{"get", b_}}}}));
  EXPECT_TRUE(IsRefused(Put{b_}));
  EXPECT_TRUE(IsRefused(Delete{b_}));
  EXPECT_TRUE(IsRefused(Txn{.conditions = {Exists(b_)}}));
  EXPECT_TRUE(IsRefused(DeleteRange{.limit = 10}));
  EXPECT_TRUE(IsRefused(redis::Call{.commands = {{"set", b_, "v"}}}));

  EXPECT_FALSE(MustWait(other_, Get{tests::Upper(1)}));
  EXPECT_FALSE(IsRefused(Put{tests::Upper(1)}));
  const ReadResult stale = other_.Read({.operation = Get{b_}, .ignores_locks = true});
  EXPECT_EQ(stale.locked_by, kNoLockHolder);
  const Command system_row{.keyspace = kSystemKeyspace, .operation = Put{b_}};
  EXPECT_EQ(other_.Apply({system_row}).at(0).code, ResultCode::kOk);
}

TEST_F(TxnLocks, ATransactionLocksOneDatabaseAndAHoldAll) {
  Prepare({.operations = {Put{a_}, Put{b_}}});
  const Command put{.keyspace = 1, .operation = Put{b_}};
  EXPECT_EQ(other_.Apply({put}).at(0).code, ResultCode::kOk);
  EXPECT_EQ(other_.Read({.keyspace = 1, .operation = ScanPage()}).rows.size(), 1U);
  HoldAll();
  EXPECT_EQ(other_.Apply({put}).at(0).code, ResultCode::kLocked);
}

TEST_F(TxnLocks, OnlyWritesWaitForWhatATransactionHasRead) {
  other_.Do(Put{b_});
  Prepare({.conditions = {Exists(b_)}, .ranges = {{"{", "|", 0}}, .operations = {Put{a_}}});
  EXPECT_FALSE(MustWait(other_, Get{b_}));
  EXPECT_FALSE(IsRefused(Txn{.conditions = {Exists(b_)}}));
  EXPECT_TRUE(IsRefused(Put{b_}));
  EXPECT_TRUE(IsRefused(Put{Tagged("phantom")}));
}

TEST_F(TxnLocks, APageEndsBeforeAnIntentInBothDirections) {
  for (const char* name : {"a", "c"}) other_.Do(Put{Tagged(name)});
  Prepare({.operations = {Put{a_}, Put{Tagged("b")}}});
  for (const bool reverse : {false, true}) {
    ScanPage page{.reverse = reverse};
    const ReadResult first = other_.Read({.operation = page});
    ASSERT_EQ(first.rows.size(), 1U);
    EXPECT_EQ(first.rows[0]->key, Tagged(reverse ? "c" : "a"));
    (reverse ? page.to : page.from) = first.resume_key.value();
    EXPECT_TRUE(MustWait(other_, page));
  }
  EXPECT_EQ(other_.Read({.operation = ScanPage{.to = Tagged("b")}}).resume_key, std::nullopt);
}

TEST_F(TxnLocks, AKeyThatExpiresUnderASharedLockIsNeitherReadNorReaped) {
  other_.Do(Put{b_, "v", 100});
  other_.Do(Put{Tagged("a"), "v", 100});
  const Decided txn =
      Prepare({.conditions = {Exists(b_)}, .ranges = {{"{", "|", 1}}, .operations = {Put{a_}}});
  Pass(other_, 101);
  other_.Do(Reap{.rows = 10});
  EXPECT_TRUE(other_.applied().expiry.HasExpiredRows());
  EXPECT_TRUE(MustWait(other_, Get{b_}));
  EXPECT_TRUE(MustWait(other_, Get{Tagged("a")}));
  Complete(txn);
  other_.Do(Reap{.rows = 10});
  EXPECT_FALSE(other_.applied().expiry.HasDeadlines());
}

TEST_F(TxnLocks, TheTtlOfAnIntentRunsWhileTheShardAwaitsTheDecision) {
  other_.UseVersion4();
  const Decided txn = Prepare({.operations = {Put{a_}, Put{b_, "v", 100}}});
  Pass(other_, 60);
  other_.Do(Reap{.rows = 10});
  other_.Restart();
  Pass(other_, 60);
  Complete(txn);
  EXPECT_EQ(other_.Value(b_), std::nullopt);
  other_.Do(Reap{.rows = 10});
  EXPECT_FALSE(other_.applied().expiry.HasDeadlines());
}

TEST_F(TxnLocks, LockedKeysAndLeasesDoNotKeepOthersFromBeingReaped) {
  const auto put_leased = [this](const std::string& key, uint64_t ttl_ms) {
    const LeaseId lease{sharding::SlotOf(key), other_.Do(GrantLease{key, ttl_ms}).version};
    other_.Do(LeasePut{lease, key, "held"});
  };
  const auto reap = [this] {
    for (int page = 0; page < 5; ++page) other_.Do(Reap{.rows = 1});
  };
  other_.Do(Put{b_, "v", 100});
  put_leased(Tagged("locked"), 1000);
  put_leased(Tagged("free"), 2000);
  const Decided txn =
      Prepare({.conditions = {Exists(b_), Exists(Tagged("locked"))}, .operations = {Put{a_}}});
  Pass(other_, 2001);
  reap();
  EXPECT_EQ(other_.applied().expiry.leases, 2U) << "entries of version 3 replay as before";
  other_.UseVersion4();
  reap();
  EXPECT_EQ(other_.Value(Tagged("free")), std::nullopt);
  EXPECT_EQ(other_.Value(Tagged("locked")), "held");
  Complete(txn);
  Pass(other_, 501);
  reap();
  EXPECT_EQ(other_.applied().expiry.leases, 0U);
  EXPECT_FALSE(other_.applied().expiry.HasDeadlines());
}

TEST_F(TxnLocks, ALeaseEndsOnlyOnceItsKeysAreFreeAndTakesNoNewLocksMeanwhile) {
  const LeaseId lease{sharding::SlotOf(b_), other_.Do(GrantLease{b_, 1000}).version};
  other_.Do(LeasePut{lease, b_, "held"});
  const TxnBody fenced{.conditions = {Exists(b_)}, .operations = {Put{a_}}};
  const Decided txn = Prepare(fenced);
  EXPECT_TRUE(IsRefused(RevokeLease{lease}));
  EXPECT_EQ(other_.Do(RenewLease{lease, Exists(b_)}).code, ResultCode::kOk);
  Pass(other_, 1001);
  other_.Do(Reap{.rows = 10});
  EXPECT_EQ(other_.Value(b_), "held");
  EXPECT_EQ(other_.Do(PrepareTxn{{.number = 99}, kUpperHalf, fenced}).version, kLeaseIsEnding);
  const PrepareTxn count{{.number = 99}, kUpperHalf, {.ranges = {{"", "", 1}}}};
  EXPECT_EQ(other_.Do(count).version, kLeaseIsEnding);
  Complete(txn);
  other_.Do(Reap{.rows = 10});
  EXPECT_EQ(other_.Value(b_), std::nullopt);
}

TEST_F(TxnLocks, AWatchedKeyWaitsForTheIntentsOnWatchedKeysOfItsSlot) {
  other_.Do(KeepHistory{Tagged("a"), Tagged("m"), kUpperHalf.first});
  Prepare({.operations = {Put{a_}, Put{Tagged("a")}}});
  EXPECT_TRUE(IsRefused(Put{Tagged("b")}));
  EXPECT_FALSE(IsRefused(Put{Tagged("z")}));
}

TEST_F(TxnLocks, AHoldStopsWritersUntilTheEndOfTheEntryThatPinsItsView) {
  const uint64_t hold = HoldAll();
  other_.Restart();
  EXPECT_TRUE(IsRefused(Put{b_}));
  EXPECT_FALSE(MustWait(other_, Get{b_}));
  const EntryResult released = Release(hold);
  EXPECT_TRUE(released.results[0].conditions_held);
  EXPECT_EQ(released.results[1].code, ResultCode::kLocked);
  ASSERT_NE(released.view_to_pin, nullptr);
  EXPECT_THAT(released.view_to_pin->views, testing::ElementsAre(7));
  EXPECT_FALSE(IsRefused(Put{b_}));
}

TEST_F(TxnLocks, AHoldThatWasReplacedEndedSplitOrNotDrainedPinsNothing) {
  const auto pins = [this](uint64_t hold) {
    const EntryResult released = Release(hold);
    EXPECT_EQ(released.results[0].conditions_held, released.view_to_pin != nullptr);
    return released.view_to_pin != nullptr;
  };
  const uint64_t replaced = HoldAll();
  const uint64_t ended = HoldAll();
  EXPECT_FALSE(pins(replaced));
  other_.Do(ReleaseHold{kUpperHalf.first, ended});
  EXPECT_FALSE(pins(ended));

  const Decided txn = Prepare({.operations = {Put{a_}, Put{b_}}});
  EXPECT_FALSE(pins(HoldAll()));
  const uint64_t drained = HoldAll();
  Complete(txn);
  EXPECT_TRUE(pins(drained));

  const uint64_t split = HoldAll();
  other_.Do(SplitShard{ShardId(3), {16000}, other_.applied().descriptor.version});
  EXPECT_FALSE(pins(split));
}

TEST_F(TxnLocks, AViewRunsRedisReadsOfItsOwnKeysByTheClockOfItsHold) {
  const std::string hash = Tagged("h");
  other_.Do(redis::Call{.commands = {{"hset", hash, "f", "v"}, {"pexpire", hash, "100"}}});
  const uint64_t hold = HoldAll();
  Pass(other_, 101);
  other_.Do(Reap{.rows = 10});
  const std::shared_ptr<const ViewToPin> view = Release(hold).view_to_pin;
  ASSERT_NE(view, nullptr);
  const auto run = [&](const redis::Words& words, sharding::SlotRange slots = kUpperHalf) {
    const ScanView scan{7, {.slots = slots}, redis::ReadCall{{.commands = {words}}}};
    return ExecuteRead(other_.state(), view->as_of, {.operation = scan, .ignores_locks = true});
  };
  EXPECT_EQ(run({"hvals", hash})->rows.at(0)->value, "*1\r\n$1\r\nv\r\n");
  EXPECT_TRUE(run({"hvals", a_}, sharding::SlotRange())->wrong_shard);
  EXPECT_TRUE(absl::IsInvalidArgument(run({"hvals", a_}).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(run({"hdel", hash, "f"}).status()));
}

TEST_F(TxnLocks, AViewShowsAKeyThatHasExpiredUnderItsHoldAndNobodyHasSeenItGo) {
  other_.Do(Put{b_, "v", 100});
  const uint64_t hold = HoldAll();
  Pass(other_, 101);
  other_.Do(Reap{.rows = 10});
  EXPECT_TRUE(MustWait(other_, Get{b_}));
  const std::shared_ptr<const ViewToPin> view = Release(hold).view_to_pin;
  ASSERT_NE(view, nullptr);
  EXPECT_EQ(ExecuteRead(other_.state(), view->as_of, {.operation = ScanView{7}})->rows.size(), 1U);
}

}  // namespace
}  // namespace flotilla::kv
