// Turns the changes of a transaction's trial run into intents, and applies those at its commit. An
// error means a damaged engine.
#ifndef FLOTILLA_KV_APPLY_INTENTS_H_
#define FLOTILLA_KV_APPLY_INTENTS_H_

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/txn_rows.h"
#include "kv/txn_state.h"
#include "storage/engine.h"

namespace flotilla::kv {

struct CollectedIntents {
  std::vector<Intent> intents;
  uint64_t bytes = 0;  // of their keys, values and fields
};

// `writes` has the key of each write that the run has tried, in order. The intents come in the
// order of each key's last one. `before` has the rows without the changes.
absl::StatusOr<CollectedIntents> CollectIntents(std::span<const std::string_view> writes,
                                                const storage::WriteBatch& changes,
                                                const CommandScope& before);

// Both act on those of the part's intents whose keys the shard still owns. ApplyIntents also
// records their changes, unless the part is recorded already.
absl::Status RecordChangesOf(const TxnPart& part, const TxnRows& txns, const CommandScope& scope);
absl::Status ApplyIntents(const TxnPart& part, const TxnRows& txns, const CommandScope& scope);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_APPLY_INTENTS_H_
