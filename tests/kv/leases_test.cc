// What leases and locks do to the keys of a shard.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kv/rows/lease_cache.h"
#include "tests/kv/shard_fixture.h"
#include "tests/support/slot_halves.h"

namespace flotilla::kv {
namespace {

class Leases : public testing::Test {
 protected:
  Leases() { shard_.UseVersion3(); }

  LeaseId Grant(const std::string& key = "{t}", uint64_t ttl_ms = 1000) {
    return {sharding::SlotOf(key), shard_.Do(GrantLease{key, ttl_ms}).version};
  }
  // Moves the shard's clock, and reaps what is due.
  void Pass(uint64_t ms, uint32_t version = 3) {
    const Elapsed elapsed{
        .measured_ms = ms, .majority = MajorityTime(), .cluster_version = version};
    const Command reap{.operation = Reap{.rows = 100, .checks = 100}};
    ASSERT_TRUE(shard_.TryApply({shard_.MakeEntry({reap}, elapsed)}).ok());
  }
  ResultCode Code(Operation operation) { return shard_.Do(std::move(operation)).code; }
  static Condition Fence(const std::string& key, uint64_t token) {
    return {.kind = Condition::Kind::kCreatedVersion, .key = key, .version = token};
  }
  bool IsBlind(Operation operation) {
    return shard_.machine().AreBlind({{shard_.MakeEntry({{.operation = std::move(operation)}})}});
  }
  // Returns the number of rows that the renewal reads from the engine.
  int GetsToRenew(const LeaseId& lease) {
    const bool is_blind = IsBlind(RenewLease{lease});
    const int before = shard_.state().gets();
    EXPECT_EQ(Code(RenewLease{lease}), ResultCode::kOk);
    const int gets = shard_.state().gets() - before;
    EXPECT_EQ(is_blind, gets == 0);
    return gets;
  }
  void Redis(redis::Words words) { shard_.Do(redis::Call{.commands = {std::move(words)}}); }

  TestShard shard_;
};

TEST_F(Leases, ALeaseLastsItsTtlFromTheLastRenewalAndNeverReturns) {
  const LeaseId lease = Grant();
  shard_.Do(LeasePut{lease, "{t}k", "v"});
  Pass(900);
  EXPECT_EQ(shard_.Do(RenewLease{lease}).version, 1000U);
  shard_.Restart();
  Pass(1000);
  EXPECT_EQ(shard_.Value("{t}k"), "v");
  Pass(1);
  EXPECT_EQ(shard_.Value("{t}k"), std::nullopt);
  EXPECT_EQ(Code(RenewLease{lease}), ResultCode::kLeaseNotFound);
  EXPECT_EQ(Code(LeasePut{lease, "{t}k", "v"}), ResultCode::kLeaseNotFound);
  EXPECT_EQ(Code(Lock{lease, "{t}k"}), ResultCode::kLeaseNotFound);
  EXPECT_EQ(Code(RevokeLease{lease}), ResultCode::kNotFound);
  EXPECT_FALSE(shard_.applied().expiry.HasDeadlines());
}

TEST_F(Leases, ALeaseThatAnEarlierReleaseHasRevivedCanBeRevoked) {
  const LeaseId lease = Grant();
  const auto before = shard_.state().rows();
  shard_.Do(RevokeLease{lease});
  shard_.state().rows().insert(before.begin(), before.end());
  shard_.Restart();
  EXPECT_EQ(Code(RevokeLease{lease}), ResultCode::kOk);
  EXPECT_EQ(shard_.applied().expiry.leases, 0U);
}

TEST_F(Leases, ABacklogOfExpiredKeysDoesNotDelayALease) {
  const LeaseId older = Grant();
  shard_.UseVersion4();
  Pass(900, 4);
  shard_.Do(RenewLease{older});
  Pass(200, 4);  // moves its row to the index of leases
  const LeaseId newer = Grant();
  for (int i = 0; i < 500; ++i) shard_.Do(Put{absl::StrCat("k", i), "v", 10});
  shard_.Restart();
  Pass(1001, 4);
  EXPECT_TRUE(shard_.applied().expiry.HasExpiredRows());
  EXPECT_EQ(Code(RenewLease{older}), ResultCode::kLeaseNotFound);
  EXPECT_EQ(Code(RenewLease{newer}), ResultCode::kLeaseNotFound);
}

TEST_F(Leases, ARevokedLeaseLeavesNoRowInEitherIndex) {
  const LeaseId unmoved = Grant("{t}", 5000);
  const LeaseId moved = Grant();
  shard_.UseVersion4();
  Pass(900, 4);
  shard_.Do(RenewLease{moved});
  Pass(200, 4);
  for (const LeaseId& lease : {unmoved, moved, Grant()}) shard_.Do(RevokeLease{lease});
  Pass(1, 4);
  EXPECT_FALSE(shard_.applied().expiry.HasDeadlines());
}

TEST_F(Leases, OnlyTheFirstRenewalAfterARestartReadsTheEngine) {
  const LeaseId lease = Grant();
  EXPECT_EQ(GetsToRenew(lease), 0);
  shard_.Restart();
  EXPECT_EQ(GetsToRenew(lease), 1);
  EXPECT_EQ(GetsToRenew(lease), 0);
  EXPECT_FALSE(IsBlind(RenewLease{lease, Fence("{t}k", 1)}));
  EXPECT_FALSE(IsBlind(RevokeLease{lease}));
}

TEST_F(Leases, TheCacheIsBoundedAndAnEndedLeaseMakesRoom) {
  const LeaseId first = Grant();
  shard_.Do(LeasePut{first, "{t}k", "v"});
  shard_.Apply(
      std::vector<Command>(LeaseCache::kMaxRows - 2, {.operation = GrantLease{"{t}", 1000}}));
  EXPECT_EQ(GetsToRenew(Grant()), 0);
  const LeaseId extra = Grant();
  EXPECT_EQ(GetsToRenew(extra), 1);
  EXPECT_EQ(GetsToRenew(extra), 1);
  shard_.Do(RevokeLease{first});
  EXPECT_EQ(GetsToRenew(extra), 1);
  EXPECT_EQ(GetsToRenew(extra), 0);
}

TEST_F(Leases, ACachedLeaseEndsForTheRestOfItsEntryAndForGood) {
  const LeaseId lease = Grant();
  const Command renew{.operation = RenewLease{lease}};
  const std::vector<CommandResult> results =
      shard_.Apply({renew, {.operation = RevokeLease{lease}}, renew});
  EXPECT_EQ(results[0].code, ResultCode::kOk);
  EXPECT_EQ(results[2].code, ResultCode::kLeaseNotFound);
  EXPECT_EQ(Code(RenewLease{lease}), ResultCode::kLeaseNotFound);
}

TEST_F(Leases, TheCacheChangesNoRow) {
  // Each restart empties the cache.
  const auto rows_after_renewals = [this](bool restarts) {
    shard_ = TestShard();
    shard_.UseVersion3();
    const LeaseId lease = Grant();
    for (int i = 0; i < 5; ++i) {
      if (restarts) shard_.Restart();
      Pass(600);  // every second time, the reaper moves the lease's index row
      if (restarts) shard_.Restart();
      EXPECT_EQ(Code(RenewLease{lease}), ResultCode::kOk);
    }
    return shard_.state().rows();
  };
  EXPECT_EQ(rows_after_renewals(false), rows_after_renewals(true));
}

TEST_F(Leases, FollowersMayGatherRenewalsButNoRevocation) {
  const auto may_gather = [this](Operation operation) {
    const raft::Entry entry =
        shard_.MakeEntry({{.operation = Put{"k", "v"}}, {.operation = std::move(operation)}});
    return MayBeAppliedLate(View(entry.payload));
  };
  EXPECT_TRUE(may_gather(RenewLease{Grant()}));
  EXPECT_FALSE(may_gather(RevokeLease{Grant()}));
  EXPECT_TRUE(may_gather(BeginTxn()));
  EXPECT_TRUE(may_gather(FinishTxn()));
  EXPECT_TRUE(may_gather(redis::Call{.commands = {{"lpop", "k"}}}));
}

TEST_F(Leases, TheEndDeletesOnlyTheKeysThatAreStillAttached) {
  const LeaseId lease = Grant();
  for (const char* key : {"put", "swapped", "renamed", "incremented", "appended", "taken"}) {
    shard_.Do(LeasePut{lease, absl::StrCat("{t}", key), "1"});
  }
  shard_.Do(Put{"{t}put", "v"});
  shard_.Do(CompareAndSwap{{.kind = Condition::Kind::kExists, .key = "{t}swapped"}, "v"});
  Redis({"rename", "{t}renamed", "{t}target"});
  shard_.Do(Increment{"{t}incremented"});
  Redis({"append", "{t}appended", "2"});
  shard_.Do(LeasePut{Grant(), "{t}taken", "v"});
  EXPECT_EQ(shard_.Read({.operation = GetLease{lease}}).rows.size(), 2U);
  EXPECT_EQ(shard_.Do(RevokeLease{lease}).deleted, 2U);
  for (const char* key : {"{t}put", "{t}swapped", "{t}target", "{t}taken"}) {
    EXPECT_NE(shard_.Value(key), std::nullopt) << key;
  }
}

TEST_F(Leases, SetWithKeepTtlKeepsTheLeaseFromVersion4On) {
  const LeaseId lease = Grant();
  shard_.Do(LeasePut{lease, "{t}old", "1"});
  const uint64_t token = shard_.Do(Lock{lease, "{t}new"}).version;
  Redis({"set", "{t}old", "2", "keepttl"});
  shard_.UseVersion4();
  Redis({"set", "{t}new", "2", "keepttl"});
  EXPECT_EQ(Code(RenewLease{lease, Fence("{t}new", token)}), ResultCode::kOk);
  shard_.Do(RevokeLease{lease});
  EXPECT_EQ(shard_.Value("{t}old"), "2");
  EXPECT_EQ(shard_.Value("{t}new"), std::nullopt);
}

TEST_F(Leases, EachHolderOfALockGetsAHigherTokenAndKeepsIt) {
  const LeaseId second = Grant();
  const LeaseId first = Grant();
  EXPECT_EQ(Code(Lock{.lease = first, .key = "{t}k", .yields = true}), ResultCode::kCompareFailed);
  const uint64_t token = shard_.Do(Lock{first, "{t}k"}).version;
  EXPECT_EQ(Code(LeasePut{first, "{t}k", "news", Fence("{t}k", token)}), ResultCode::kOk);
  EXPECT_EQ(shard_.Do(Lock{first, "{t}k"}), (CommandResult{.version = token}));
  EXPECT_EQ(Code(Lock{second, "{t}k"}), ResultCode::kCompareFailed);
  shard_.Do(Delete{"{t}k"});
  EXPECT_GT(shard_.Do(Lock{second, "{t}k"}).version, token);
  EXPECT_EQ(Code(RenewLease{first, Fence("{t}k", token)}), ResultCode::kCompareFailed);
  EXPECT_FALSE(shard_.Do(Txn{.conditions = {Fence("{t}k", token)}}).conditions_held);
}

TEST_F(Leases, AWriteThatChangesTheLeaseEndsTheFence) {
  const uint64_t token = shard_.Do(Lock{Grant(), "{t}k"}).version;
  EXPECT_EQ(Code(CompareAndSwap{Fence("{t}k", token), "v"}), ResultCode::kOk);
  EXPECT_EQ(Code(CompareAndSwap{Fence("{t}k", token), "v"}), ResultCode::kCompareFailed);
}

TEST_F(Leases, DetachedKeysDoNotCountTowardsTheLimit) {
  const LeaseId lease = Grant();
  for (size_t i = 0; i < kMaxKeysPerLease; ++i) shard_.Do(LeasePut{lease, absl::StrCat("{t}", i)});
  EXPECT_EQ(Code(LeasePut{lease, "{t}more"}), ResultCode::kTooManyLeasedKeys);
  EXPECT_EQ(Code(LeasePut{lease, "{t}7", "again"}), ResultCode::kOk);
  shard_.Do(Put{"{t}7", "v"});
  EXPECT_EQ(Code(LeasePut{lease, "{t}more"}), ResultCode::kOk);
}

TEST_F(Leases, AShardRefusesLeasesBeyondItsLimit) {
  AppliedState state = NewShardState();
  state.expiry.leases = kMaxLeasesPerShard - 1;
  TestShard shard(state);
  EXPECT_EQ(shard.Do(GrantLease{"k", 1000}).code, ResultCode::kOk);
  EXPECT_EQ(shard.Do(GrantLease{"k", 1000}).code, ResultCode::kTooManyLeases);
}

TEST_F(Leases, BadRequestsAreInvalid) {
  const LeaseId lease = Grant();
  EXPECT_EQ(Code(GrantLease{"k", kMinLeaseTtlMs - 1}), ResultCode::kInvalid);
  EXPECT_EQ(Code(GrantLease{"k", kMaxLeaseTtlMs + 1}), ResultCode::kInvalid);
  EXPECT_EQ(Code(LeasePut{lease, "{other}k"}), ResultCode::kInvalid);
  EXPECT_EQ(Code(RenewLease{lease, Fence("{other}k", 1)}), ResultCode::kInvalid);
  EXPECT_EQ(Code(RevokeLease{{{sharding::kSlotCount}, 1}}), ResultCode::kInvalid);
  EXPECT_EQ(shard_.Do(RenewLease{lease}, InSession(shard_.OpenSession(), 1)).code,
            ResultCode::kInvalid);
}

TEST_F(Leases, AfterASplitOnlyTheChildRenewsItsLease) {
  const LeaseId lease = Grant(tests::Upper());
  shard_.Do(SplitShard{ShardId(8), tests::kMiddle, shard_.applied().descriptor.version});
  TestShard child = TestShard::ChildOf(shard_);
  EXPECT_EQ(Code(RenewLease{lease}), ResultCode::kWrongShard);
  EXPECT_TRUE(shard_.Read({.operation = GetLease{lease}}).wrong_shard);
  EXPECT_EQ(child.Do(RenewLease{lease}).code, ResultCode::kOk);
  Pass(1001);
  EXPECT_EQ(shard_.applied().expiry.leases, 0U);
}

TEST_F(Leases, ASweepRemovesTheOtherHalfsLeasesWithoutEvents) {
  const LeaseId own = Grant(tests::Lower());
  shard_.Do(LeasePut{Grant(tests::Upper()), tests::Upper()});
  const uint64_t start = shard_.Do(KeepHistory{}).version;
  shard_.Do(SplitShard{ShardId(8), tests::kMiddle, shard_.applied().descriptor.version});
  shard_.Do(SweepShard{});
  EXPECT_EQ(shard_.applied().expiry.leases, 1U);
  EXPECT_EQ(shard_.applied().revision, start);
  EXPECT_EQ(Code(RenewLease{own}), ResultCode::kOk);
}

// A leader that has yet to hear of the upgrade writes entries of cluster version 2.
TEST_F(Leases, TheLastExpiringKeyLeavesTheClockRunning) {
  shard_.Do(LeasePut{Grant(), "{t}k", "v"});
  const std::vector<Command> old = {{.operation = Put{"x", "v", 5}}, {.operation = Delete{"x"}}};
  ASSERT_TRUE(shard_.TryApply({shard_.MakeEntry(old)}).ok());
  Pass(1001);
  EXPECT_EQ(shard_.Value("{t}k"), std::nullopt);
}

TEST_F(Leases, WatchesSeeTheEndAsOneCommand) {
  const LeaseId expiring = Grant();
  const LeaseId revoked = Grant();
  for (const char* key : {"{t}a", "{t}b"}) shard_.Do(LeasePut{expiring, key});
  shard_.Do(LeasePut{revoked, "{t}c"});
  const uint64_t start = shard_.Do(KeepHistory{}).version;
  shard_.Do(RevokeLease{revoked});
  Pass(1001);
  const std::vector<Change> changes =
      shard_.Read({.operation = ReadChanges{.after = start}}).change_pages.at(0).changes;
  EXPECT_EQ(changes,
            (std::vector<Change>{{Change::Type::kDelete, start, {"{t}c", "", start + 1}},
                                 {Change::Type::kExpire, start + 1, {"{t}a", "", start + 2}},
                                 {Change::Type::kExpire, start + 1, {"{t}b", "", start + 3}}}));
}

}  // namespace
}  // namespace flotilla::kv
