#include "tests/simulation/repair/disk_damage.h"

#include <algorithm>
#include <map>

#include "base/coding.h"
#include "storage/leveldb/leveldb_table_check.h"
#include "storage/wal/log_format.h"
#include "storage/wal/log_items.h"

namespace flotilla::simulation {

void DiskDamage::HitTables(NodeIndex node) {
  // No checksum covers the padding in a table's footer.
  constexpr uint64_t kFooterBytes = 48;
  SimDisk& disk = run_.host->machine(node).disk();
  std::map<std::string, std::vector<DamagePlace>> by_dir;
  for (const DamagePlace& place : DamagePlaces(disk, "/data/shards"))
    by_dir[ParentDir(place.path)].push_back(place);
  for (const auto& [dir, places] : by_dir) {
    if (random_.Chance(1, 4)) continue;
    const DamagePlace& place = random_.Pick(places);
    // The index and the filter are at the end, and LevelDB reads them only once.
    const uint64_t span = random_.Chance(1, 3) ? std::min<uint64_t>(place.size, 150) : place.size;
    const uint64_t offset = place.size - 1 - random_.Below(span);
    Hit(node, place.path, offset);
    if (storage::IsLevelDBTable(place.path) && offset + kFooterBytes < place.size)
      tables_.emplace_back(node, place.path);
  }
}

void DiskDamage::HitLog(NodeIndex node) {
  std::vector<Batch> batches = BatchesOf(node);
  const auto is_committed = [&](const Batch& batch) {
    return std::ranges::all_of(batch.entries, [&](auto entry) { return IsCommitted(node, entry); });
  };
  // The tables lack the newest entries.
  std::ranges::reverse(batches);
  if (random_.Chance(1, 2)) batches.resize(std::min<size_t>(batches.size(), 6));
  random_.Shuffle(batches);
  for (const Batch& batch : batches) {
    if (std::ranges::any_of(batch.entries, [&](auto entry) { return destroyed_.contains(entry); }))
      continue;
    if (!is_committed(batch) && std::exchange(has_hit_uncommitted_, true)) continue;
    destroyed_.insert(batch.entries.begin(), batch.entries.end());
    run_.record.Mark("repair.log_damaged");
    return Hit(node, batch.path, batch.offset + random_.Below(batch.bytes));
  }
}

void DiskDamage::HitIdentity(NodeIndex node) {
  const std::string path = random_.Chance(1, 2) ? "/data/IDENTITY" : "/data/PEERS";
  const size_t size = run_.host->machine(node).disk().Peek(path).size();
  if (size > 0) Hit(node, path, random_.Below(size));
}

std::string DiskDamage::WhatRemains() const {
  const SimDisk::Inspection inspection;
  for (const auto& [node, path] : tables_) {
    // The name may belong to a new file by now.
    SimDisk& disk = run_.host->machine(node).disk();
    if (disk.Peek(path).empty()) continue;
    if (!storage::CheckLevelDBTable(disk, path).ok() ||
        !storage::CheckLevelDBIndex(disk, path).value_or(false))
      return "node " + std::to_string(node) + " keeps the damaged table " + path;
  }
  return "";
}

std::vector<DiskDamage::Batch> DiskDamage::BatchesOf(NodeIndex node) const {
  const SimDisk& disk = run_.host->machine(node).disk();
  std::vector<Batch> batches;
  for (const DamagePlace& place : DamagePlaces(disk, "/data/log")) {
    const std::string_view segment = disk.Peek(place.path).substr(0, place.size);
    const auto header = storage::DecodeSegmentHeader(segment.substr(0, storage::kLogBlockBytes));
    for (uint64_t at = storage::kLogBlockBytes; header.ok() && at < segment.size();) {
      const auto bytes = storage::ClaimedBatchBytes(segment.substr(at), header->salt);
      const std::string_view whole = segment.substr(at, bytes.value_or(0));
      if (!bytes.has_value() || whole.size() < *bytes) break;
      const auto view = storage::DecodeBatch(whole);
      if (!view.ok()) break;
      Batch batch{.path = place.path,
                  .offset = at,
                  .bytes = static_cast<uint64_t>(view->items.end() - whole.begin())};
      Decoder in(view->items);
      for (uint32_t i = 0; i < view->header.item_count; ++i) {
        const storage::Item item = storage::DecodeItem(whole, in).value();
        for (const auto& frame : item.entries)
          batch.entries.emplace_back(item.header.group, frame.index);
      }
      if (view->header.item_count > 0) batches.push_back(std::move(batch));
      at += *bytes;
    }
  }
  return batches;
}

bool DiskDamage::IsCommitted(NodeIndex node, const EntryId& entry) const {
  const auto replica = run_.host->ReplicaOf(node, entry.first);
  return replica.has_value() && entry.second <= replica->raft.commit;
}

void DiskDamage::Hit(NodeIndex node, const std::string& path, uint64_t offset) {
  run_.record.Trace("damage of " + std::to_string(node) + " at " + path + " + " +
                    std::to_string(offset));
  run_.atlas->NoteDamage(node);
  SimDisk& disk = run_.host->machine(node).disk();
  (random_.Chance(1, 4) ? disk.LoseSector(path, offset)
                        : disk.FlipBit(path, offset, static_cast<uint32_t>(random_.Below(8))))
      .IgnoreError();
}

}  // namespace flotilla::simulation
