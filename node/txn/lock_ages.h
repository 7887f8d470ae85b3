// Knows how long each transaction has had locks in the shard. When that is long, the leader asks
// the transaction's home whether it still has a record, and unlocks if it has none. A shard never
// aborts a transaction by itself, because the home may have committed it.
#ifndef FLOTILLA_NODE_TXN_LOCK_AGES_H_
#define FLOTILLA_NODE_TXN_LOCK_AGES_H_

#include <algorithm>
#include <cstdint>
#include <map>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/ids.h"
#include "base/lifetime.h"
#include "kv/txn_state.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

class LockAges {
 public:
  explicit LockAges(const TxnContext& context) : context_(context) {}

  // `is_preparing` tells whether this replica is still collecting a transaction's votes.
  void Tick(absl::FunctionRef<bool(const kv::TxnId&)> is_preparing);
  // Takes the deadline of a prepare that has arrived.
  void OnPrepare(MonoTime deadline) { latest_deadline_ = std::max(latest_deadline_, deadline); }

  // Whether the transaction has outlasted what its coordinator allows, and so waits for a failure
  // to be repaired. A caller that knows of slow shards can allow it longer.
  bool IsStuck(kv::LockHolder holder, Duration allowed = Duration::zero()) const;
  // The age of the oldest locks or record, since this replica first saw them.
  Duration Oldest() const;

 private:
  struct Age {
    MonoTime since;
    MonoTime next_inquiry;
    MonoTime next_recording;  // never before the voting is over
  };

  // Frees the other watched keys in the slots of a stuck transaction.
  void RecordIfStuck(const kv::TxnPart& part, Age& age);
  void AskHome(const kv::TxnId& id);

  const TxnContext& context_;
  std::map<uint64_t, Age> ages_;  // by the number of the part or record, as of the last tick
  MonoTime latest_deadline_{};
  // The term in which this replica led and had applied an entry, at the last tick. Locks that
  // appear later in that term have passed OnPrepare.
  Term led_term_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_LOCK_AGES_H_
