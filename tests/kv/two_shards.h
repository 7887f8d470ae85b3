// The two halves of the ring, with a test playing the coordinator of their transactions.
#ifndef FLOTILLA_TESTS_KV_TWO_SHARDS_H_
#define FLOTILLA_TESTS_KV_TWO_SHARDS_H_

#include <cstdint>
#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "kv/txn_tally.h"
#include "tests/kv/shard_fixture.h"
#include "tests/support/slot_halves.h"

namespace flotilla::kv {

class TwoShards : public testing::Test {
 protected:
  static constexpr sharding::SlotRange kLowerHalf{{0}, {8191}};
  static constexpr sharding::SlotRange kUpperHalf{{8192}, {16383}};

  static TestShard ShardOf(uint64_t id, const sharding::SlotRange& slot_range) {
    AppliedState state = NewShardState();
    state.descriptor.shard = ShardId(id);
    state.descriptor.slot_range = slot_range;
    TestShard shard(state);
    shard.UseVersion3();
    return shard;
  }

  struct Decided {
    TxnId id;
    TxnTally::Decision decision;
  };
  // Locks both parts, and returns what the votes come to.
  Decided Prepare(const TxnBody& body, const WriteIdentity& identity = {}) {
    TxnTally tally(body, home_.applied().limits);
    const CommandResult begun = home_.Do(BeginTxn{body}, identity);
    EXPECT_EQ(begun.code, ResultCode::kPrepared);
    const TxnId id = begun.votes.at(0).id;
    tally.Add(begun);
    tally.Add(other_.Do(PrepareTxn{id, kUpperHalf, body.PartIn(kUpperHalf)}));
    return {id, std::move(tally).Decide()};
  }
  CommandResult Decide(const Decided& txn) {
    return home_.Do(DecideTxn{txn.id, EncodeResult(txn.decision.answer), txn.decision.prepares});
  }
  // Commits or aborts as the home's record says.
  FinishTxn FinishOf(const TxnId& id, sharding::Slot slot = kUpperHalf.first) const {
    const auto record = home_.applied().txns.FindRecord(id);
    if (record == nullptr) return {.id = id, .slot = slot};
    return {id, slot, record->PrepareOf(slot), record->decision};
  }
  CommandResult Complete(const Decided& txn) {
    Decide(txn);
    other_.Do(FinishOf(txn.id));
    home_.Do(ForgetTxns{{txn.id}, {}});
    return txn.decision.answer;
  }
  CommandResult Run(const TxnBody& body) { return Complete(Prepare(body)); }

  static void Pass(TestShard& shard, uint64_t ms) {
    const Elapsed elapsed{.measured_ms = ms, .majority = MajorityTime()};
    ASSERT_TRUE(shard.TryApply({shard.MakeEntry({}, elapsed)}).ok());
  }
  static bool MustWait(const TestShard& shard, ReadOperation read) {
    return shard.Read({.operation = std::move(read)}).locked_by != kNoLockHolder;
  }

  TestShard home_ = ShardOf(1, kLowerHalf);
  TestShard other_ = ShardOf(2, kUpperHalf);
  const std::string a_ = tests::Lower();
  const std::string b_ = tests::Upper();
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_TESTS_KV_TWO_SHARDS_H_
