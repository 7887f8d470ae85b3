#include "storage/leveldb/leveldb_env.h"

#include <algorithm>
#include <atomic>
#include <limits>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "storage/leveldb/leveldb_files.h"
#include "storage/leveldb/leveldb_status.h"
#include "storage/leveldb/memory_only.h"
#include "storage/leveldb/memtable.h"

namespace flotilla::storage {
namespace {

using Kind = LevelDBFileName::Kind;
using Priority = BackgroundPool::Priority;

class NoLock : public leveldb::FileLock {};

class NoLogger : public leveldb::Logger {
 public:
  void Logv(const char*, std::va_list) override {}
};

}  // namespace

LevelDBEnv::LevelDBEnv(const LevelDBWorld& world, std::string dir, Mode mode, DirState found,
                       DurableListener listener)
    : world_(world),
      dir_(std::move(dir)),
      mode_(mode),
      found_manifest_{found.manifest_number, found.manifest_bytes},
      listener_(std::move(listener)),
      current_manifests_{found.manifest_number},
      tables_(std::move(found.tables)) {}

// --- What the engine tells and asks.

void LevelDBEnv::Opened(LogIndex index) {
  MutexLock lock(mu_);
  durability_.Opened(index);
}

void LevelDBEnv::BatchReturned(LogIndex index, uint64_t bytes, Replacements replaced) {
  MutexLock lock(mu_);
  durability_.BatchReturned(index, bytes, replaced);
}

void LevelDBEnv::BeforeSnapshot() {
  MutexLock lock(mu_);
  snapshots_.push_back(durability_.written().replaced);
}

// This may remove the record of a later snapshot. That one inherits an older record, which is safe.
void LevelDBEnv::SnapshotReleased(uint64_t sequence) {
  MutexLock lock(mu_);
  const auto later = std::ranges::upper_bound(snapshots_, sequence, {}, &Replacements::sequence);
  FLOTILLA_CHECK(later != snapshots_.begin());
  snapshots_.erase(later - 1);
}

uint64_t LevelDBEnv::BytesToFlush() const {
  MutexLock lock(mu_);
  const WrittenPoint written = durability_.written();
  const WrittenPoint durable = durability_.durable();
  const uint64_t replaced = (snapshots_.empty() ? written.replaced : snapshots_.front()).bytes;
  const uint64_t left_out = replaced - std::min(replaced, durable.replaced.bytes);
  const uint64_t unflushed = written.bytes - durable.bytes;
  return unflushed - std::min(unflushed, left_out);
}

LevelDBDurability LevelDBEnv::durability() const {
  MutexLock lock(mu_);
  return durability_;
}

uint64_t LevelDBEnv::removals() const {
  MutexLock lock(mu_);
  return removals_;
}

ManifestPosition LevelDBEnv::manifest() const {
  MutexLock lock(mu_);
  return manifest_;
}

absl::Status LevelDBEnv::failure() const {
  MutexLock lock(mu_);
  return failure_;
}

absl::Status LevelDBEnv::CheckAlive() const {
  MutexLock lock(mu_);
  return dead_ ? failure_ : absl::OkStatus();
}

leveldb::Status LevelDBEnv::Remember(const absl::Status& status) {
  if (!status.ok() && !absl::IsNotFound(status)) {
    MutexLock lock(mu_);
    if (failure_.ok()) failure_ = status;
  }
  return ToLevelDB(status);
}

absl::Status LevelDBEnv::CheckWritable() const {
  MutexLock lock(mu_);
  return dead_ ? failure_ : write_failure_;
}

// LevelDB gives the database up after such a failure, but first finishes the compaction under way.
// That would repeat a failed flush for each row, and append to a MANIFEST behind a failed record.
// LevelDB also keeps the job's tables until the next opening, though they may fill the disk.
leveldb::Status LevelDBEnv::WriteFailed(const std::string& path, const absl::Status& status,
                                        uint64_t bytes) {
  std::vector<std::string> useless;
  CompactionRoom::Job job;
  {
    MutexLock lock(mu_);
    if (dead_ || !write_failure_.ok()) return ToLevelDB(status);
    write_failure_ = status;
    // A failed record of the MANIFEST may have reached the disk all the same.
    if (LevelDBFileName::Parse(path).kind == Kind::kTable) useless.swap(unnamed_tables_);
    job = job_;
  }
  // A file that could not be opened more likely lacked a descriptor than space.
  job.written_bytes += bytes;
  if (absl::IsResourceExhausted(status) && bytes > 0) {
    world_.compaction_room.RanOut(dir_, job, world_.disk.FreeBytes(dir_).value_or(0));
  }
  for (const std::string& table : useless) {
    // No record of the MANIFEST names them, and after this failure none is written. LevelDB holds
    // them open, so a removal would free nothing. The next opening removes them.
    const auto file = world_.disk.Open(table, OpenMode::kReadWrite);
    if (file.ok()) (*file)->Truncate(0).IgnoreError();
  }
  return Remember(status);
}

// After a failed sync the kernel may have marked the pages clean: the next sync would succeed
// without having written them (Rebello et al., USENIX ATC 2020).
void LevelDBEnv::Fatal(const absl::Status& status) {
  {
    MutexLock lock(mu_);
    if (std::exchange(dead_, true)) return;
    failure_ = status;
  }
  world_.on_fatal(Annotate(status, dir_));
}

// --- Files that are read.

leveldb::Status LevelDBEnv::NewSequentialFile(const std::string& path,
                                              leveldb::SequentialFile** result) {
  *result = nullptr;
  absl::StatusOr<std::unique_ptr<File>> file = world_.disk.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return Remember(file.status());
  const LevelDBFileName name = LevelDBFileName::Parse(path);
  const bool cut = name.kind == Kind::kManifest && name.number == found_manifest_.number;
  *result = new LevelDBSequentialFile(
      *std::move(file), cut ? found_manifest_.synced_bytes : std::numeric_limits<uint64_t>::max());
  return leveldb::Status::OK();
}

leveldb::Status LevelDBEnv::NewRandomAccessFile(const std::string& path,
                                                leveldb::RandomAccessFile** result) {
  *result = nullptr;
  if (MemoryOnly::active()) return MemoryOnly::Refuse();
  absl::StatusOr<std::unique_ptr<SometimesOpenFile>> file = world_.files.Open(
      path, [this, path](const File& opened) { return CheckOpenedTable(opened, path); });
  if (!file.ok()) return Remember(file.status());
  *result = new LevelDBRandomAccessFile(*std::move(file));
  return leveldb::Status::OK();
}

absl::Status LevelDBEnv::CheckOpenedTable(const File& file, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const TableIdentity found, IdentifyTable(file, path));
  MutexLock lock(mu_);
  const auto known = tables_.try_emplace(LevelDBFileName::Parse(path).number, found).first;
  return CheckSameTable(found, known->second, path);
}

bool LevelDBEnv::FileExists(const std::string& path) {
  const absl::StatusOr<bool> exists = world_.disk.Exists(path);
  // LevelDB creates a database where it finds no CURRENT: a disk that cannot tell must not look
  // like an empty one.
  return !exists.ok() || *exists;
}

leveldb::Status LevelDBEnv::GetChildren(const std::string& dir, std::vector<std::string>* result) {
  absl::StatusOr<std::vector<std::string>> names = world_.disk.List(dir);
  *result = names.ok() ? std::move(*names) : std::vector<std::string>();
  // A flush is proven when LevelDB asks to remove a log, and it asks only for those in this list,
  // which it uses even after an error. Clean-up jobs like to remove empty files named *.log.
  for (const uint64_t number : durability().logs()) {
    std::string name = LevelDBLogName(number);
    if (std::ranges::find(*result, name) == result->end()) result->push_back(std::move(name));
  }
  return Remember(names.status());
}

leveldb::Status LevelDBEnv::GetFileSize(const std::string& path, uint64_t* size) {
  const absl::StatusOr<std::unique_ptr<File>> file = world_.disk.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return Remember(file.status());
  const absl::StatusOr<uint64_t> found = (*file)->Size();
  if (!found.ok()) return Remember(found.status());
  *size = *found;
  return leveldb::Status::OK();
}

// --- Files that are written.

bool LevelDBEnv::IsKnown(const LevelDBFileName& name) const {
  MutexLock lock(mu_);
  if (name.kind == Kind::kManifest) return current_manifests_.contains(name.number);
  return name.kind == Kind::kTable && tables_.contains(name.number);
}

absl::Status LevelDBEnv::CreateFresh(const std::string& path, std::unique_ptr<File>* file) {
  FLOTILLA_RETURN_IF_ERROR(CheckAlive());
  // A file of this name can only be the leftover of a crash, which the database does not name.
  if (IsKnown(LevelDBFileName::Parse(path))) {
    return absl::DataLossError(path + " is in use, but its number is given out again");
  }
  absl::Status removed = world_.disk.Remove(path);
  if (!removed.ok() && !absl::IsNotFound(removed)) return removed;
  FLOTILLA_ASSIGN_OR_RETURN(*file, world_.disk.Open(path, OpenMode::kCreate));
  return absl::OkStatus();
}

// The entry in the directory is what LevelDB removes later; its contents are never needed, so
// neither it nor its name is synced.
absl::Status LevelDBEnv::CreateEmptyLog(const std::string& path, uint64_t number) {
  std::unique_ptr<File> file;
  FLOTILLA_RETURN_IF_ERROR(CreateFresh(path, &file));
  MutexLock lock(mu_);
  durability_.LogCreated(number);
  ResumeJob();
  return absl::OkStatus();
}

leveldb::Status LevelDBEnv::NewWritableFile(const std::string& path,
                                            leveldb::WritableFile** result) {
  *result = nullptr;
  const LevelDBFileName name = LevelDBFileName::Parse(path);
  if (mode_ == Mode::kReadOnly) {
    if (name.kind == Kind::kTable) return leveldb::Status::IOError("opened read-only", path);
    *result = new LevelDBNullFile;
    return leveldb::Status::OK();
  }
  if (name.kind == Kind::kLog) {
    if (MemoryOnly::active()) return MemoryOnly::Refuse();
    if (RefusesMemtable()) return leveldb::Status::IOError("no new memtable now", path);
    const absl::Status created = CreateEmptyLog(path, name.number);
    if (created.ok()) *result = new LevelDBNullFile;
    return Remember(created);
  }
  std::unique_ptr<File> file;
  absl::Status created = CheckWritable();
  if (created.ok()) created = CreateFresh(path, &file);
  if (!created.ok()) return WriteFailed(path, created, 0);
  if (name.kind == Kind::kTable) {
    MutexLock lock(mu_);
    unnamed_tables_.push_back(path);
    table_created_at_ = world_.clock.Now();
  }
  WritableFileEvents events{
      .allowed = [this] { return CheckWritable(); },
      .synced = [this, path](uint64_t bytes) { return Synced(path, bytes); },
      .sync_failed = [this](const absl::Status& status) { Fatal(status); },
      .write_failed = [this, path](const absl::Status& status,
                                   uint64_t bytes) { WriteFailed(path, status, bytes); },
  };
  LevelDBWritableFile::Reopen reopen;
  if (name.kind == Kind::kManifest) {
    reopen = [&disk = world_.disk, path] { return disk.Open(path, OpenMode::kReadWrite); };
  }
  *result = new LevelDBWritableFile(std::move(file), std::move(events), std::move(reopen));
  return leveldb::Status::OK();
}

// The name of a table must last before the MANIFEST names it, that of a MANIFEST before CURRENT
// does. LevelDB syncs a table once, and a MANIFEST after every record.
absl::Status LevelDBEnv::Synced(const std::string& path, uint64_t bytes) {
  const LevelDBFileName name = LevelDBFileName::Parse(path);
  bool is_new = false;
  if (name.kind == Kind::kTable) {
    MutexLock lock(mu_);
    is_new = true;
    job_.written_bytes += bytes;
  } else if (name.kind == Kind::kManifest) {
    MutexLock lock(mu_);
    is_new = manifest_.number != name.number;
    manifest_ = {.number = name.number, .synced_bytes = bytes};
    // The record ends the job, or a flush in the middle of a compaction. An empty flush has no
    // table.
    unnamed_tables_.resize(std::exchange(tables_before_flush_, 0));
  }
  if (is_new) FLOTILLA_RETURN_IF_ERROR(world_.disk.SyncDir(dir_));
  if (name.kind == Kind::kTable) PauseAfterTable();
  return absl::OkStatus();
}

leveldb::Status LevelDBEnv::RenameFile(const std::string& from, const std::string& to) {
  if (mode_ == Mode::kReadOnly) return leveldb::Status::OK();
  // LevelDB renames only the new CURRENT, which has the number of the MANIFEST that it names.
  const uint64_t manifest = LevelDBFileName::Parse(from).number;
  {
    MutexLock lock(mu_);
    current_manifests_.insert(manifest);
  }
  absl::Status status = CheckAlive();
  if (status.ok()) status = world_.disk.Rename(from, to);
  if (!status.ok()) return Remember(status);
  status = world_.disk.SyncDir(dir_);
  if (!status.ok()) {
    Fatal(status);
    return ToLevelDB(status);
  }
  MutexLock lock(mu_);
  current_manifests_ = {manifest};
  return leveldb::Status::OK();
}

// --- Files that go.

// A table may go once a synced record of the MANIFEST has replaced it, and a MANIFEST once CURRENT
// durably names another. LevelDB asks for that, but it takes a call that has failed for one without
// effect: it would remove the new MANIFEST after a failed rename that the disk has carried out.
leveldb::Status LevelDBEnv::RemoveFile(const std::string& path) {
  if (mode_ == Mode::kReadOnly) return leveldb::Status::OK();
  const absl::Status alive = CheckAlive();
  if (!alive.ok()) return ToLevelDB(alive);
  const LevelDBFileName name = LevelDBFileName::Parse(path);
  if (IsKnown(name) && (name.kind == Kind::kManifest || !CheckWritable().ok())) {
    return leveldb::Status::IOError("the next opening may need it", path);
  }
  // LevelDB's request to remove the log proves durability, even if the removal fails.
  if (name.kind == Kind::kLog) LogRemoved(name.number);
  if (name.kind != Kind::kTable) return ToLevelDB(world_.disk.Remove(path));
  if (DeferRemoval(path, name.number)) return leveldb::Status::OK();
  return ToLevelDB(world_.disk.RemoveGradually(path));
}

void LevelDBEnv::LogRemoved(uint64_t number) {
  std::optional<WrittenPoint> durable;
  ManifestPosition position;
  {
    MutexLock lock(mu_);
    ++removals_;
    durable = durability_.LogRemoved(number);
    position = manifest_;
  }
  if (durable.has_value()) listener_(*durable, position);
}

bool LevelDBEnv::DeferRemoval(const std::string& path, uint64_t number) {
  MutexLock lock(mu_);
  tables_.erase(number);
  ++removals_;
  if (removal_pauses_ == 0) return false;
  deferred_removals_.push_back(path);
  return true;
}

LevelDBEnv::RemovalPause::RemovalPause(LevelDBEnv& env) : env_(env) {
  MutexLock lock(env_.mu_);
  ++env_.removal_pauses_;
}

LevelDBEnv::RemovalPause::~RemovalPause() { env_.EndRemovalPause(); }

void LevelDBEnv::EndRemovalPause() {
  std::vector<std::string> paths;
  {
    MutexLock lock(mu_);
    if (--removal_pauses_ > 0 || dead_) return;
    paths.swap(deferred_removals_);
  }
  // One that cannot be removed now is removed when the database is opened again.
  for (const std::string& path : paths) world_.disk.RemoveGradually(path).IgnoreError();
}

// --- Memtables. LevelDB asks for a new log, and for nothing else, when it begins one.

bool LevelDBEnv::memtable_held() const {
  MutexLock lock(mu_);
  return memtable_held_;
}

bool LevelDBEnv::RefusesMemtable() {
  MutexLock lock(mu_);
  memtable_refused_ = memtable_refused_ || memtable_held_;
  return memtable_held_;
}

bool LevelDBEnv::AwaitMemtable() {
  MutexLock lock(mu_);
  if (!std::exchange(memtable_refused_, false)) return false;
  while (memtable_held_) memtable_released_.Wait(mu_);
  return true;
}

LevelDBEnv::MemtableHold::MemtableHold(LevelDBEnv& env) : env_(env) {
  MutexLock lock(env_.mu_);
  FLOTILLA_CHECK(!std::exchange(env_.memtable_held_, true));
}

LevelDBEnv::MemtableHold::~MemtableHold() {
  MutexLock lock(env_.mu_);
  env_.memtable_held_ = false;
  env_.memtable_released_.NotifyAll();
}

// --- Directories, which the engine itself creates and removes, and locks, which the node's data
// directory has one for all.

leveldb::Status LevelDBEnv::CreateDir(const std::string&) { return leveldb::Status::OK(); }

leveldb::Status LevelDBEnv::RemoveDir(const std::string& dir) {
  return leveldb::Status::NotSupported("RemoveDir", dir);
}

leveldb::Status LevelDBEnv::LockFile(const std::string&, leveldb::FileLock** lock) {
  *lock = new NoLock;
  return leveldb::Status::OK();
}

leveldb::Status LevelDBEnv::UnlockFile(leveldb::FileLock* lock) {
  delete lock;
  return leveldb::Status::OK();
}

// --- Threads and time.

// May be in the pool several times, and runs once. The other entries can outlast the database.
class LevelDBEnv::QueuedJob {
 public:
  explicit QueuedJob(Task job) : job_(std::move(job)) {}
  bool has_begun() const { return has_begun_; }
  void Run() {
    if (!has_begun_.exchange(true)) job_();
  }

 private:
  Task job_;
  std::atomic<bool> has_begun_ = false;
};

// LevelDB schedules at most one job per database at a time, holding its mutex.
void LevelDBEnv::Schedule(void (*function)(void*), void* argument) {
  MutexLock lock(mu_);
  Enqueue([=] { function(argument); }, /*is_resumed=*/false);
}

void LevelDBEnv::Enqueue(Task job, bool is_resumed) {
  queued_job_ = std::make_shared<QueuedJob>([this, job = std::move(job), is_resumed]() mutable {
    RunOrPutOff(std::move(job), is_resumed);
  });
  queued_with_.reset();
  PrioritizeJob();
}

// LevelDB's next job flushes if there is a memtable to flush, whatever it was scheduled for. A
// split waits for that, and must not wait for the compactions of other databases.
Priority LevelDBEnv::JobPriority() const {
  if (is_closing_ || durability_.flushing()) return Priority::kHigh;
  return is_behind_ || compaction_needs_ > 0 ? Priority::kNormal : Priority::kLow;
}

// A low priority does not keep a compaction from saturating the disk, where it delays the log's
// syncs. So it runs only half of the time, for as long as nothing waits for it.
void LevelDBEnv::PauseAfterTable() {
  constexpr Duration kStep = std::chrono::milliseconds(5);
  constexpr Duration kLongestPause = std::chrono::milliseconds(200);
  mu_.Lock();
  Duration left = std::min(world_.clock.Now() - table_created_at_, kLongestPause);
  // The threads of the other priorities must stay free for urgent jobs.
  while (left >= kStep && queued_with_ == Priority::kLow && JobPriority() == Priority::kLow) {
    mu_.Unlock();
    world_.pool.Sleep(kStep);
    left -= kStep;
    mu_.Lock();
  }
  mu_.Unlock();
}

void LevelDBEnv::PrioritizeJob() {
  const Priority priority = JobPriority();
  if (queued_job_ == nullptr || queued_job_->has_begun() || queued_with_ >= priority) return;
  queued_with_ = priority;
  world_.pool.RunWith(priority, [queued = queued_job_] { queued->Run(); });
}

CompactionPlan LevelDBEnv::UpdatePlan(const CompactionPlan::Tables& tables,
                                      uint64_t largest_flush_bytes) {
  MutexLock lock(mu_);
  plan_.Update(tables, largest_flush_bytes);
  is_behind_ = tables.level0_files >= kLevel0BehindFiles || plan_.WriteLimit(0) > 0;
  return plan_;
}

CompactionPlan LevelDBEnv::plan() const {
  MutexLock lock(mu_);
  return plan_;
}

uint64_t LevelDBEnv::FreeBytesOfJob() const {
  MutexLock lock(mu_);
  return job_.free_bytes;
}

bool LevelDBEnv::LacksInodes() const {
  FLOTILLA_LIMIT(uint64_t, kInodesPerJob, 8, 2);
  return world_.disk.FreeInodes(dir_).value_or(UINT64_MAX) < kInodesPerJob;
}

// No member may be used after the job: once it has ended, the database may be closed.
void LevelDBEnv::RunOrPutOff(Task job, bool is_resumed) {
  const uint64_t free = world_.disk.FreeBytes(dir_).value_or(UINT64_MAX);
  const bool lacks_inodes = LacksInodes();
  {
    MutexLock lock(mu_);
    // LevelDB schedules no job after one that failed.
    if (job_.written_bytes > 0) world_.compaction_room.Fitted(dir_, job_);
    unnamed_tables_.clear();
    tables_before_flush_ = 0;
    const bool flushes = durability_.flushing();
    job_ = {.kind = flushes ? CompactionRoom::Kind::kFlush : CompactionRoom::Kind::kCompaction,
            .is_awaited = flushes || is_resumed || is_closing_ || compaction_needs_ > 0,
            .free_bytes = free};
    if (!job_.is_awaited && (lacks_inodes || !world_.compaction_room.Admits(dir_, job_))) {
      put_off_job_ = std::move(job);
      return;
    }
  }
  // The memtable takes no more writes, so a later snapshot sees only its newest versions.
  const auto rows_to_flush = [this](Memtable* table) {
    MutexLock lock(mu_);
    tables_before_flush_ = unnamed_tables_.size();
    return table->NewFlushIterator(snapshots_.empty() ? UINT64_MAX : snapshots_.front().sequence);
  };
  const Memtable::Scope flushing(rows_to_flush);
  const bool was_in_job = std::exchange(LevelDBRandomAccessFile::is_in_job, true);
  job();
  LevelDBRandomAccessFile::is_in_job = was_in_job;
}

void LevelDBEnv::Closing() {
  MutexLock lock(mu_);
  if (put_off_job_ != nullptr) write_failure_.Update(absl::CancelledError("the database closes"));
  is_closing_ = true;
  ResumeJob();
}

void LevelDBEnv::ResumeJob() {
  if (put_off_job_ != nullptr) Enqueue(std::exchange(put_off_job_, nullptr), /*is_resumed=*/true);
  PrioritizeJob();
}

LevelDBEnv::CompactionNeed::CompactionNeed(LevelDBEnv& env) : env_(env) {
  MutexLock lock(env_.mu_);
  ++env_.compaction_needs_;
  env_.ResumeJob();
}

LevelDBEnv::CompactionNeed::~CompactionNeed() {
  MutexLock lock(env_.mu_);
  --env_.compaction_needs_;
}

void LevelDBEnv::StartThread(void (*)(void*), void*) {
  FLOTILLA_CHECK_MSG(false, "LevelDB starts no threads of its own");
}

uint64_t LevelDBEnv::NowMicros() {
  return static_cast<uint64_t>(world_.clock.Now().time_since_epoch() /
                               std::chrono::microseconds(1));
}

void LevelDBEnv::SleepForMicroseconds(int micros) {
  world_.pool.Sleep(std::chrono::microseconds(micros));
}

leveldb::Status LevelDBEnv::GetTestDirectory(std::string*) {
  return leveldb::Status::NotSupported("GetTestDirectory");
}

leveldb::Status LevelDBEnv::NewLogger(const std::string&, leveldb::Logger** result) {
  *result = new NoLogger;
  return leveldb::Status::OK();
}

}  // namespace flotilla::storage
