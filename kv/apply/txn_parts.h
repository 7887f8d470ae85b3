// What a transaction does to the keys of one shard. All keys of `body` are the shard's own, and an
// error means a damaged engine.
#ifndef FLOTILLA_KV_APPLY_TXN_PARTS_H_
#define FLOTILLA_KV_APPLY_TXN_PARTS_H_

#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/commands/txn_operations.h"
#include "kv/result.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/txn_rows.h"
#include "kv/txn_state.h"

namespace flotilla::kv {

// Runs a transaction that concerns no other shard. The result is that of a Txn, or kLocked.
absl::StatusOr<CommandResult> CommitAtOnce(const TxnBody& body, const CommandScope& scope);

struct PreparedPart {
  CommandResult result;  // as for PrepareTxn; the caller fills in the vote's id and position
  // These are set if the result is kPrepared.
  TxnPart part{};
  std::vector<Intent> intents{};
};
// Changes no row. The versions of the intents advance the revision.
absl::StatusOr<PreparedPart> PreparePart(const TxnBody& body, const sharding::SlotRange& slots,
                                         const CommandScope& scope);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_APPLY_TXN_PARTS_H_
