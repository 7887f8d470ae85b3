#include "node/merged_page.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <iterator>
#include <utility>

#include "sharding/slot_cover.h"

namespace flotilla::node {

kv::ScanPage MergedPage::ShareOf(const kv::ScanPage& whole, size_t slots) {
  const double rows = static_cast<double>(whole.max_rows * slots) / sharding::kSlotCount;
  return {
      .from = whole.from,
      .to = whole.to,
      .max_rows = std::min(whole.max_rows, static_cast<uint32_t>(rows + 3 * std::sqrt(rows)) + 1),
      .max_bytes =
          std::min(whole.max_bytes, whole.max_bytes * slots / sharding::kSlotCount * 2 + 1),
      .reverse = whole.reverse,
      .keys_only = whole.keys_only};
}

void MergedPage::Add(ShardId shard, kv::ReadResult& page) {
  const sharding::SlotRange slots = page.slot_range.value();
  merged_.view_slot_ranges.push_back(slots);
  slots_ += slots.last.value - slots.first.value + 1U;
  std::ranges::move(page.rows, std::back_inserter(merged_.rows));
  if (page.resume_key.has_value())
    unfinished_.push_back({shard, slots, *std::move(page.resume_key)});
}

std::vector<MergedPage::Unfinished>::iterator MergedPage::EarliestEnd() {
  return std::ranges::min_element(unfinished_, std::bind_front(&MergedPage::ComesBefore, this),
                                  &Unfinished::resume_key);
}

std::optional<ShardId> MergedPage::RemoveShortPart() {
  if (unfinished_.empty()) return std::nullopt;
  const auto end = EarliestEnd();
  size_t rows = 0;
  size_t bytes = 0;
  for (const std::optional<kv::Row>& row : merged_.rows) {
    if (!IsWithin(*end, row->key)) continue;
    ++rows;
    bytes += row->key.size() + row->value.size();
  }
  if (rows * sharding::kSlotCount >= whole_.max_rows * slots_ ||
      2 * bytes * sharding::kSlotCount >= whole_.max_bytes * slots_)
    return std::nullopt;
  // The keys of a slot must come from one state.
  std::erase_if(merged_.rows,
                [&](const auto& row) { return end->slots.Contains(sharding::SlotOf(row->key)); });
  std::erase(merged_.view_slot_ranges, end->slots);
  const ShardId shard = end->shard;
  unfinished_.erase(end);
  return shard;
}

kv::ReadResult MergedPage::Finish() && {
  std::vector<std::optional<kv::Row>>& rows = merged_.rows;
  if (const auto end = EarliestEnd(); end != unfinished_.end()) {
    std::erase_if(rows, [&](const auto& row) { return !IsWithin(*end, row->key); });
    merged_.resume_key = std::move(end->resume_key);
  }
  std::ranges::sort(rows,
                    [this](const auto& a, const auto& b) { return ComesBefore(a->key, b->key); });
  size_t fit = 0;
  for (size_t bytes = 0;
       fit < rows.size() && fit < whole_.max_rows && (fit == 0 || bytes < whole_.max_bytes);
       ++fit) {
    bytes += rows[fit]->key.size() + rows[fit]->value.size();
  }
  if (fit < rows.size()) merged_.resume_key = rows[whole_.reverse ? fit - 1 : fit]->key;
  rows.resize(fit);
  std::ranges::sort(merged_.view_slot_ranges, {}, &sharding::SlotRange::first);
  sharding::JoinAdjacent(merged_.view_slot_ranges);
  return std::move(merged_);
}

}  // namespace flotilla::node
