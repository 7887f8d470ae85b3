// Adds up the votes of the shards in a transaction, and makes its answer of them.
#ifndef FLOTILLA_KV_TXN_TALLY_H_
#define FLOTILLA_KV_TXN_TALLY_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "kv/commands/limits.h"
#include "kv/commands/txn_operations.h"
#include "kv/result.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// How much the result of one operation of `body` counts against the size limit of the answer.
uint64_t BytesReturnedBy(const CommandResult& result, const TxnBody& body);

class TxnTally {
 public:
  // The body outlives the tally.
  TxnTally(const TxnBody& body, const Limits& limits);

  // Takes the result of a BeginTxn or PrepareTxn: kPrepared, or a code that a session records.
  void Add(CommandResult result);
  // Whether the answer is known although some slots may not have voted.
  bool is_settled() const { return settled_.has_value(); }

  struct Decision {
    CommandResult answer;                 // as for a Txn
    std::vector<PreparedSlots> prepares;  // empty unless there are writes to commit
  };
  // Precondition: every slot has voted once, or is_settled().
  Decision Decide() &&;

 private:
  const TxnBody& body_;
  const uint64_t max_bytes_;
  std::vector<sharding::Slot> slots_;   // of each operation
  std::vector<CommandResult> results_;  // likewise
  std::vector<uint64_t> counts_;        // of each range
  std::vector<PreparedSlots> prepares_;
  uint64_t intent_bytes_ = 0;
  uint64_t returned_bytes_ = 0;
  std::optional<CommandResult> failure_;  // of the first operation that has failed
  std::optional<CommandResult> settled_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_TXN_TALLY_H_
