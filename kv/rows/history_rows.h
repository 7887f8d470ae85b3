// The rows of changes and of kept ranges (kv/history.h; docs/formats.md, "Rows"). Their times are
// session times, which pass only while the shard has a leader.
#ifndef FLOTILLA_KV_ROWS_HISTORY_ROWS_H_
#define FLOTILLA_KV_ROWS_HISTORY_ROWS_H_

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kv/history.h"

namespace flotilla::kv {

// All change rows are in [ChangeRowKey(0), ChangeRowsEnd).
std::string ChangeRowKey(uint64_t revision);
std::string ChangeRowsEnd();

struct ChangeRow {
  uint64_t time_ms = 0;
  Change change;
};
std::string EncodeChangeRow(const ChangeRow& row);
absl::StatusOr<ChangeRow> DecodeChangeRow(std::string_view bytes);

// The default stands for all keys.
struct RangeRowId {
  std::string from{};
  std::string to{};  // empty: no end

  friend auto operator<=>(const RangeRowId&, const RangeRowId&) = default;
};
// All range rows are in [RangeRowKey({}), RangeRowsEnd).
std::string RangeRowKey(const RangeRowId& id);
std::string RangeRowsEnd();
absl::StatusOr<RangeRowId> DecodeRangeRowKey(std::string_view row_key);

struct RangeRow {
  uint64_t start = 0;  // every change after this revision was recorded
  uint64_t renewed_ms = 0;
};
std::string EncodeRangeRow(const RangeRow& row);
absl::StatusOr<RangeRow> DecodeRangeRow(std::string_view bytes);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_HISTORY_ROWS_H_
