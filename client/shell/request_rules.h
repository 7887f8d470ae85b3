// Rules of the cluster that the client, Transact and the fake apply themselves. They are inline
// because the fake sees only the library's exported names.
#ifndef FLOTILLA_CLIENT_SHELL_REQUEST_RULES_H_
#define FLOTILLA_CLIENT_SHELL_REQUEST_RULES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/decimal.h"
#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla::client {

// The highest limits that a cluster can have (docs/limitations.md).
inline constexpr size_t kMaxBatchGetKeys = 1000;
inline constexpr size_t kMaxTxnOperations = 4096;  // and as many conditions on keys
inline constexpr size_t kMaxTxnRanges = 16;
inline constexpr size_t kMaxCommandBytes = 4 << 20;

// Takes ReadOptions or ScanOptions.
Status CheckSnapshotLevel(const auto& options) {
  if (!options.snapshot || options.level != ReadLevel::kStale) return Status();
  return Status(StatusCode::kInvalidArgument, "a snapshot read cannot be stale",
                reason::kInvalidRequest);
}

inline StatusOr<int64_t> Incremented(std::string_view value, int64_t delta) {
  const std::optional<int64_t> before = ParseDecimal(value);
  if (!before.has_value()) {
    return Status(StatusCode::kFailedPrecondition, "the value is not a number",
                  reason::kNotANumber);
  }
  const std::optional<int64_t> after = AddExactly(*before, delta);
  if (!after.has_value()) {
    return Status(StatusCode::kOutOfRange, "the result does not fit a signed 64-bit integer",
                  "NUMBER_OVERFLOW");
  }
  return *after;
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_REQUEST_RULES_H_
