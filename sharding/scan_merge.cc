#include "sharding/scan_merge.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limit.h"

namespace flotilla::sharding {
namespace {

bool IsOf(const std::vector<SlotRange>& slot_ranges, const std::string& key) {
  const Slot slot = SlotOf(key);
  return AnyContains(slot_ranges, {slot, slot});
}

}  // namespace

PageLimits ShareOf(const PageLimits& page, size_t shards) {
  FLOTILLA_LIMIT(uint64_t, kLeastRows, 16, 1);
  FLOTILLA_LIMIT(uint64_t, kLeastBytes, 16 << 10, 1);
  if (shards <= 1) return page;
  const auto share = [shards](uint64_t whole, uint64_t least) {
    return std::min(whole, std::max(least, whole / shards * 3 / 2));
  };
  return {.rows = share(page.rows, kLeastRows), .bytes = share(page.bytes, kLeastBytes)};
}

ScanMerge::ScanMerge(ScanBounds bounds, bool count_only, PageLimits limits)
    : count_only_(count_only),
      limits_(limits),
      range_(std::move(bounds)),
      without_keys_(SlotCover::WithoutKeys(range_.from, range_.to)),
      cover_(without_keys_) {}

void ScanMerge::Take(const SlotRange& slots, const ScanBounds& asked, ShardPage page) {
  const std::optional<SlotRange> slot_range = Overlap(slots, page.slot_range);
  if (!slot_range.has_value()) return;
  Taken taken;
  taken.reach = page.resume_key.value_or(asked.reverse ? asked.from : asked.to);
  taken.slot_ranges =
      page.merged_slots.empty() ? cover_.Add(*slot_range) : cover_.Add(page.merged_slots);
  taken.page = std::move(page);
  if (EndsBefore(taken.reach)) {
    ends_early_ = true;
    Bound() = taken.reach;
  }
  // Of a count that is of other slots as well nobody can tell how much is of these.
  if (count_only_ && taken.slot_ranges != std::vector<SlotRange>{*slot_range})
    taken.slot_ranges.clear();
  for (ScanRow& row : std::exchange(taken.page.rows, {})) {
    if (!IsOf(taken.slot_ranges, row.key)) continue;
    held_bytes_ += row.key.size() + row.value.size();
    rows_.push_back(std::move(row));
  }
  // Every shard returns at least one row, however large.
  if (held_bytes_ / 2 > limits_.bytes) Cut();
  pages_.push_back(std::move(taken));
  if (count_only_) DropOtherCounts();
}

bool ScanMerge::EndsBefore(const std::string& reach) const {
  if (range_.reverse) return reach > range_.from;
  return !reach.empty() && (range_.to.empty() || reach < range_.to);
}

void ScanMerge::DropOtherCounts() {
  std::erase_if(pages_, [this](const Taken& taken) {
    return taken.slot_ranges.empty() || taken.reach != Bound();
  });
  cover_ = without_keys_;
  for (const Taken& taken : pages_) {
    for (const SlotRange& slot_range : taken.slot_ranges) cover_.Add(slot_range);
  }
}

bool ScanMerge::IsInRange(const std::string& key) const {
  return key >= range_.from && (range_.to.empty() || key < range_.to);
}

ScanMerge::Page ScanMerge::Merge() {
  FLOTILLA_CHECK(Missing().empty());
  Cut();
  Page merged{.rows = std::move(rows_)};
  if (ends_early_) merged.resume_key = Bound();
  for (const Taken& taken : pages_) merged.count += taken.page.count;
  return merged;
}

void ScanMerge::Cut() {
  std::erase_if(rows_, [this](const ScanRow& row) { return !IsInRange(row.key); });
  if (std::optional<std::string> end = CutToPage(rows_, range_.reverse, limits_)) {
    ends_early_ = true;
    Bound() = *std::move(end);
  }
  held_bytes_ = 0;
  for (const ScanRow& row : rows_) held_bytes_ += row.key.size() + row.value.size();
}

}  // namespace flotilla::sharding
