#include "storage/leveldb/leveldb_engine.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "storage/leveldb/leveldb_checkpoint.h"
#include "storage/leveldb/leveldb_reader.h"
#include "storage/leveldb/leveldb_status.h"
#include "storage/leveldb/memory_only.h"
#include "storage/leveldb/memtable.h"

namespace flotilla::storage {
namespace {

// The smallest rows take about this many times their size in a memtable.
constexpr uint64_t kGrowthMax = 8;
// The disk is asked for its free space at least once in so many bytes of writes.
FLOTILLA_LIMIT(uint64_t, kUncheckedBytesMax, 4 << 20, 1);

// After a failed background job LevelDB refuses writes for good. A full disk must not sound as if
// the same call could succeed later: only CheckSpace's refusal means that.
absl::Status FailedInBackground(const absl::Status& status) {
  if (!absl::IsResourceExhausted(status)) return status;
  return absl::UnavailableError("the engine must be opened again: " +
                                std::string(StdView(status.message())));
}

absl::Status DiskIsFull(uint64_t free_bytes, const std::string& detail) {
  return absl::ResourceExhaustedError("the disk is full: " + std::to_string(free_bytes) +
                                      " bytes free, " + detail);
}

uint64_t SpaceToFlush(uint64_t unflushed_bytes) {
  FLOTILLA_LIMIT(uint64_t, kFlushMarginBytes, 64 << 10, 4 << 10);
  return unflushed_bytes + unflushed_bytes / 4 + kFlushMarginBytes;
}

// A table's index repeats one key of each block, which can double the size of rows with long keys.
// The margin of SpaceToFlush covers short ones.
uint64_t IndexBytesOfLongKey(const WriteBatch::Operation& row) {
  constexpr size_t kLongestShortKey = 256;
  constexpr size_t kTableBlockBytes = 4096;
  if (row.key.size() <= kLongestShortKey) return 0;
  const size_t bytes = row.key.size() + (row.value.has_value() ? row.value->size() : 0);
  return row.key.size() / ((kTableBlockBytes + bytes - 1) / bytes);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Engine>> LevelDBEngine::Open(const LevelDBOptions& options,
                                                            const LevelDBOpener& opener,
                                                            const std::string& dir,
                                                            std::string_view note, bool create,
                                                            TableSizes sizes) {
  std::unique_ptr<LevelDBEngine> engine(new LevelDBEngine(options, opener, dir));
  MutexLock lock(engine->database_mu_);
  FLOTILLA_RETURN_IF_ERROR(engine->OpenDatabase(note, create, sizes));
  return engine;
}

LevelDBEngine::~LevelDBEngine() {
  opener_.world.compaction_room.Release(dir_);
  MutexLock lock(database_mu_);
  FLOTILLA_CHECK_MSG(!database_.ok() || database_->use_count() == 1,
                     "views and iterators must go before their engine");
}

absl::Status LevelDBEngine::OpenDatabase(std::string_view note, bool create, TableSizes sizes) {
  database_ = opener_.Open(
      dir_, LevelDBEnv::Mode::kReadWrite, note, create,
      [this](WrittenPoint point, ManifestPosition position) { OnDurable(point, position); }, sizes);
  FLOTILLA_RETURN_IF_ERROR(database_.status());
  const LevelDBEnv& env = *(*database_)->env;
  const ManifestPosition position = env.manifest();
  applied_ = env.durability().durable().index;
  {
    MutexLock lock(durable_mu_);
    durable_ = {.index = applied_, .note = EncodeManifestPosition(position)};
  }
  reopen_at_manifest_bytes_ = position.synced_bytes + options_.manifest_bytes_max;
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<LevelDBDatabase>> LevelDBEngine::database() const {
  MutexLock lock(database_mu_);
  return database_;
}

// --- Reading.

absl::StatusOr<std::optional<std::string>> LevelDBEngine::Get(std::string_view key) const {
  FLOTILLA_ASSIGN_OR_RETURN(const std::shared_ptr<LevelDBDatabase> open, database());
  return GetRow(*open, nullptr, key);
}

std::unique_ptr<RowIterator> LevelDBEngine::NewIterator() const {
  const absl::StatusOr<std::shared_ptr<LevelDBDatabase>> open = database();
  return open.ok() ? NewRowIterator(*open, nullptr) : NewFailedRowIterator(open.status());
}

std::unique_ptr<RowIterator> LevelDBEngine::NewUncachedIterator() const {
  const absl::StatusOr<std::shared_ptr<LevelDBDatabase>> open = database();
  return open.ok() ? NewUncachedRowIterator(*open, nullptr) : NewFailedRowIterator(open.status());
}

absl::StatusOr<std::unique_ptr<StateReader>> LevelDBEngine::OpenView() const {
  FLOTILLA_ASSIGN_OR_RETURN(std::shared_ptr<LevelDBDatabase> open, database());
  return std::make_unique<LevelDBView>(std::move(open));
}

absl::StatusOr<std::optional<std::string>> LevelDBEngine::GetFromMemory(std::string_view key) {
  if (std::optional<std::string> known = read_rows_.Find(key)) return known;
  if (!reclaim_mu_.TryLock()) return Engine::GetFromMemory(key);
  MemoryOnly memory_only;
  absl::StatusOr<std::optional<std::string>> row = Get(key);
  reclaim_mu_.Unlock();
  if (row.ok() && row->has_value()) read_rows_.Add(key, **row);
  return row;
}

void LevelDBEngine::ScanMemory(size_t& bytes, absl::FunctionRef<void(const StateReader&)> scan) {
  if (!reclaim_mu_.TryLock()) return;
  MemoryOnly memory_only(bytes);
  scan(*this);
  bytes = memory_only.scan_bytes_left();
  reclaim_mu_.Unlock();
}

// --- Writing.

// A buffer kept for the next batch would hold megabytes in every shard.
leveldb::WriteBatch LevelDBEngine::RowsOf(const WriteBatch& batch, LogIndex applied) {
  leveldb::WriteBatch rows;
  rows_have_deletion_ = false;
  rows_index_bytes_ = 0;
  Memtable::added_on_this_thread = {};
  for (const WriteBatch::Operation& operation : batch.operations()) {
    FLOTILLA_CHECK_MSG(operation.key != kAppliedKey, "the empty key is the engine's");
    read_rows_.Forget(operation.key);
    rows_index_bytes_ += IndexBytesOfLongKey(operation);
    if (operation.value.has_value()) {
      rows.Put(operation.key, *operation.value);
    } else {
      rows.Delete(operation.key);
      rows_have_deletion_ = true;
    }
  }
  rows.Put(ToSlice(kAppliedKey), EncodeAppliedRow(applied));
  return rows;
}

void LevelDBEngine::RowsWritten(LevelDBDatabase& open, LogIndex applied, size_t bytes) {
  open.env->BatchReturned(applied, bytes + rows_index_bytes_, Memtable::added_on_this_thread);
  applied_ = applied;
  if (rows_have_deletion_) last_deletion_ = applied.value();
}

absl::Status LevelDBEngine::Write(const WriteBatch& batch, LogIndex applied) {
  FLOTILLA_CHECK_GE(applied, applied_);
  FLOTILLA_RETURN_IF_ERROR(CheckSpace(batch.bytes()));
  FLOTILLA_RETURN_IF_ERROR(ReopenWhenManifestIsLarge());
  // The batch may fit into memory although this fails again.
  if (is_flush_owed_.exchange(false) && !Flush().ok()) is_flush_owed_ = true;
  FLOTILLA_ASSIGN_OR_RETURN(const std::shared_ptr<LevelDBDatabase> open, database());
  leveldb::WriteBatch rows = RowsOf(batch, applied);
  const Memtable::Lookahead lookahead(batch);
  MutexLock writing(write_mu_);
  FLOTILLA_RETURN_IF_ERROR(WriteNow(*open, &rows));
  RowsWritten(*open, applied, rows.ApproximateSize());
  return absl::OkStatus();
}

bool LevelDBEngine::WriteToMemory(const WriteBatch& batch, LogIndex applied) {
  FLOTILLA_CHECK_GE(applied, applied_);
  if (batch.bytes() >= bytes_until_space_check_ || is_flush_owed_) return false;
  const absl::StatusOr<std::shared_ptr<LevelDBDatabase>> open = database();
  if (!open.ok() || !reclaim_mu_.TryLock()) return false;
  MemoryOnly memory_only;
  bool written = false;
  if (!NeedsWriterThread(**open, (*open)->Level0Files())) {
    leveldb::WriteBatch rows = RowsOf(batch, applied);
    const Memtable::Lookahead lookahead(batch);
    written = (*open)->db->Write({}, &rows).ok();
    if (written) RowsWritten(**open, applied, rows.ApproximateSize());
  }
  if (written) bytes_until_space_check_ -= batch.bytes();
  reclaim_mu_.Unlock();
  return written;
}

bool LevelDBEngine::NeedsWriterThread(LevelDBDatabase& open, int level0_files) const {
  const LevelDBDurability known = open.env->durability();
  if (known.flushing() && kGrowthMax * known.filling_bytes() > options_.write_buffer_bytes)
    return true;
  // The flush under way may add one more.
  if (level0_files + 1 >= kLevel0SlowdownFiles) return true;
  // The tables have changed: their size and that of the MANIFEST are due for a look.
  const uint64_t removals = open.env->removals();
  MutexLock lock(database_mu_);
  return table_bytes_as_of_ != removals;
}

// Avoids LevelDB's CompactRange, which waits for the running compaction and whose flush request is
// lost if it queues behind a Write (BuildBatchGroup absorbs it). Does only its first step: a null
// batch forces a new memtable. On the writer's own sequence that request cannot be absorbed, and it
// waits only while an earlier memtable is still being flushed.
absl::Status LevelDBEngine::Flush() {
  FLOTILLA_ASSIGN_OR_RETURN(const std::shared_ptr<LevelDBDatabase> open, database());
  const LevelDBDurability known = open->env->durability();
  // Without writes, this is how the owner learns of a compaction that has failed.
  if (known.durable().batches == known.written().batches) {
    return FailedInBackground(open->env->CheckWritable());
  }
  FLOTILLA_RETURN_IF_ERROR(ReserveSpaceToFlush(*open->env));
  MutexLock writing(write_mu_);
  // Waiting for that compaction would hold up all writes behind this call.
  is_flush_deferred_ = open->env->memtable_held();
  return is_flush_deferred_ ? absl::OkStatus() : BeginFlush(*open);
}

bool LevelDBEngine::IsFlushing() const {
  // The lock is held while the database is reopened.
  if (!database_mu_.TryLock()) return false;
  const bool is_flushing = database_.ok() && (*database_)->env->durability().flushing() &&
                           (*database_)->env->CheckWritable().ok();
  database_mu_.Unlock();
  return is_flushing;
}

absl::Status LevelDBEngine::BeginFlush(LevelDBDatabase& open) {
  absl::Status begun = WriteNow(open, nullptr);
  if (!begun.ok()) opener_.world.compaction_room.Release(dir_);
  return begun;
}

absl::Status LevelDBEngine::WriteNow(LevelDBDatabase& open, leveldb::WriteBatch* rows) const {
  std::optional<LevelDBEnv::CompactionNeed> need;
  if (const int files = open.Level0Files(); files >= kLevel0SlowdownFiles) {
    absl::Status space = CheckSpaceToCompact();
    if (space.ok()) {
      need.emplace(*open.env);
    } else {
      const uint64_t bytes =
          open.env->durability().filling_bytes() + (rows == nullptr ? 0 : rows->ApproximateSize());
      const bool fits = kGrowthMax * bytes <= options_.write_buffer_bytes;
      // Small flushes would use up the files of level 0 that deletions need.
      if (fits && rows == nullptr) return space;
      // LevelDB waits for the compaction only when it begins a memtable. The flush under way may
      // add one more file.
      if (!fits && files + 1 >= kLevel0StopFiles) return space;
    }
    open.pool.Settle();
  }
  leveldb::Status written;
  do {
    written = open.db->Write(leveldb::WriteOptions(), rows);
    open.pool.Settle();
  } while (!written.ok() && open.env->AwaitMemtable());
  return FailedInBackground(open.Explain(written));
}

absl::Status LevelDBEngine::CheckSpaceToCompact() const {
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, opener_.world.disk.FreeBytes(dir_));
  const CompactionRoom::Job job{.kind = CompactionRoom::Kind::kCompaction, .free_bytes = free};
  if (opener_.world.compaction_room.Admits(dir_, job)) return absl::OkStatus();
  return DiskIsFull(free, "too few for a compaction");
}

absl::Status LevelDBEngine::ReserveSpaceToFlush(const LevelDBEnv& env) {
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, opener_.world.disk.FreeBytes(dir_));
  const uint64_t batches = env.durability().written().batches;
  const uint64_t unflushed = env.BytesToFlush();
  FLOTILLA_RETURN_IF_ERROR(CheckFlushFits(unflushed, free));
  if (env.LacksInodes()) return absl::ResourceExhaustedError("the disk has run out of inodes");
  if (unflushed == 0) return absl::OkStatus();
  if (!opener_.world.compaction_room.Reserve(dir_, SpaceToFlush(unflushed),
                                             free - options_.disk_bytes_for_others)) {
    return DiskIsFull(free, "which other flushes need");
  }
  reserved_for_batch_ = batches;
  return absl::OkStatus();
}

// A flush that runs out of space disables the engine until it is reopened.
absl::Status LevelDBEngine::CheckFlushFits(uint64_t unflushed_bytes, uint64_t free_bytes) const {
  const CompactionRoom::Job job{.kind = CompactionRoom::Kind::kFlush, .free_bytes = free_bytes};
  if (free_bytes >= options_.disk_bytes_for_others + SpaceToFlush(unflushed_bytes) &&
      opener_.world.compaction_room.Admits(dir_, job)) {
    return absl::OkStatus();
  }
  return DiskIsFull(free_bytes, std::to_string(unflushed_bytes) + " to flush");
}

absl::Status LevelDBEngine::CheckSpace(size_t batch_bytes) {
  if (batch_bytes < bytes_until_space_check_) {
    bytes_until_space_check_ -= batch_bytes;
    return absl::OkStatus();
  }
  bytes_until_space_check_ = 0;
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, opener_.world.disk.FreeBytes(dir_));
  // A database that failed to reopen has nothing in memory.
  const absl::StatusOr<std::shared_ptr<LevelDBDatabase>> open = database();
  const LevelDBDurability known = open.ok() ? (*open)->env->durability() : LevelDBDurability();
  const uint64_t unchecked =
      std::min<uint64_t>(options_.write_buffer_bytes / 4, kUncheckedBytesMax);
  const uint64_t unflushed = open.ok() ? (*open)->env->BytesToFlush() : 0;
  // A memtable that outgrows the room can never be flushed, and its table needs as much room again
  // for a compaction. The owner cannot prevent that, because a small command may write much. A
  // second flush waits for the first, which slows the writer down.
  const uint64_t room = free - std::min(free, options_.disk_bytes_for_others);
  if (unflushed > std::max(room / (known.flushing() ? 4 : 8), kUncheckedBytesMax)) {
    if (absl::Status begun = Flush(); !begun.ok() && !absl::IsResourceExhausted(begun))
      return begun;
  }
  // LevelDB flushes a full memtable without asking.
  absl::Status space =
      free < options_.reserved_disk_bytes
          ? DiskIsFull(free, std::to_string(options_.reserved_disk_bytes) + " needed")
          : CheckFlushFits(unflushed + batch_bytes + unchecked, free);
  if (space.ok()) bytes_until_space_check_ = unchecked;
  // Accept a batch that fits in the memtable, which needs no disk space yet. That keeps committed
  // writes visible and allows deletes, which free space.
  const bool fits = known.filling_bytes() + batch_bytes <= options_.write_buffer_bytes / 2;
  if (fits || space.ok()) return absl::OkStatus();
  // The next try may fit into a new memtable. Above the reserve, the owner sees no reason to flush.
  if (free >= options_.reserved_disk_bytes && open.ok()) FLOTILLA_RETURN_IF_ERROR(Flush());
  return space;
}

// --- Durability.

void LevelDBEngine::SetDurableListener(absl::AnyInvocable<void(DurablePoint)> listener) {
  auto shared = std::make_shared<absl::AnyInvocable<void(DurablePoint)>>(std::move(listener));
  MutexLock lock(durable_mu_);
  listener_ = std::move(shared);
}

DurablePoint LevelDBEngine::Durable() const {
  MutexLock lock(durable_mu_);
  return durable_;
}

void LevelDBEngine::OnDurable(const WrittenPoint& point, const ManifestPosition& position) {
  if (point.batches >= reserved_for_batch_) opener_.world.compaction_room.Release(dir_);
  {
    MutexLock lock(durable_mu_);
    durable_ = {.index = point.index, .note = EncodeManifestPosition(position)};
  }
  TellDurable();
}

void LevelDBEngine::TellDurable() {
  std::shared_ptr<absl::AnyInvocable<void(DurablePoint)>> listener;
  DurablePoint durable;
  {
    MutexLock lock(durable_mu_);
    listener = listener_;
    durable = durable_;
  }
  if (listener != nullptr) (*listener)(std::move(durable));
}

absl::StatusOr<std::string> LevelDBEngine::Checkpoint(const std::string& dir) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::shared_ptr<LevelDBDatabase> open, database());
  FLOTILLA_ASSIGN_OR_RETURN(const ManifestPosition position,
                            CopyLevelDB(opener_.world.disk, *open->env, dir_, dir));
  return EncodeManifestPosition(position);
}

// --- A MANIFEST only grows while the database is open.

absl::Status LevelDBEngine::ReopenWhenManifestIsLarge() {
  {
    const absl::StatusOr<std::shared_ptr<LevelDBDatabase>> found = database();
    if (!found.ok()) return OpenAgain();
    LevelDBDatabase* const open = found->get();
    if (open->env->manifest().synced_bytes < reopen_at_manifest_bytes_) return absl::OkStatus();
    // A third owner is a view, which may prevent the reopening for hours. Every write would flush.
    if (found->use_count() > 2) return absl::OkStatus();
    // What is in memtables would be lost.
    FLOTILLA_RETURN_IF_ERROR(Flush());
    const LevelDBDurability known = open->env->durability();
    if (known.durable().batches < known.written().batches) FlushAndWait(*open);
  }
  FLOTILLA_ASSIGN_OR_RETURN(const bool reopened, Reopen());
  if (reopened) TellDurable();
  return absl::OkStatus();
}

absl::StatusOr<bool> LevelDBEngine::Reopen() {
  // Held all the time, so that no view is opened meanwhile.
  MutexLock lock(database_mu_);
  const LevelDBDurability known = (*database_)->env->durability();
  const bool all_durable = known.durable().batches == known.written().batches;
  if (!all_durable || database_->use_count() > 1) return false;
  table_bytes_as_of_ = UINT64_MAX;
  database_ = absl::UnavailableError("the database is closed");
  // Read the note only after the close, during which the last flush may have reported.
  FLOTILLA_RETURN_IF_ERROR(OpenDatabase(Durable().note, /*create=*/false));
  return true;
}

// Retries a failed reopen: disk space or a file descriptor may be available now. All data was
// durable when the database was closed.
absl::Status LevelDBEngine::OpenAgain() {
  {
    MutexLock lock(database_mu_);
    FLOTILLA_RETURN_IF_ERROR(OpenDatabase(Durable().note, /*create=*/false));
  }
  TellDurable();
  return absl::OkStatus();
}

uint64_t LevelDBEngine::TableBytes(LevelDBDatabase& open) const {
  const uint64_t removals = open.env->removals();
  MutexLock lock(database_mu_);
  if (table_bytes_as_of_ != removals) {
    const leveldb::Range everything(leveldb::Slice(), TopKey());
    open.db->GetApproximateSizes(&everything, 1, &table_bytes_);
    table_bytes_as_of_ = removals;
  }
  return table_bytes_;
}

EngineStats LevelDBEngine::Stats() const {
  EngineStats stats;
  const absl::StatusOr<std::shared_ptr<LevelDBDatabase>> open = database();
  if (!open.ok()) return stats;
  const LevelDBDurability known = (*open)->env->durability();
  stats.memtable_bytes = known.written().bytes - known.durable().bytes;
  stats.bytes = TableBytes(**open) + stats.memtable_bytes;
  const CompactionPlan plan = (*open)->env->plan();
  stats.largest_table_bytes = plan.largest_table_bytes();
  stats.level0_files = plan.level0_files();
  stats.compaction_debt_bytes = plan.DebtBytes();
  stats.write_limit = plan.WriteLimit(stats.memtable_bytes);
  stats.is_behind = stats.level0_files >= kLevel0BehindFiles;
  const bool memtables_full =
      known.flushing() && known.filling_bytes() > options_.write_buffer_bytes * 3 / 4;
  stats.stalled = memtables_full || stats.level0_files >= kLevel0SlowdownFiles;
  return stats;
}

}  // namespace flotilla::storage
