// What the steps of a restore do to a shard.
#ifndef FLOTILLA_KV_RESTORE_RESTORING_H_
#define FLOTILLA_KV_RESTORE_RESTORING_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kv/applied_state.h"
#include "kv/commands/restore_page.h"
#include "kv/result.h"
#include "kv/rows/command_scope.h"
#include "kv/sessions/sessions.h"

namespace flotilla::kv {

// Applies the command at `position` of its entry. A shard that is unfit for this restore answers
// kCompareFailed, with the reason as the value. An error means a damaged engine.
absl::StatusOr<CommandResult> ApplyRestorePage(const RestorePage& page, uint32_t position,
                                               const CommandScope& scope, AppliedState& applied,
                                               Sessions& sessions);

// Whether a session of the page holds an answer that release 0.2.0 cannot read. That release
// applies such a page as invalid, so all replicas must refuse it below cluster version 3.
bool NeedsVersion3(const RestorePage& page);
// The same for the key of a tree, or a field that is too long for a hash.
bool NeedsVersion4(const RestorePage& page, const Limits& limits);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_RESTORE_RESTORING_H_
