// The orders of events that a transaction across shards must survive, one entry at a time. The test
// is the coordinator. scenarios/txn_crash_test.cc has the same splits with the nodes' own.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "kv/txn_tally.h"
#include "tests/kv/shard_fixture.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::kv {
namespace {

using ::testing::ElementsAre;

// The home has the first two quarters of the slots, and the other shard the last two.
sharding::Slot StartOfQuarter(int quarter) { return {static_cast<uint16_t>(quarter * 4096)}; }

std::string KeyInQuarter(int quarter, const std::string& name = "") {
  for (int i = 0;; ++i) {
    const std::string tag = "{" + std::to_string(i) + "}";
    if (sharding::SlotOf(tag).value / 4096 == quarter) return tag + name;
  }
}

AppliedState StateOfHalf(int half) {
  AppliedState state = NewShardState();
  state.descriptor.shard = ShardId(1 + half);
  state.descriptor.slot_range = {StartOfQuarter(2 * half),
                                 {static_cast<uint16_t>(8191 + half * 8192)}};
  return state;
}

// Cuts the shard between its two quarters.
SplitShard SplitOf(const TestShard& shard) {
  const sharding::ShardDescriptor& own = shard.applied().descriptor;
  return {ShardId(own.shard.value() + 100), StartOfQuarter(own.slot_range.last.value / 4096),
          own.version};
}

TestShard ChildAfterSplit(TestShard& parent) {
  TestShard child = TestShard::ChildOf(parent);
  child.UseVersion3();
  // Steps wait for the entry after a split, which a new leader logs anyway.
  for (TestShard* half : {&parent, &child}) half->Apply({});
  return child;
}

void PassAndReap(TestShard& shard, uint64_t ms) {
  const Elapsed elapsed{.measured_ms = ms, .majority = MajorityTime()};
  const Command reap{.operation = Reap{.rows = 100, .checks = 100}};
  ASSERT_TRUE(shard.TryApply({shard.MakeEntry({reap}, elapsed)}).ok());
}

bool GetWaits(const TestShard& shard, const std::string& key) {
  return shard.Read({.operation = Get{key}}).locked_by != kNoLockHolder;
}

bool HasRecord(const TestShard& shard, const TxnId& id) {
  return shard.Read({.operation = GetTxn{id}}).count == 1;
}

std::vector<std::string> EventsOf(const TestShard& shard) {
  constexpr const char* kTypes[] = {"", "put ", "delete ", "expire ", "lapse "};
  const ReadResult read =
      shard.Read({.operation = ReadChanges{.slots = shard.applied().descriptor.slot_range,
                                           .is_shared = true}});
  std::vector<std::string> events;
  for (const Change& change : read.change_pages.at(0).changes) {
    events.push_back(kTypes[static_cast<int>(change.type)] + change.row.key);
  }
  return events;
}

// One attempt of a transaction, which has begun.
class ScriptedTxn {
 public:
  ScriptedTxn(TestShard& home, TxnBody body, const WriteIdentity& identity = {})
      : body_(std::move(body)) {
    CommandResult begun = home.Do(BeginTxn{body_}, identity);
    EXPECT_EQ(begun.code, ResultCode::kPrepared);
    id_ = begun.votes.at(0).id;
    tally_.Add(std::move(begun));
  }

  const TxnId& id() const { return id_; }

  ResultCode Prepare(TestShard& shard) {
    const sharding::SlotRange slots = shard.applied().descriptor.slot_range;
    const CommandResult vote = shard.Do(PrepareTxn{id_, slots, body_.PartIn(slots)});
    // A coordinator ignores the votes that come after its decision.
    if (vote.code == ResultCode::kPrepared && !record_.is_committed()) tally_.Add(vote);
    return vote.code;
  }
  CommandResult Decide(TestShard& home) {
    auto [answer, prepares] = TxnTally(tally_).Decide();
    CommandResult result = home.Do(DecideTxn{id_, EncodeResult(answer), prepares});
    if (!result.votes.empty()) record_ = *home.applied().txns.FindRecord(id_);
    return result;
  }
  // It aborts unless Decide has committed.
  FinishTxn FinishOf(const TestShard& shard) const {
    const sharding::Slot slot = shard.applied().descriptor.slot_range.first;
    return {id_, slot, record_.PrepareOf(slot), record_.decision};
  }
  void Finish(TestShard& shard) const {
    EXPECT_EQ(shard.Do(FinishOf(shard)).code, ResultCode::kOk);
  }
  void PrepareAndCommit(TestShard& shard, TestShard& home) {
    EXPECT_EQ(Prepare(shard), ResultCode::kPrepared);
    EXPECT_TRUE(Decide(home).conditions_held);
  }

 private:
  const TxnBody body_;
  TxnTally tally_{body_, Limits()};
  TxnId id_;
  TxnRecord record_;
};

class Interleavings : public testing::Test {
 protected:
  Interleavings() {
    home_.UseVersion3();
    other_.UseVersion3();
  }
  void WatchOther() { other_.Do(KeepHistory{"", "", StartOfQuarter(2)}); }

  TestShard home_{StateOfHalf(0)};
  TestShard other_{StateOfHalf(1)};
  // One key in each quarter.
  const std::string a_ = KeyInQuarter(0);
  const std::string b_ = KeyInQuarter(1);
  const std::string c_ = KeyInQuarter(2);
  const std::string d_ = KeyInQuarter(3);
};

TEST_F(Interleavings, AFinishBehindASplitInOneEntryIsRefused) {
  ScriptedTxn txn(home_, {.operations = {Put{a_, "1"}, Put{c_, "2"}, Put{d_, "3"}}});
  txn.PrepareAndCommit(other_, home_);
  const std::vector<CommandResult> results =
      other_.Apply({{.operation = SplitOf(other_)}, {.operation = txn.FinishOf(other_)}});
  EXPECT_EQ(results[1].code, ResultCode::kShardChanging);

  TestShard child = ChildAfterSplit(other_);
  txn.Finish(other_);
  EXPECT_EQ(other_.Value(c_), "2");
  EXPECT_TRUE(GetWaits(child, d_));
  txn.Finish(child);
  EXPECT_EQ(child.Value(d_), "3");
}

TEST_F(Interleavings, AReapBehindASplitInOneEntryLeavesTheChildsLockedKeys) {
  other_.UseVersion4();
  WatchOther();
  other_.Do(Put{d_, "1", /*ttl_ms=*/100});
  ScriptedTxn txn(home_, {.operations = {Put{a_, "1"}, Put{d_, "2"}}});
  txn.PrepareAndCommit(other_, home_);
  PassAndReap(other_, 101);
  other_.Apply({{.operation = SplitOf(other_)}, {.operation = Reap{.rows = 100}}});

  TestShard child = ChildAfterSplit(other_);
  txn.Finish(child);
  EXPECT_THAT(EventsOf(child), ElementsAre("put " + d_, "put " + d_));
}

TEST_F(Interleavings, AKeyThatExpiresUnderASharedLockIsLockedExclusively) {
  const Condition exists{.kind = Condition::Kind::kExists, .key = c_};
  const KeySpan range{c_, c_ + "z"};
  for (const TxnBody& body :
       {TxnBody{.conditions = {exists}, .operations = {Put{a_, "1"}}},
        TxnBody{.ranges = {{range.from, range.to, 1}}, .operations = {Put{a_, "1"}}}}) {
    other_.Do(Put{c_, "v", /*ttl_ms=*/100});
    ScriptedTxn txn(home_, body);
    EXPECT_EQ(txn.Prepare(other_), ResultCode::kPrepared);
    EXPECT_EQ(other_.Value(c_), "v");

    PassAndReap(other_, 101);
    EXPECT_TRUE(GetWaits(other_, c_));
    ScriptedTxn reader(home_, {.operations = {ReadKey{b_}, ReadKey{c_}}});
    EXPECT_EQ(reader.Prepare(other_), ResultCode::kLocked);
    const uint64_t hold = other_.Do(HoldRanges{StartOfQuarter(2), {range}}).version;
    EXPECT_FALSE(other_.Do(ReleaseHold{StartOfQuarter(2), hold, {1}}).conditions_held);

    EXPECT_TRUE(txn.Decide(home_).conditions_held);
    txn.Finish(other_);
    EXPECT_FALSE(GetWaits(other_, c_));
    EXPECT_EQ(other_.Value(c_), std::nullopt);
  }
}

TEST_F(Interleavings, AKeyThatExpiresUnderItsIntentHasNoEventForThat) {
  WatchOther();
  other_.Do(Put{c_, "v", /*ttl_ms=*/100});
  other_.Do(Put{d_, "v", /*ttl_ms=*/100});
  ScriptedTxn txn(home_, {.operations = {Put{a_, "1"}, Expire{c_, 1'000}, Delete{d_}}});
  txn.PrepareAndCommit(other_, home_);
  PassAndReap(other_, 101);
  txn.Finish(other_);
  EXPECT_EQ(other_.Value(c_), "v");
  EXPECT_THAT(EventsOf(other_), ElementsAre("put " + c_, "put " + d_, "put " + c_, "delete " + d_));
}

TEST_F(Interleavings, AKeyThatHadExpiredBeforeItsIntentHasAnEventForThat) {
  WatchOther();
  other_.Do(Put{c_, "v", /*ttl_ms=*/100});
  const Elapsed elapsed{.measured_ms = 101, .majority = MajorityTime()};
  ASSERT_TRUE(other_.TryApply({other_.MakeEntry({}, elapsed)}).ok());
  ScriptedTxn txn(home_, {.operations = {Put{a_, "1"}, Put{c_, "2"}}});
  txn.PrepareAndCommit(other_, home_);
  txn.Finish(other_);
  EXPECT_THAT(EventsOf(other_), ElementsAre("put " + c_, "expire " + c_, "put " + c_));
}

TEST_F(Interleavings, AKeyThatAReaderValidatesAsAbsentCannotExistMeanwhile) {
  ScriptedTxn reader(home_, {.conditions = {{.kind = Condition::Kind::kAbsent, .key = a_},
                                            {.kind = Condition::Kind::kAbsent, .key = c_}}});
  EXPECT_EQ(home_.Do(Put{a_, "1"}).code, ResultCode::kLocked);
  EXPECT_EQ(home_.Do(BeginTxn{{.operations = {Put{a_, "1"}, Delete{c_}}}}).code,
            ResultCode::kLocked);
  reader.PrepareAndCommit(other_, home_);
  EXPECT_TRUE(home_.applied().txns.empty());
  EXPECT_EQ(home_.Do(Put{a_, "1"}).code, ResultCode::kOk);
}

TEST_F(Interleavings, OnlyTheChildSpeaksForARecordThatItHasInherited) {
  ScriptedTxn txn(home_, {.operations = {Put{b_, "1"}, Put{c_, "2"}}});
  home_.Do(SplitOf(home_));
  TestShard child = ChildAfterSplit(home_);
  txn.PrepareAndCommit(other_, child);

  EXPECT_EQ(home_.Do(DecideTxn{txn.id()}).code, ResultCode::kWrongShard);
  home_.Do(ForgetTxns{{txn.id()}, {}});
  EXPECT_TRUE(home_.applied().txns.records.empty());
  EXPECT_TRUE(home_.Read({.operation = GetTxn{txn.id()}}).wrong_shard);
  EXPECT_TRUE(HasRecord(child, txn.id()));
  txn.Finish(other_);
  EXPECT_EQ(child.Value(b_), "1");
  EXPECT_EQ(other_.Value(c_), "2");
}

TEST_F(Interleavings, ARangeThatReturnsAfterAnUnrecordedExpiryTakesARevision) {
  home_.Do(Put{a_, "v", /*ttl_ms=*/3'000});
  const uint64_t cursor = home_.Do(KeepHistory{}).version;
  PassAndReap(home_, 2'000);
  home_.Do(TrimHistory{.keep_ms = 1'000, .keep_bytes = 1 << 20, .rows = 10});
  const uint64_t lapsed = home_.applied().revision;
  PassAndReap(home_, 2'000);
  ASSERT_EQ(home_.Value(a_), std::nullopt);
  ASSERT_EQ(home_.applied().revision, lapsed);

  EXPECT_GT(home_.Do(KeepHistory{}).version, lapsed);
  for (const uint64_t after : {cursor, lapsed}) {
    EXPECT_TRUE(
        home_.Read({.operation = ReadChanges{.after = after}}).change_pages.at(0).is_compacted);
  }
}

TEST_F(Interleavings, ALeaseEndsOnlyAfterTheFinishAndLeavesNoKeyBehind) {
  const std::string kept = KeyInQuarter(2, "kept");
  const std::string replaced = KeyInQuarter(2, "replaced");
  const LeaseId lease{sharding::SlotOf(c_), other_.Do(GrantLease{c_, 1'000}).version};
  for (const std::string& key : {c_, kept, replaced}) other_.Do(LeasePut{lease, key, "v"});
  ScriptedTxn txn(home_, {.operations = {Put{a_, "1"}, Append{kept, "2"}, Put{replaced, "3"}}});
  txn.PrepareAndCommit(other_, home_);

  EXPECT_EQ(other_.Do(RevokeLease{lease}).code, ResultCode::kLocked);
  PassAndReap(other_, 1'001);
  EXPECT_EQ(other_.Value(c_), "v");
  ScriptedTxn late(home_, {.operations = {ReadKey{b_}, ReadKey{c_}}});
  EXPECT_EQ(late.Prepare(other_), ResultCode::kLocked) << "new locks would keep the lease alive";

  txn.Finish(other_);
  EXPECT_EQ(other_.Value(kept), "v2");
  PassAndReap(other_, 1);
  EXPECT_EQ(other_.applied().expiry.leases, 0U);
  EXPECT_EQ(other_.Value(kept), std::nullopt);
  EXPECT_EQ(other_.Value(replaced), "3");
}

TEST_F(Interleavings, AReadOfALeaseWaitsForAKeyThatExpiresUnderItsIntent) {
  const LeaseId lease{sharding::SlotOf(c_), other_.Do(GrantLease{c_, 1'000}).version};
  other_.Do(LeasePut{lease, c_, "v"});
  other_.Do(Expire{c_, /*ttl_ms=*/100});
  ScriptedTxn txn(home_, {.operations = {Put{a_, "1"}, Expire{c_, /*ttl_ms=*/500}}});
  txn.PrepareAndCommit(other_, home_);
  PassAndReap(other_, 101);
  EXPECT_NE(other_.Read({.operation = GetLease{lease}}).locked_by, kNoLockHolder);
  txn.Finish(other_);
  EXPECT_EQ(other_.Read({.operation = GetLease{lease}}).rows.size(), 1U);
}

TEST_F(Interleavings, OfACallAndItsPendingRetryOnlyOneCommits) {
  const SessionToken session = home_.OpenSession();
  // Its locks in the home are shared, so both attempts get them.
  const TxnBody body{.operations = {ReadKey{a_}, Increment{c_}}};
  ScriptedTxn call(home_, body, InSession(session, 1));
  ScriptedTxn before_acknowledgement(home_, body, InSession(session, 1));
  ScriptedTxn after_acknowledgement(home_, body, InSession(session, 1));
  call.PrepareAndCommit(other_, home_);
  call.Finish(other_);
  EXPECT_TRUE(home_.Do(BeginTxn{body}, InSession(session, 1)).replayed);

  for (ScriptedTxn* retry : {&before_acknowledgement, &after_acknowledgement}) {
    EXPECT_EQ(retry->Prepare(other_), ResultCode::kPrepared);
    EXPECT_FALSE(retry->Decide(home_).conditions_held);
    EXPECT_FALSE(HasRecord(home_, retry->id()));
    retry->Finish(other_);
    EXPECT_EQ(other_.Value(c_), "1");
    home_.Do(KeepAlive{}, InSession(session, 0, /*acknowledged_below=*/2));
  }
}

TEST_F(Interleavings, NoEventOvertakesThatOfAnAnsweredTransactionInItsSlot) {
  WatchOther();
  const std::string neighbour = KeyInQuarter(2, "neighbour");
  ScriptedTxn txn(home_, {.operations = {Put{a_, "1"}, Put{c_, "2"}}});
  txn.PrepareAndCommit(other_, home_);

  EXPECT_EQ(other_.Do(Put{neighbour, "3"}).code, ResultCode::kLocked);
  EXPECT_EQ(other_.Do(DeleteRange{.from = c_, .to = c_ + "a", .limit = 1}).code,
            ResultCode::kLocked);
  EXPECT_EQ(other_.Do(Put{d_, "in another slot"}).code, ResultCode::kOk);
  txn.Finish(other_);
  other_.Do(Put{neighbour, "3"});
  EXPECT_THAT(EventsOf(other_), ElementsAre("put " + d_, "put " + c_, "put " + neighbour));
}

TEST_F(Interleavings, AChildDoesNotPrepareWhatItHasInherited) {
  ScriptedTxn txn(home_, {.operations = {Increment{a_}, Increment{b_}, Increment{c_}}});
  home_.Do(SplitOf(home_));
  TestShard child = ChildAfterSplit(home_);
  EXPECT_EQ(txn.Prepare(child), ResultCode::kShardChanging);
  txn.PrepareAndCommit(other_, home_);
  txn.Finish(child);
  EXPECT_EQ(child.Value(b_), "1");

  // A prepare that comes after the finish is none that the commit has named.
  const FinishTxn finish = txn.FinishOf(child);
  EXPECT_EQ(txn.Prepare(child), ResultCode::kPrepared);
  child.Do(finish);
  EXPECT_EQ(child.Value(b_), "1");
  EXPECT_TRUE(child.applied().txns.parts.empty());
}

// A recovery moves the revision beyond all that were lost (node/recovery/revived_state.cc).
TEST_F(Interleavings, ABeginThatTakesTheLogPositionOfALostOneHasAnotherId) {
  AppliedState survivor = home_.applied();
  ScriptedTxn lost(home_, {.operations = {Put{a_, "lost"}, Put{c_, "lost"}}});
  EXPECT_EQ(lost.Prepare(other_), ResultCode::kPrepared);

  survivor.revision = home_.applied().revision;
  TestShard recovered(survivor);
  recovered.UseVersion3();
  ScriptedTxn txn(recovered, {.operations = {Put{a_, "new"}, Put{d_, "new"}}});
  ASSERT_EQ(recovered.applied().index, home_.applied().index);
  EXPECT_NE(txn.id(), lost.id());
  txn.PrepareAndCommit(other_, recovered);
  txn.Finish(other_);
  EXPECT_EQ(other_.Value(d_), "new");

  EXPECT_FALSE(HasRecord(recovered, lost.id()));
  lost.Finish(other_);
  EXPECT_TRUE(other_.applied().txns.empty());
  EXPECT_EQ(other_.Value(c_), std::nullopt);
}

}  // namespace
}  // namespace flotilla::kv
