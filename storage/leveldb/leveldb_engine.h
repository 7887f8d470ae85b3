// The engine on LevelDB 1.23, one database per replica, without LevelDB's own log. leveldb_env.h
// explains how it survives crashes, and leveldb_durability.h how it knows what is durable.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_ENGINE_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_ENGINE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "leveldb/write_batch.h"
#include "storage/engine.h"
#include "storage/leveldb/leveldb_database.h"
#include "storage/leveldb/row_cache.h"

namespace flotilla::storage {

struct LevelDBOptions {
  // Per database. The owner enforces the node's budget by flushing the largest memtable
  // (EngineStats::memtable_bytes) first.
  size_t write_buffer_bytes = 8 << 20;
  size_t table_bytes = 4 << 20;
  // Whether new tables are compressed with Snappy. Both kinds are always readable.
  bool compress = false;
  // Tables whose index and filter one database keeps in memory.
  int known_tables_max = 1024;
  // All databases of a source share these two: the tables' file descriptors and the block cache.
  size_t open_tables_max = 1024;
  size_t block_cache_bytes = 128 << 20;
  // Above this the database is reopened, which starts a new MANIFEST.
  uint64_t manifest_bytes_max = 4 << 20;
  // Writes are refused while the disk has less free: compaction needs room to make room.
  uint64_t reserved_disk_bytes = 64 << 20;
  // So much of the free space is kept for other files than tables.
  uint64_t disk_bytes_for_others = 0;
  // With less free, LevelDB compacts only when a caller waits for it.
  uint64_t compaction_room_bytes = 0;
};

class LevelDBEngine : public Engine {
 public:
  static absl::StatusOr<std::unique_ptr<Engine>> Open(const LevelDBOptions& options,
                                                      const LevelDBOpener& opener,
                                                      const std::string& dir, std::string_view note,
                                                      bool create,
                                                      TableSizes sizes = TableSizes::kChecked);
  ~LevelDBEngine() override;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override;
  std::unique_ptr<RowIterator> NewIterator() const override;
  std::unique_ptr<RowIterator> NewUncachedIterator() const override;
  absl::Status Write(const WriteBatch& batch, LogIndex applied) override;
  bool WriteToMemory(const WriteBatch& batch, LogIndex applied) override;
  absl::StatusOr<std::optional<std::string>> GetFromMemory(std::string_view key) override;
  void ScanMemory(size_t& bytes, absl::FunctionRef<void(const StateReader&)> scan) override;
  absl::StatusOr<std::unique_ptr<StateReader>> OpenView() const override;
  absl::Status Flush() override;
  bool IsFlushing() const override;
  void SetDurableListener(absl::AnyInvocable<void(DurablePoint)> listener) override;
  DurablePoint Durable() const override;
  absl::StatusOr<std::string> Checkpoint(const std::string& dir) override;
  absl::StatusOr<SpaceUse> MeasureSpace() const override;
  absl::StatusOr<SpaceUse> MeasurePart(const std::string& from) const override;
  std::optional<std::string> ReclaimSpace(const std::string& from) override;
  bool SkipsManyRows() const override;
  void CompactSkippedRows() override;
  EngineStats Stats() const override;

 private:
  LevelDBEngine(const LevelDBOptions& options, const LevelDBOpener& opener, std::string dir)
      : options_(options), opener_(opener), dir_(std::move(dir)) {}

  absl::Status OpenDatabase(std::string_view note, bool create,
                            TableSizes sizes = TableSizes::kChecked)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(database_mu_);
  absl::StatusOr<std::shared_ptr<LevelDBDatabase>> database() const;
  void OnDurable(const WrittenPoint& point, const ManifestPosition& position);
  void TellDurable();
  leveldb::WriteBatch RowsOf(const WriteBatch& batch, LogIndex applied);
  void RowsWritten(LevelDBDatabase& open, LogIndex applied, size_t bytes);
  // Whether a write might wait for a compaction, or has upkeep to do.
  bool NeedsWriterThread(LevelDBDatabase& open, int level0_files) const;
  // kResourceExhausted when the disk is nearly full and memory as well. Asks the disk now and then
  // only.
  absl::Status CheckSpace(size_t batch_bytes);
  // The space stays reserved until all writes so far are durable, or the engine is destroyed.
  absl::Status ReserveSpaceToFlush(const LevelDBEnv& env);
  absl::Status CheckFlushFits(uint64_t unflushed_bytes, uint64_t free_bytes) const;
  // kResourceExhausted while a compaction would only run out of space again.
  absl::Status CheckSpaceToCompact() const;
  // Null rows begin a new memtable. Errors: as Write.
  absl::Status WriteNow(LevelDBDatabase& open, leveldb::WriteBatch* rows) const;
  absl::StatusOr<ManifestContents> ReadTables(const LevelDBDatabase& open) const;
  // Returns false if the disk has no room for that.
  bool FlushBeforeCompaction(LevelDBDatabase& open) ABSL_EXCLUSIVE_LOCKS_REQUIRED(reclaim_mu_);
  // Like CompactPart, but also rewrites those of the range's `tables` that it would leave alone.
  void CompactWholly(LevelDBDatabase& open, const std::string& from,
                     const std::optional<std::string>& end, const std::vector<uint64_t>& tables);
  // Compacts the tables that have this key, down to the deepest.
  void RewriteTable(LevelDBDatabase& open, const std::string& key);
  void CompactPart(LevelDBDatabase& open, const std::string& from,
                   const std::optional<std::string>& end);
  absl::Status BeginFlush(LevelDBDatabase& open) ABSL_EXCLUSIVE_LOCKS_REQUIRED(write_mu_);
  // Makes those of the tables that still exist and hold garbage part of the next compaction of
  // their range, which ends at `end`. Returns whether there were any.
  absl::StatusOr<bool> TouchTablesWithGarbage(LevelDBDatabase& open,
                                              const std::vector<uint64_t>& tables,
                                              const std::optional<std::string>& end);
  // Writes the row again as it is, or deletes it again.
  absl::Status Touch(LevelDBDatabase& open, const std::string& key);
  // True if rows were deleted since it last returned true, and the next compaction will see that.
  bool FlushNewDeletions(LevelDBDatabase& open) ABSL_EXCLUSIVE_LOCKS_REQUIRED(reclaim_mu_);
  static void FlushAndWait(LevelDBDatabase& open);
  absl::Status ReopenWhenManifestIsLarge();
  // False when it cannot be done now: a view is open, or not everything is durable. After an error
  // the database is closed, until OpenAgain.
  absl::StatusOr<bool> Reopen();
  absl::Status OpenAgain();
  // Asked for after every batch, so it is computed only when tables have changed.
  uint64_t TableBytes(LevelDBDatabase& open) const;

  const LevelDBOptions options_;
  const LevelDBOpener& opener_;
  const std::string dir_;

  // Used only by the writer.
  bool rows_have_deletion_ = false;
  uint64_t rows_index_bytes_ = 0;
  RowCache read_rows_{*opener_.options.block_cache};
  LogIndex applied_;
  uint64_t bytes_until_space_check_ = 0;
  uint64_t reopen_at_manifest_bytes_ = 0;

  // ReclaimSpace holds this, because it may make LevelDB's writers and readers wait for the disk.
  Mutex reclaim_mu_;
  // Keeps the writer's batches and flushes apart from a Touch.
  Mutex write_mu_;
  // No flush can begin during CompactPart, which then begins the one that was requested.
  bool is_flush_deferred_ ABSL_GUARDED_BY(write_mu_) = false;
  // That flush could not begin. The owner still waits for it, so each write tries again.
  std::atomic<bool> is_flush_owed_ = false;
  // The last batch for whose flush space is reserved.
  std::atomic<uint64_t> reserved_for_batch_ = 0;
  // The applied index at the last MeasureSpace.
  mutable std::atomic<uint64_t> measured_index_ = 0;
  // The applied index of the last batch that deleted a row, and of the last such batch that
  // FlushNewDeletions has reported.
  std::atomic<uint64_t> last_deletion_ = 0;
  LogIndex flushed_deletion_ ABSL_GUARDED_BY(reclaim_mu_);

  // Separate from database_mu_, because closing a database waits for a background job that may be
  // about to report.
  mutable Mutex durable_mu_;
  DurablePoint durable_ ABSL_GUARDED_BY(durable_mu_);
  // Shared with a call that is under way.
  std::shared_ptr<absl::AnyInvocable<void(DurablePoint)>> listener_ ABSL_GUARDED_BY(durable_mu_);

  mutable Mutex database_mu_ ABSL_ACQUIRED_BEFORE(durable_mu_);
  mutable uint64_t table_bytes_ ABSL_GUARDED_BY(database_mu_) = 0;
  // LevelDBEnv::removals()
  mutable uint64_t table_bytes_as_of_ ABSL_GUARDED_BY(database_mu_) = UINT64_MAX;
  // Holds an error if reopening failed. Declared last, because background jobs use the other
  // members while the database closes.
  absl::StatusOr<std::shared_ptr<LevelDBDatabase>> database_ ABSL_GUARDED_BY(database_mu_);
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_ENGINE_H_
