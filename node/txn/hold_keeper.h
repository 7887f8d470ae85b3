// A leader's part in the hold of a snapshot read (decision 39). It answers HoldRanges once the
// older transactions have finished, and ends a hold that nobody releases.
#ifndef FLOTILLA_NODE_TXN_HOLD_KEEPER_H_
#define FLOTILLA_NODE_TXN_HOLD_KEEPER_H_

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/lifetime.h"
#include "kv/commands/snapshot_read_operations.h"
#include "node/requests/pending_request.h"
#include "node/txn/lock_ages.h"
#include "node/txn/step_times.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

class HoldKeeper {
 public:
  HoldKeeper(const TxnContext& context, const LockAges& ages) : context_(context), ages_(ages) {}

  // `hold` is the command of `write`.
  void Take(PendingWrite write, kv::HoldRanges hold);
  // Only the leader calls this, after each batch and each tick.
  void Check();
  void Fail(const Error& error);

 private:
  struct Draining {
    PendingWrite write;
    WriteReply reply;
  };

  void AnswerWhenDrained();
  void EndLapsedHold();

  const TxnContext& context_;
  const LockAges& ages_;
  std::optional<Draining> draining_;
  uint64_t seen_index_ = 0;  // of the last hold
  MonoTime seen_at_;
  // Writers pause no longer than this, whatever becomes of the snapshot's opener.
  Duration limit_ = kUsualHoldLimit;
  bool is_ending_ = false;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_HOLD_KEEPER_H_
