// Finds what writes have left behind: index rows of deadlines that their keys no longer have, and
// hashes that a put has replaced (decision 34).
//
// A *pass* compares every row of the deadline index, and then every owner row, with its key. In a
// shard with hashes from before cluster version 3, the pass first gives those their owner rows.
#ifndef FLOTILLA_KV_ROWS_LEFTOVERS_H_
#define FLOTILLA_KV_ROWS_LEFTOVERS_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kv/rows/command_scope.h"

namespace flotilla::kv {

// Continues the pass with up to `checks` rows, and stops at its end. Returns how many leftovers it
// has removed.
absl::StatusOr<uint64_t> RemoveLeftovers(const CommandScope& scope, uint32_t checks);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_LEFTOVERS_H_
