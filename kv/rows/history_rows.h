// The rows of changes and of kept ranges (kv/history.h; docs/formats.md, "Rows"). Their times are
// session times, which pass only while the shard has a leader.
#ifndef FLOTILLA_KV_ROWS_HISTORY_ROWS_H_
#define FLOTILLA_KV_ROWS_HISTORY_ROWS_H_

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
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

// Returns the ranges that a shard may keep in place of `id`, from the narrowest on. Each contains
// it and has short bounds, and the last has all keys.
std::array<RangeRowId, 3> WiderRanges(const RangeRowId& id);

// The changes of one range that it has saved from the trimming of the shard's history.
struct SavedChanges {
  uint64_t floor = 0;  // they are all that were trimmed after this revision
  // Their rows have the numbers in [begin, end).
  uint64_t begin = 0;
  uint64_t end = 0;
  uint64_t bytes = 0;
  uint64_t oldest_ms = 0;  // the time of the first

  uint64_t count() const { return end - begin; }
  static void Fields(auto& self, auto& codec) {
    codec(self.floor, self.begin, self.end, self.bytes, self.oldest_ms);
  }
};

struct RangeRow {
  uint64_t start = 0;  // every change after this revision was recorded
  uint64_t renewed_ms = 0;
  // The user who is charged for the range. It has none, nor the fields below, until it is renewed
  // under cluster version 4.
  std::optional<std::string> user{};
  bool is_widened = false;  // it is kept in place of narrower ranges
  SavedChanges saved{};
};
std::string SavedChangeRowKey(const RangeRow& range, uint64_t number);
std::string EncodeRangeRow(const RangeRow& row);
absl::StatusOr<RangeRow> DecodeRangeRow(std::string_view bytes);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_HISTORY_ROWS_H_
