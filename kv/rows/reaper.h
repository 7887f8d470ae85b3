// Deletes expired keys and leases, and the fields of dropped hashes.
#ifndef FLOTILLA_KV_ROWS_REAPER_H_
#define FLOTILLA_KV_ROWS_REAPER_H_

#include <cstdint>

#include "absl/status/status.h"
#include "kv/rows/command_scope.h"

namespace flotilla::kv {

// Works through up to `rows` due rows of each deadline index, and as many fields.
absl::Status ReapRows(const CommandScope& scope, uint32_t rows);

// Brings ExpiryState::FirstDeadline() up to date. A deadline that was removed would otherwise
// keep the shard ticking, and waiting for clocks after an outage, until its time had come.
absl::Status FindFirstDeadline(const CommandScope& scope);

// Keeps the shard's clock running until the next FindFirstDeadline, even if no row is due. The TTL
// of an intent counts from its prepare, but its index row is written only after the commit.
void KeepClockRunning(const CommandScope& scope);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_REAPER_H_
