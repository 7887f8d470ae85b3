// Runs the commands of kv/redis/ on the rows of a shard.
#ifndef FLOTILLA_KV_APPLY_REDIS_CALLS_H_
#define FLOTILLA_KV_APPLY_REDIS_CALLS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/applied_state.h"
#include "kv/commands/redis_call.h"
#include "kv/result.h"
#include "kv/rows/command_scope.h"

namespace flotilla::kv {

// All take a valid call. An error is the engine's.
absl::StatusOr<CommandResult> ApplyRedisCall(const redis::Call& call, const CommandScope& scope,
                                             uint64_t most_bytes = redis::kHandledBytesMax);
// For commands that a script has seen succeed. If one fails here, because the node's size limits
// are wider than the shard's, all are undone. Their replies are left empty. If the last command
// stores a key, the result has its version.
absl::StatusOr<CommandResult> ApplyRedisEffects(const redis::Call& call, const CommandScope& scope,
                                                uint64_t most_bytes = redis::kHandledBytesMax);
absl::StatusOr<std::vector<std::string>> ReadRedisCall(const redis::Call& call, uint32_t keyspace,
                                                       const storage::StateReader& state,
                                                       const AppliedState& as_of);
absl::StatusOr<std::vector<std::string>> ReadCopies(const redis::CopyKeys& read, uint32_t keyspace,
                                                    const storage::StateReader& state,
                                                    const AppliedState& as_of);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_APPLY_REDIS_CALLS_H_
