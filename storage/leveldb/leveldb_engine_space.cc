// How LevelDBEngine measures the space of deleted rows, and gives it back.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "storage/leveldb/leveldb_engine.h"
#include "storage/leveldb/leveldb_garbage.h"
#include "storage/leveldb/leveldb_reader.h"

namespace flotilla::storage {
namespace {

// With so many samples, the share of garbage errs by less than 0.045 (one standard deviation).
FLOTILLA_LIMIT(uint64_t, kGarbageSamples, 128, 24);
// So many are enough to see that there is little, which is the rule.
FLOTILLA_LIMIT(uint64_t, kFewGarbageSamples, 24, 8);

// The size of the next range to compact. It is written again before it is removed, so the less
// space there is, the smaller it must be.
uint64_t PartBytes(uint64_t free_bytes) {
  FLOTILLA_LIMIT(uint64_t, kPartBytes, 16 << 20, 512);
  return std::min(kPartBytes, free_bytes / 4);
}

}  // namespace

absl::StatusOr<ManifestContents> LevelDBEngine::ReadTables(const LevelDBDatabase& open) const {
  const ManifestPosition position = open.env->manifest();
  FLOTILLA_ASSIGN_OR_RETURN(
      const std::string manifest,
      ReadWholeFile(opener_.world.disk, JoinPath(dir_, LevelDBManifestName(position.number))));
  return ReadManifest(manifest, position.synced_bytes);
}

absl::StatusOr<SpaceUse> LevelDBEngine::MeasureSpace() const {
  FLOTILLA_ASSIGN_OR_RETURN(const std::shared_ptr<LevelDBDatabase> open, database());
  // A compaction has failed, and no other will run. kAborted tells the owner to ask Flush why.
  if (const absl::Status writable = open->env->CheckWritable(); !writable.ok()) {
    return absl::AbortedError(writable.message());
  }
  measured_index_ = open->env->durability().written().index.value();
  const LevelDBEnv::RemovalPause pause(*open->env);
  FLOTILLA_ASSIGN_OR_RETURN(const ManifestContents contents, ReadTables(*open));
  const std::vector<uint64_t> tables = contents.TablesOfPart("", std::nullopt);
  SpaceUse use;
  for (const uint64_t table : tables) use.bytes += contents.tables.at(table).bytes;
  GarbageSampler sampler(*open, opener_.world.files, dir_, contents);
  FLOTILLA_ASSIGN_OR_RETURN(use.garbage_bytes, sampler.Estimate(tables, kFewGarbageSamples));
  if (use.garbage_bytes >= use.bytes / 10) {
    FLOTILLA_ASSIGN_OR_RETURN(use.garbage_bytes, sampler.Estimate(tables, kGarbageSamples));
  }
  use.live_keys = sampler.TakeLiveKeys();
  return use;
}

absl::StatusOr<SpaceUse> LevelDBEngine::MeasurePart(const std::string& from) const {
  FLOTILLA_ASSIGN_OR_RETURN(const std::shared_ptr<LevelDBDatabase> open, database());
  const LevelDBEnv::RemovalPause pause(*open->env);
  FLOTILLA_ASSIGN_OR_RETURN(const ManifestContents contents, ReadTables(*open));
  const uint64_t free = opener_.world.disk.FreeBytes(dir_).value_or(0);
  SpaceUse use{.next = contents.EndOfPart(from, PartBytes(free))};
  const std::vector<uint64_t> tables = contents.TablesOfPart(from, use.next);
  for (const uint64_t table : tables) use.bytes += contents.tables.at(table).bytes;
  GarbageSampler sampler(*open, opener_.world.files, dir_, contents);
  FLOTILLA_ASSIGN_OR_RETURN(use.garbage_bytes, sampler.Estimate(tables, kGarbageSamples));
  return use;
}

// Works in parts, because it blocks LevelDB's other compactions, which writes may be waiting for.
std::optional<std::string> LevelDBEngine::ReclaimSpace(const std::string& from) {
  MutexLock reclaiming(reclaim_mu_);
  const absl::StatusOr<std::shared_ptr<LevelDBDatabase>> open = database();
  if (!open.ok()) return std::nullopt;
  if (!CheckSpaceToCompact().ok()) {
    if (FlushNewDeletions(**open)) opener_.world.compaction_room.AllowEarlyTry(dir_);
    return from;
  }
  const uint64_t free = opener_.world.disk.FreeBytes(dir_).value_or(0);
  const uint64_t part_bytes = PartBytes(free);
  if (part_bytes < options_.table_bytes / 4 || (*open)->env->LacksInodes()) return from;
  // A large flush takes the compaction's room, until the owner has released the log behind it.
  if ((*open)->env->BytesToFlush() > free / 4 && FlushNewDeletions(**open)) return from;
  // The latest deletions are still in the memtable.
  if (from.empty() || Durable().index < LogIndex(measured_index_.load())) {
    if (!FlushBeforeCompaction(**open)) return from;
  }
  const absl::StatusOr<ManifestContents> contents = ReadTables(**open);
  if (!contents.ok()) return std::nullopt;
  std::optional<std::string> end = contents->EndOfPart(from, part_bytes);
  CompactWholly(**open, from, end, contents->TablesOfPart(from, end));
  return end;
}

bool LevelDBEngine::SkipsManyRows() const {
  // The syncs of a flush and its compactions take as long as writing this much.
  FLOTILLA_LIMIT(uint64_t, kLeastCompactionBytes, 4 << 20, 256);
  // The lock is held while the database is reopened.
  if (!database_mu_.TryLock()) return false;
  const LevelDBDatabase* const open = database_.ok() ? database_->get() : nullptr;
  const uint64_t cost = open == nullptr ? 0 : open->skipped.cost();
  const bool is_due = cost >= kLeastCompactionBytes &&
                      cost >= open->env->durability().filling_bytes() +
                                  open->env->plan().BytesToCompactKey(options_.table_bytes);
  const bool lacks_filter = open != nullptr && open->table_without_filter != 0;
  database_mu_.Unlock();
  return is_due || lacks_filter;
}

void LevelDBEngine::CompactSkippedRows() {
  MutexLock reclaiming(reclaim_mu_);
  const absl::StatusOr<std::shared_ptr<LevelDBDatabase>> open = database();
  if (!open.ok()) return;
  const uint64_t without_filter = (*open)->table_without_filter.exchange(0);
  const std::string key = (*open)->skipped.TakeSample();
  // Faster reads are not worth a full disk.
  const uint64_t needed = options_.reserved_disk_bytes + options_.compaction_room_bytes +
                          2 * (*open)->env->plan().BytesToCompactKey(options_.table_bytes);
  if ((key.empty() && without_filter == 0) ||
      opener_.world.disk.FreeBytes(dir_).value_or(0) < needed)
    return;
  if (!CheckSpaceToCompact().ok() || !FlushBeforeCompaction(**open)) return;
  const absl::StatusOr<ManifestContents> contents = ReadTables(**open);
  if (!contents.ok()) return;
  if (const auto table = contents->tables.find(without_filter); table != contents->tables.end())
    return RewriteTable(**open, table->second.last_key);
  // Only the deepest table with the key can be left as it is. It may span the whole shard, so
  // the range is only that key.
  const auto depth = [&key](const auto& table) {
    return std::pair(table.second.first_key <= key && key <= table.second.last_key,
                     table.second.level);
  };
  const auto deepest = std::ranges::max_element(contents->tables, {}, depth);
  if (key.empty() || deepest == contents->tables.end() || !depth(*deepest).first) return;
  CompactWholly(**open, key, key, {deepest->first});
  // Reads have gone on skipping the same rows meanwhile.
  (*open)->skipped.TakeSample();
}

void LevelDBEngine::RewriteTable(LevelDBDatabase& open, const std::string& key) {
  if (!ReserveSpaceToFlush(*open.env).ok()) return;
  if (key != kAppliedKey && !Touch(open, key).ok()) return;
  FlushAndWait(open);
  CompactPart(open, key, key);
}

bool LevelDBEngine::FlushBeforeCompaction(LevelDBDatabase& open) {
  if (!ReserveSpaceToFlush(*open.env).ok()) return false;
  // The deletions go first, so that a compaction that was put off has less to write.
  if (!FlushNewDeletions(open)) WriteNow(open, nullptr).IgnoreError();
  FlushAndWait(open);
  return true;
}

void LevelDBEngine::CompactWholly(LevelDBDatabase& open, const std::string& from,
                                  const std::optional<std::string>& end,
                                  const std::vector<uint64_t>& tables) {
  CompactPart(open, from, end);
  if (!TouchTablesWithGarbage(open, tables, end).value_or(false)) return;
  FlushAndWait(open);
  CompactPart(open, from, end);
}

void LevelDBEngine::CompactPart(LevelDBDatabase& open, const std::string& from,
                                const std::optional<std::string>& end) {
  const leveldb::Slice first = from;
  const leveldb::Slice last = end.has_value() ? leveldb::Slice(*end) : leveldb::Slice();
  {
    // A Flush that has seen no hold must not meet one.
    write_mu_.Lock();
    const LevelDBEnv::MemtableHold hold(*open.env);
    write_mu_.Unlock();
    const LevelDBEnv::CompactionNeed need(*open.env);
    open.db->CompactRange(&first, end.has_value() ? &last : nullptr);
  }
  MutexLock writing(write_mu_);
  if (std::exchange(is_flush_deferred_, false) && !BeginFlush(open).ok()) is_flush_owed_ = true;
}

// LevelDB rewrites a table of the deepest level only to merge another into it. Such a table holds
// garbage if a flush has put it there, or if a view was open when it was written.
absl::StatusOr<bool> LevelDBEngine::TouchTablesWithGarbage(LevelDBDatabase& open,
                                                           const std::vector<uint64_t>& tables,
                                                           const std::optional<std::string>& end) {
  std::vector<std::string> keys;
  {
    const LevelDBEnv::RemovalPause pause(*open.env);
    FLOTILLA_ASSIGN_OR_RETURN(const ManifestContents contents, ReadTables(open));
    GarbageSampler sampler(open, opener_.world.files, dir_, contents);
    for (const uint64_t number : tables) {
      const auto table = contents.tables.find(number);
      if (table == contents.tables.end()) continue;
      FLOTILLA_ASSIGN_OR_RETURN(const uint64_t garbage,
                                sampler.Estimate({number}, kGarbageSamples));
      if (garbage == 0) continue;
      const std::string& last = table->second.last_key;
      keys.push_back(end.has_value() ? std::min(last, *end) : last);
      // Under a view, the rows of one key can span two tables. The older go only with the newer.
      const std::string& first = table->second.first_key;
      const auto ends_there = [&](const auto& other) { return other.second.last_key == first; };
      if (first != kAppliedKey && std::ranges::any_of(contents.tables, ends_there)) {
        keys.push_back(first);
      }
    }
  }
  if (keys.empty()) return false;
  FLOTILLA_RETURN_IF_ERROR(CheckSpaceToCompact());
  FLOTILLA_RETURN_IF_ERROR(ReserveSpaceToFlush(*open.env));
  for (const std::string& key : keys) FLOTILLA_RETURN_IF_ERROR(Touch(open, key));
  return true;
}

// It changes no row, so it need not count as a batch, and a crash may lose it.
absl::Status LevelDBEngine::Touch(LevelDBDatabase& open, const std::string& key) {
  // GetRow hides this row, and TablesOfPart leaves out a table that ends with it.
  FLOTILLA_CHECK(key != kAppliedKey);
  MutexLock writing(write_mu_);
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> value, GetRow(open, nullptr, key));
  leveldb::WriteBatch again;
  if (value.has_value()) {
    again.Put(key, *value);
  } else {
    again.Delete(key);
  }
  return WriteNow(open, &again);
}

// Holds no CompactionNeed, which would start the compaction ahead of the flush.
bool LevelDBEngine::FlushNewDeletions(LevelDBDatabase& open) {
  const LogIndex last(last_deletion_.load());
  if (last <= flushed_deletion_) return false;
  const LevelDBDurability known = open.env->durability();
  if (known.durable().index < last) {
    // The writer may add one more file meanwhile.
    const int files = open.Level0Files() + (known.flushing() ? 1 : 0);
    if (files + 1 >= kLevel0StopFiles || !ReserveSpaceToFlush(*open.env).ok()) return false;
    const leveldb::Status written = open.db->Write(leveldb::WriteOptions(), nullptr);
    open.pool.Settle();
    // Without a new log, a batch of the writer has absorbed the request.
    if (!written.ok() || open.env->durability().logs().back() == known.logs().back()) return false;
  }
  flushed_deletion_ = last;
  return true;
}

// Compacts a range above all keys, which only flushes. Returns when the old memtable has been
// written or its write has failed.
void LevelDBEngine::FlushAndWait(LevelDBDatabase& open) {
  const leveldb::Slice top = TopKey();
  const LevelDBEnv::CompactionNeed need(*open.env);
  open.db->CompactRange(&top, &top);
}

}  // namespace flotilla::storage
