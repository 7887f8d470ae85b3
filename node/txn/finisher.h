// Takes the transactions of a home shard from their decision to their end: DecideTxn, a FinishTxn
// in every other shard, and ForgetTxns. It runs on the leader, which also takes over the records
// that have no coordinator. It aborts the pending ones and finishes the committed ones.
#ifndef FLOTILLA_NODE_TXN_FINISHER_H_
#define FLOTILLA_NODE_TXN_FINISHER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/lifetime.h"
#include "kv/commands/txn_operations.h"
#include "kv/txn_state.h"
#include "node/txn/step_times.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

class Finisher {
 public:
  explicit Finisher(const TxnContext& context) : context_(context) {}

  // `slots` are those that may have locks. `done` gets the result of the DecideTxn, and may be
  // null.
  void Decide(kv::DecideTxn decide, std::vector<sharding::SlotRange> slots, MonoTime deadline,
              WriteDone done);

  // Only the leader calls these two.
  void Tick(absl::FunctionRef<bool(const kv::TxnId&)> has_coordinator);
  // Forgets the transactions that have finished. That is cheap in an entry that is logged anyway.
  void ForgetFinished();
  // The next leader starts over from the records.
  void Clear();

  const StepTimes& times() const { return times_; }

 private:
  struct Job {
    uint64_t serial = 0;  // tells the replies for this job from those for an earlier one
    std::vector<sharding::SlotRange> unfinished{};
    std::shared_ptr<const kv::TxnRecord> committed{};  // null: undecided or aborted
    std::vector<kv::LogPosition> finishes{};
    size_t awaited = 0;
    bool has_failed = false;  // in this round; the next tick starts another
  };

  Job& AddJob(const kv::TxnId& id, std::vector<sharding::SlotRange> slots);
  Job* FindJob(const kv::TxnId& id, uint64_t serial);
  void OnDecided(const kv::TxnId& id, uint64_t serial, const WriteReply& reply);
  void BeginRound(const kv::TxnId& id, Job& job);
  void OnFinished(const kv::TxnId& id, uint64_t serial, const WriteReply& reply);

  const TxnContext& context_;
  std::map<kv::TxnId, Job> jobs_;
  uint64_t last_serial_ = 0;
  // These keep their jobs until they are forgotten.
  std::vector<kv::TxnId> finished_;
  StepTimes times_;  // of the FinishTxns
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_FINISHER_H_
