#include "kv/rows/kept_ranges.h"

#include <iterator>
#include <memory>
#include <utility>

#include "base/status_macros.h"
#include "kv/history.h"
#include "kv/rows/change_log.h"

namespace flotilla::kv {

namespace {

// Whether a range that ends at `to` contains `key` or ends just before it.
bool Reaches(const std::string& to, const std::string& key) { return to.empty() || key <= to; }

// A node that reads the changes of many ranges at once learns from this which of them have gaps.
void RecordLapse(const CommandScope& scope, const RangeRowId& id) {
  RecordChange(scope.AsNewCommand(), Change::Type::kLapse,
               {.key = id.from, .value = id.to, .version = scope.revision + 1});
  ++scope.revision;
}

}  // namespace

absl::Status KeptRanges::Load(const storage::StateReader& state) {
  const std::unique_ptr<storage::RowIterator> rows = state.NewIterator();
  for (rows->Seek(RangeRowKey({})); rows->Valid() && rows->key() < RangeRowsEnd(); rows->Next()) {
    FLOTILLA_ASSIGN_OR_RETURN(const RangeRowId id, DecodeRangeRowKey(rows->key()));
    FLOTILLA_ASSIGN_OR_RETURN(ranges_[id], DecodeRangeRow(rows->value()));
    AddToUnion(id);
  }
  return rows->status();
}

bool KeptRanges::Covers(std::string_view key) const {
  const auto next = union_.upper_bound(key);
  if (next == union_.begin()) return false;
  const auto& [from, to] = *std::prev(next);
  return IsInRange(key, from, to);
}

void KeptRanges::Keep(const CommandScope& scope, RangeRowId id) {
  if (ranges_.size() >= kMaxRanges && !ranges_.contains(id)) id = {};
  const auto [kept, is_new] = ranges_.try_emplace(id);
  if (is_new) kept->second.start = ++scope.revision;
  kept->second.renewed_ms = scope.recording.time_ms;
  scope.rows.Put(RangeRowKey(id), EncodeRangeRow(kept->second));
  scope.recording.history->ranges = ranges_.size();
  if (is_new) AddToUnion(std::move(id));
}

bool KeptRanges::Lapse(const CommandScope& scope, const TrimHistory& trim) {
  uint32_t dropped = 0;
  for (auto range = ranges_.begin(); range != ranges_.end() && dropped < trim.rows;) {
    if (scope.recording.time_ms - range->second.renewed_ms <= trim.keep_ms) {
      ++range;
      continue;
    }
    scope.rows.Delete(RangeRowKey(range->first));
    RecordLapse(scope, range->first);
    range = ranges_.erase(range);
    ++dropped;
  }
  if (dropped == 0) return true;
  scope.recording.history->ranges = ranges_.size();
  union_.clear();
  for (const auto& [id, row] : ranges_) AddToUnion(id);
  return dropped < trim.rows;
}

void KeptRanges::DropAll(const CommandScope& scope) {
  if (empty()) return;
  for (const auto& [id, row] : ranges_) scope.rows.Delete(RangeRowKey(id));
  RecordLapse(scope, {});
  scope.recording.history->ranges = 0;
  *this = {};
}

void KeptRanges::AddToUnion(RangeRowId id) {
  auto other = union_.upper_bound(id.from);
  if (other != union_.begin() && Reaches(std::prev(other)->second, id.from)) {
    id.from = (--other)->first;
  }
  for (; other != union_.end() && Reaches(id.to, other->first); other = union_.erase(other)) {
    if (!id.to.empty() && Reaches(other->second, id.to)) id.to = other->second;
  }
  union_.emplace(std::move(id.from), std::move(id.to));
}

}  // namespace flotilla::kv
