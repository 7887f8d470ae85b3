// Knows how long each transaction has had locks in the shard. When that is long, the leader asks
// the transaction's home whether it still has a record, and unlocks if it has none. A shard never
// aborts a transaction by itself, because the home may have committed it.
#ifndef FLOTILLA_NODE_TXN_LOCK_AGES_H_
#define FLOTILLA_NODE_TXN_LOCK_AGES_H_

#include <cstdint>
#include <map>

#include "base/clock.h"
#include "base/lifetime.h"
#include "kv/txn_state.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

class LockAges {
 public:
  explicit LockAges(const TxnContext& context) : context_(context) {}

  void Tick();

  // Whether the transaction has outlasted what its coordinator allows, and so waits for a failure
  // to be repaired. A caller that knows of slow shards can allow it longer.
  bool IsStuck(kv::LockHolder holder, Duration allowed = Duration::zero()) const;
  // The age of the oldest locks or record, since this replica first saw them.
  Duration Oldest() const;

 private:
  struct Age {
    MonoTime since;
    MonoTime next_inquiry;
    MonoTime next_recording = MonoTime::min();
  };

  // Frees the other watched keys in the slots of a stuck transaction.
  void RecordIfStuck(const kv::TxnPart& part, Age& age);
  void AskHome(const kv::TxnId& id);

  const TxnContext& context_;
  std::map<uint64_t, Age> ages_;  // by the number of the part or record, as of the last tick
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_LOCK_AGES_H_
