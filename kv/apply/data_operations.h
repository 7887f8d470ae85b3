// What each data operation does to the keys of a shard, and what it answers.
#ifndef FLOTILLA_KV_APPLY_DATA_OPERATIONS_H_
#define FLOTILLA_KV_APPLY_DATA_OPERATIONS_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/commands/operations.h"
#include "kv/result.h"
#include "kv/rows/command_scope.h"

namespace flotilla::kv {

// Takes a valid operation of Role::kData, other than BeginTxn, whose slot the shard owns. The
// result has kLocked, or a code that a session records (IsRecorded). An error means a damaged
// engine.
absl::StatusOr<CommandResult> ApplyDataOperation(const Operation& operation,
                                                 const CommandScope& scope);

// The two halves of a Txn. They do not look at locks, and stop once the entry's budget has spent
// more than `spent_max`: the conditions then fail, and the operations give kTooLarge.
absl::StatusOr<bool> ConditionsHold(const std::vector<Condition>& conditions,
                                    const CommandScope& scope, uint64_t spent_max);
absl::StatusOr<CommandResult> ApplyAllOrNone(const std::vector<SimpleOperation>& operations,
                                             const CommandScope& scope, uint64_t spent_max);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_APPLY_DATA_OPERATIONS_H_
