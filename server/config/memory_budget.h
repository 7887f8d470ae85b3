// Divides --memory among caches and buffers (docs/resources.md#memory).
#ifndef FLOTILLA_SERVER_CONFIG_MEMORY_BUDGET_H_
#define FLOTILLA_SERVER_CONFIG_MEMORY_BUDGET_H_

#include <cstdint>

#include "absl/status/status.h"
#include "server/config/configuration.h"

namespace flotilla::server {

// Fills in the derived settings that were not given, and the limits that have no setting. Adds a
// warning if the result does not fit. Fails with kInvalidArgument if --memory is too small.
absl::Status DivideMemory(uint64_t available_bytes, Configuration* configuration);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CONFIG_MEMORY_BUDGET_H_
