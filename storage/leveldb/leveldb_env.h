// The environment of one LevelDB database: our Disk, clock and background threads, and the rules
// that make LevelDB crash-safe:
//
//   - its log goes nowhere, for the Raft log is the write-ahead log; see leveldb_durability.h;
//   - a table and its name are synced before the MANIFEST names it, the MANIFEST and CURRENT and
//     their names before anything relies on them (leveldb#195, #196: LevelDB syncs no directory);
//   - a failed sync is reported once through on_fatal, and nothing is written any more;
//   - after a failed write no table or MANIFEST is written any more, and the job's tables go at
//     once;
//   - a file is unlinked before one of its name is created, so that a table that a checkpoint
//     shares (hard link) is never truncated;
//   - the end of the MANIFEST that a power cut tore is hidden (leveldb_recovery.h);
//   - a table that is missing, cut or replaced is damage, also when it is opened again after it
//     gave up its descriptor;
//   - while a checkpoint is made, no table is removed.
//
// One per open database; thread-safe; outlives it.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_ENV_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_ENV_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "base/background_pool.h"
#include "base/clock.h"
#include "base/disk.h"
#include "base/mutex.h"
#include "leveldb/env.h"
#include "storage/leveldb/compaction_plan.h"
#include "storage/leveldb/compaction_room.h"
#include "storage/leveldb/leveldb_durability.h"
#include "storage/leveldb/leveldb_manifest.h"
#include "storage/leveldb/leveldb_recovery.h"
#include "storage/leveldb/leveldb_table_check.h"
#include "storage/leveldb/open_files.h"

namespace flotilla::storage {

// What a database needs from the node. References outlive it.
struct LevelDBWorld {
  Disk& disk;
  Clock& clock;
  BackgroundPool& pool;
  // Tables that are read, of all databases.
  OpenFiles& files;
  // A sync failed: the process (or simulated node) must stop. From any thread.
  const std::function<void(const absl::Status&)>& on_fatal;
  CompactionRoom& compaction_room;

  // Passes the result of a sync on; a failed one is fatal.
  absl::Status Synced(absl::Status result) const {
    if (!result.ok()) on_fatal(result);
    return result;
  }
};

class LevelDBEnv final : public leveldb::Env {
 public:
  // kReadOnly never changes the directory: what would be written is forgotten.
  enum class Mode { kReadWrite, kReadOnly };
  // More has been proven durable; the MANIFEST is synced up to `position`.
  using DurableListener = std::function<void(WrittenPoint, ManifestPosition position)>;

  LevelDBEnv(const LevelDBWorld& world, std::string dir, Mode mode, DirState found,
             DurableListener listener);

  const std::string& path() const { return dir_; }
  Disk& disk() const { return world_.disk; }

  // --- What the engine tells and asks.

  // LevelDB is open and contains everything up to `index`.
  void Opened(LogIndex index);
  void BatchReturned(LogIndex index, uint64_t bytes, Replacements replaced = {});
  // LevelDB is about to be closed, and will wait for its job. One that was put off writes nothing.
  void Closing();
  // The compactions of a database that is behind take precedence over those of the others.
  CompactionPlan UpdatePlan(const CompactionPlan::Tables& tables, uint64_t largest_flush_bytes);
  CompactionPlan plan() const;
  // The free space when the running job began.
  uint64_t FreeBytesOfJob() const;
  // Whether a flush or a compaction might be unable to create its files. It asks the disk.
  bool LacksInodes() const;
  // A flush leaves out the versions of rows that were replaced before the oldest snapshot.
  void BeforeSnapshot();
  void SnapshotReleased(uint64_t sequence);
  // About how much a flush of all memtables would write. New snapshots do not add to it.
  uint64_t BytesToFlush() const;
  // A copy of what is known: written, durable, in flight.
  LevelDBDurability durability() const;
  // Counts removals of logs and tables: each follows a change of what the tables hold.
  uint64_t removals() const;
  // The MANIFEST in use and how much of it is synced.
  ManifestPosition manifest() const;
  // The first error of the disk, the reason of LevelDB's IOError. OK when there was none.
  absl::Status failure() const;
  // Not OK after a fatal error or a failed write: no table is written any more.
  absl::Status CheckWritable() const;

  // While one exists, tables stay; the last one removes those that LevelDB gave up meanwhile.
  class RemovalPause {
   public:
    explicit RemovalPause(LevelDBEnv& env);
    ~RemovalPause();
    RemovalPause(const RemovalPause&) = delete;
    RemovalPause& operator=(const RemovalPause&) = delete;

   private:
    LevelDBEnv& env_;
  };

  // While one exists, LevelDB is refused a new memtable. It would flush the old one in the middle
  // of a CompactRange, and end the process should that fail (DBImpl::BackgroundCompaction of 1.23:
  // the caller of CompactRange has gone by then, and what it had on its stack with it).
  class MemtableHold {
   public:
    explicit MemtableHold(LevelDBEnv& env);
    ~MemtableHold();
    MemtableHold(const MemtableHold&) = delete;
    MemtableHold& operator=(const MemtableHold&) = delete;

   private:
    LevelDBEnv& env_;
  };
  bool memtable_held() const;
  // Call after a failed Write. If a MemtableHold caused the failure, waits for the hold to end and
  // returns true.
  bool AwaitMemtable();

  // A compaction that runs out of space fails the database, and again after each opening. So
  // LevelDB's background job is put off while space is short, until the next memtable is flushed.
  // Whoever may wait for a compaction asks CompactionRoom and then holds one of these, which lets
  // the job run regardless.
  class CompactionNeed {
   public:
    explicit CompactionNeed(LevelDBEnv& env);
    ~CompactionNeed();
    CompactionNeed(const CompactionNeed&) = delete;
    CompactionNeed& operator=(const CompactionNeed&) = delete;

   private:
    LevelDBEnv& env_;
  };

  // --- leveldb::Env.

  leveldb::Status NewSequentialFile(const std::string& path,
                                    leveldb::SequentialFile** result) override;
  leveldb::Status NewRandomAccessFile(const std::string& path,
                                      leveldb::RandomAccessFile** result) override;
  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** result) override;
  bool FileExists(const std::string& path) override;
  leveldb::Status GetChildren(const std::string& dir, std::vector<std::string>* result) override;
  leveldb::Status RemoveFile(const std::string& path) override;
  leveldb::Status CreateDir(const std::string& dir) override;
  leveldb::Status RemoveDir(const std::string& dir) override;
  leveldb::Status GetFileSize(const std::string& path, uint64_t* size) override;
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  leveldb::Status LockFile(const std::string& path, leveldb::FileLock** lock) override;
  leveldb::Status UnlockFile(leveldb::FileLock* lock) override;
  void Schedule(void (*function)(void*), void* argument) override;
  void StartThread(void (*function)(void*), void* argument) override;
  leveldb::Status GetTestDirectory(std::string* path) override;
  leveldb::Status NewLogger(const std::string& path, leveldb::Logger** result) override;
  uint64_t NowMicros() override;
  void SleepForMicroseconds(int micros) override;

 private:
  absl::Status CheckOpenedTable(const File& file, const std::string& path);
  bool RefusesMemtable();
  absl::Status CreateEmptyLog(const std::string& path, uint64_t number);
  absl::Status CreateFresh(const std::string& path, std::unique_ptr<File>* file);
  // Whether the next opening may need this MANIFEST or table, as far as its name tells.
  bool IsKnown(const LevelDBFileName& name) const;
  void LogRemoved(uint64_t number);
  // A file of this name is synced up to `bytes`.
  absl::Status Synced(const std::string& path, uint64_t bytes);
  void Fatal(const absl::Status& status);
  leveldb::Status Remember(const absl::Status& status);
  // Not OK after a fatal error: nothing may change any more.
  absl::Status CheckAlive() const;
  // Returns `status` for LevelDB. `bytes`: as WritableFileEvents::write_failed.
  leveldb::Status WriteFailed(const std::string& path, const absl::Status& status, uint64_t bytes);
  // Forgets the table. Returns true if its removal must wait for the end of a checkpoint.
  bool DeferRemoval(const std::string& path, uint64_t number);
  void EndRemovalPause();
  class QueuedJob;
  void Enqueue(Task job, bool is_resumed) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void RunOrPutOff(Task job, bool is_resumed);
  BackgroundPool::Priority JobPriority() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void PauseAfterTable();
  // Gives the queued job the priority that it has by now.
  void PrioritizeJob() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Queues the job if it was put off, and prioritizes it.
  void ResumeJob() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const LevelDBWorld world_;
  const std::string dir_;
  const Mode mode_;
  // How much of the MANIFEST that was found LevelDB may see. Number 0 if there was none.
  const ManifestPosition found_manifest_;
  const DurableListener listener_;

  mutable Mutex mu_;
  LevelDBDurability durability_ ABSL_GUARDED_BY(mu_);
  // What had been replaced just before each open snapshot, oldest first.
  std::vector<Replacements> snapshots_ ABSL_GUARDED_BY(mu_);
  ManifestPosition manifest_ ABSL_GUARDED_BY(mu_);
  // The MANIFESTs that CURRENT may name. There are two until its replacement is durable.
  std::set<uint64_t> current_manifests_ ABSL_GUARDED_BY(mu_);
  // A table of an earlier opening is known from the MANIFEST. LevelDB opens a new one as soon as it
  // is written, and it is known from then on.
  std::map<uint64_t, TableIdentity> tables_ ABSL_GUARDED_BY(mu_);
  uint64_t removals_ ABSL_GUARDED_BY(mu_) = 0;
  absl::Status failure_ ABSL_GUARDED_BY(mu_);
  absl::Status write_failure_ ABSL_GUARDED_BY(mu_);
  bool dead_ ABSL_GUARDED_BY(mu_) = false;
  bool memtable_held_ ABSL_GUARDED_BY(mu_) = false;
  bool memtable_refused_ ABSL_GUARDED_BY(mu_) = false;
  CondVar memtable_released_;
  int compaction_needs_ ABSL_GUARDED_BY(mu_) = 0;
  CompactionPlan plan_ ABSL_GUARDED_BY(mu_);
  bool is_behind_ ABSL_GUARDED_BY(mu_) = false;
  bool is_closing_ ABSL_GUARDED_BY(mu_) = false;
  Task put_off_job_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<QueuedJob> queued_job_ ABSL_GUARDED_BY(mu_);
  std::optional<BackgroundPool::Priority> queued_with_ ABSL_GUARDED_BY(mu_);
  // The job that runs or ran last, and those of its tables that the MANIFEST has yet to name.
  CompactionRoom::Job job_ ABSL_GUARDED_BY(mu_);
  std::vector<std::string> unnamed_tables_ ABSL_GUARDED_BY(mu_);
  // During a flush, so many of them belong to the compaction that it has interrupted.
  size_t tables_before_flush_ ABSL_GUARDED_BY(mu_) = 0;
  MonoTime table_created_at_ ABSL_GUARDED_BY(mu_);
  int removal_pauses_ ABSL_GUARDED_BY(mu_) = 0;
  std::vector<std::string> deferred_removals_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_ENV_H_
