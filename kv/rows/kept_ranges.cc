#include "kv/rows/kept_ranges.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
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

// The index has the bounds twice.
Usage MemoryOf(const RangeRowId& id) {
  constexpr uint64_t kBytesPerRange = 384;
  return {1, kBytesPerRange + 2 * (id.from.size() + id.to.size())};
}

}  // namespace

absl::Status KeptRanges::Load(const storage::StateReader& state) {
  const std::unique_ptr<storage::RowIterator> rows = state.NewIterator();
  for (rows->Seek(RangeRowKey({})); rows->Valid() && rows->key() < RangeRowsEnd(); rows->Next()) {
    FLOTILLA_ASSIGN_OR_RETURN(const RangeRowId id, DecodeRangeRowKey(rows->key()));
    FLOTILLA_ASSIGN_OR_RETURN(ranges_[id], DecodeRangeRow(rows->value()));
    AddToUnion(id);
  }
  for (const Range& range : ranges_) Charge(range);
  return rows->status();
}

bool KeptRanges::Covers(std::string_view key) const {
  const auto next = union_.upper_bound(key);
  if (next == union_.begin()) return false;
  const auto& [from, to] = *std::prev(next);
  return IsInRange(key, from, to);
}

void KeptRanges::Charge(const Range& range) {
  const auto& [id, row] = range;
  (row.is_widened ? widened_ : exact_).Add(row.user.value_or(""), MemoryOf(id));
  saved_.Add(row.user.value_or(""), {.bytes = row.saved.bytes});
}

void KeptRanges::Refund(const Range& range) {
  const auto& [id, row] = range;
  (row.is_widened ? widened_ : exact_).Remove(row.user.value_or(""), MemoryOf(id));
  saved_.Remove(row.user.value_or(""), {.bytes = row.saved.bytes});
}

std::optional<RangeRowId> KeptRanges::Widen(const CommandScope& scope, const RangeRowId& id) const {
  FLOTILLA_LIMIT(uint64_t, kWidenedPerLength, 64, 1);
  if (ranges_.contains(id)) return std::nullopt;
  const uint64_t slots = scope.slot_range.last.value - scope.slot_range.first.value + 1;
  const Usage limit{kMaxRanges, kMaxBytesOfAllShards / sharding::kSlotCount * slots};
  if (exact_.HasRoom(scope.user, limit)) return std::nullopt;
  Usage widened_limit{.bytes = Usage::kUnlimited};
  for (const RangeRowId& wider : WiderRanges(id)) {
    widened_limit.count += kWidenedPerLength;
    const auto kept = ranges_.find(wider);
    const bool is_in_use = kept != ranges_.end() && kept->second.is_widened;
    if (is_in_use || widened_.HasRoom(scope.user, widened_limit)) return wider;
  }
  return RangeRowId();
}

void KeptRanges::Keep(const CommandScope& scope, RangeRowId id) {
  const bool has_shares = scope.cluster_version >= kVersionWithFairShares;
  if (!has_shares && ranges_.size() >= kMaxRanges && !ranges_.contains(id)) id = {};
  const std::optional<RangeRowId> wider = has_shares ? Widen(scope, id) : std::nullopt;
  if (wider.has_value()) id = *wider;
  const auto [kept, is_new] = ranges_.try_emplace(id);
  if (is_new) kept->second.start = ++scope.revision;
  if (!is_new) Refund(*kept);
  RangeRow& row = kept->second;
  row.renewed_ms = scope.recording.time_ms;
  row.is_widened |= wider.has_value();
  if (has_shares && !row.user.has_value()) {
    row.user = scope.user;
    row.saved.floor = std::max(row.start, scope.recording.history->floor);
  }
  Charge(*kept);
  scope.rows.Put(RangeRowKey(id), EncodeRangeRow(row));
  scope.recording.history->ranges = ranges_.size();
  if (is_new) AddToUnion(std::move(id));
}

bool KeptRanges::Lapse(const CommandScope& scope, const TrimHistory& trim) {
  uint64_t dropped = 0;
  bool has_dropped_widened = false;
  for (auto range = ranges_.begin(); range != ranges_.end() && dropped < trim.rows;) {
    if (scope.recording.time_ms - range->second.renewed_ms <= trim.keep_ms) {
      ++range;
      continue;
    }
    scope.rows.Delete(RangeRowKey(range->first));
    RecordLapse(scope, range->first);
    has_dropped_widened |= range->second.is_widened;
    dropped += range->second.saved.count();
    DropSaved(scope, range->second);
    Refund(*range);
    range = ranges_.erase(range);
    ++dropped;
  }
  if (dropped == 0) return true;
  // Watches know only their own ranges, so all of them must check whether they have relied on it.
  if (has_dropped_widened) RecordLapse(scope, {});
  scope.recording.history->ranges = ranges_.size();
  union_.clear();
  for (const auto& [id, row] : ranges_) AddToUnion(id);
  return dropped < trim.rows;
}

void KeptRanges::DropAll(const CommandScope& scope) {
  for (auto& [id, row] : ranges_) {
    DropSaved(scope, row);
    scope.rows.Delete(RangeRowKey(id));
  }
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
