#include "node/merged_page.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

#include "sharding/scan_merge.h"
#include "sharding/slot_cover.h"

namespace flotilla::node {

kv::ScanPage MergedPage::PartFor(const kv::ScanPage& whole, size_t slots) {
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

size_t MergedPage::Add(ShardId shard, const sharding::SlotRange& slots,
                       std::span<std::optional<kv::Row>> rows,
                       std::optional<std::string> resume_key) {
  merged_.covered_slots.push_back(slots);
  slots_ += slots.size();
  if (resume_key.has_value()) unfinished_.push_back({shard, slots, *std::move(resume_key)});
  size_t bytes = 0;
  for (std::optional<kv::Row>& row : rows) {
    bytes += row->key.size() + row->value.size();
    merged_.rows.push_back(std::move(row));
  }
  return bytes;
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
  std::erase(merged_.covered_slots, end->slots);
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
  const auto row_of = [](const std::optional<kv::Row>& row) -> const kv::Row& { return *row; };
  if (auto end =
          sharding::CutToPage(rows, whole_.reverse, {whole_.max_rows, whole_.max_bytes}, row_of)) {
    merged_.resume_key = std::move(end);
  }
  std::ranges::sort(merged_.covered_slots, {}, &sharding::SlotRange::first);
  sharding::JoinAdjacent(merged_.covered_slots);
  return std::move(merged_);
}

}  // namespace flotilla::node
