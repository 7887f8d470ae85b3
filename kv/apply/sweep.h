// Deletes the rows that a shard has lost in a split, a page at a time.
#ifndef FLOTILLA_KV_APPLY_SWEEP_H_
#define FLOTILLA_KV_APPLY_SWEEP_H_

#include "absl/status/statusor.h"
#include "kv/applied_state.h"
#include "kv/commands/operations.h"
#include "kv/result.h"
#include "kv/rows/command_scope.h"

namespace flotilla::kv {

// An error means a damaged engine.
absl::StatusOr<CommandResult> Sweep(const SweepShard& sweep, const CommandScope& scope,
                                    AppliedState& applied);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_APPLY_SWEEP_H_
