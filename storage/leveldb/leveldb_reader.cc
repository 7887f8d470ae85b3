#include "storage/leveldb/leveldb_reader.h"

#include <set>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "storage/empty_row_iterator.h"
#include "storage/leveldb/leveldb_checkpoint.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/leveldb_recovery.h"
#include "storage/leveldb/leveldb_status.h"
#include "storage/leveldb/memory_only.h"
#include "storage/leveldb/memtable.h"
#include "storage/leveldb/metered_iterator.h"

namespace flotilla::storage {
namespace {

// A test's pool would run a compaction on this thread, which MemoryOnly does not allow.
void SettleAfterRead(LevelDBDatabase& database) {
  if (!MemoryOnly::active()) database.pool.Settle();
}

// Returns the tables that a restart would need, and fails if it could not find them.
absl::StatusOr<std::vector<uint64_t>> TablesOfManifest(LevelDBEnv& env) {
  const LevelDBEnv::RemovalPause pause(env);
  FLOTILLA_ASSIGN_OR_RETURN(
      const DirState dir,
      InspectLevelDBDir(env.disk(), env.path(), EncodeManifestPosition(env.manifest()),
                        TableSizes::kKnown));
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, env.disk().List(env.path()));
  const std::set<std::string_view> present(names.begin(), names.end());
  std::vector<uint64_t> tables;
  for (const auto& [number, identity] : dir.tables) {
    const std::string name = LevelDBTableName(number);
    if (!present.contains(name))
      return absl::DataLossError(JoinPath(env.path(), name) + " is gone");
    tables.push_back(number);
  }
  return tables;
}

class LevelDBRowIterator : public RowIterator {
 public:
  LevelDBRowIterator(std::shared_ptr<LevelDBDatabase> database, const leveldb::ReadOptions& reading)
      : database_(std::move(database)), it_(Open(reading)) {}

  void Seek(std::string_view key) override { SeekWithin(key, {}); }
  void SeekWithin(std::string_view from, std::string_view to) override {
    walk_.upper_bound = to;
    // A scrub must also read the blocks that hold only the engine's own row.
    if (from == kAppliedKey && walk_.bypasses_cache) it_->SeekToFirst();
    // The first key after that row.
    static constexpr std::string_view kFirstKey("\0", 1);
    it_->Seek(ToSlice(from == kAppliedKey ? kFirstKey : from));
    Arrived();
  }
  void SeekForPrev(std::string_view key) override {
    walk_.upper_bound.clear();
    it_->Seek(ToSlice(key));
    if (!it_->Valid()) {
      if (it_->status().ok()) it_->SeekToLast();
    } else if (ToView(it_->key()) != key) {
      it_->Prev();
    }
    Arrived();
  }
  void Next() override {
    it_->Next();
    Arrived();
  }
  void Prev() override {
    it_->Prev();
    Arrived();
  }
  bool Valid() const override { return valid_; }
  std::string_view key() const override { return ToView(it_->key()); }
  std::string_view value() const override { return ToView(it_->value()); }
  absl::Status status() const override { return database_->Explain(it_->status()); }

 private:
  leveldb::Iterator* Open(leveldb::ReadOptions reading) {
    // Only a snapshot reveals the sequence number. The iterator holds its rows by itself.
    const bool is_of_view = reading.snapshot != nullptr;
    if (!is_of_view) reading.snapshot = database_->TakeSnapshot();
    const auto as_of = [&reading](Memtable* table) {
      return table->NewIterator(SequenceOf(reading.snapshot));
    };
    const Memtable::Scope scope(as_of);
    walk_.bypasses_cache = !reading.fill_cache;
    MeteredIterator::next_walk = &walk_;
    leveldb::Iterator* const rows = database_->db->NewIterator(reading);
    if (!is_of_view) database_->Release(reading.snapshot);
    return rows;
  }

  // LevelDB walks on past a damaged block and tells only in status(): stop there.
  void Arrived() {
    walk_.run.End();
    valid_ = it_->Valid() && ToView(it_->key()) != kAppliedKey && it_->status().ok();
    SettleAfterRead(*database_);
  }

  const std::shared_ptr<LevelDBDatabase> database_;
  MeteredIterator::Walk walk_{SkippedRows::Run(database_->skipped)};
  const std::unique_ptr<leveldb::Iterator> it_;
  bool valid_ = false;
};

}  // namespace

std::unique_ptr<RowIterator> NewFailedRowIterator(absl::Status status) {
  return std::make_unique<EmptyRowIterator>(std::move(status));
}

absl::StatusOr<std::optional<std::string>> GetRow(LevelDBDatabase& database,
                                                  const leveldb::Snapshot* snapshot,
                                                  std::string_view key) {
  if (key == kAppliedKey) return std::optional<std::string>();
  std::string value;
  leveldb::ReadOptions reading = LevelDBReading(snapshot);
  // The page cache has the block and the row cache gets the row, so a third copy would gain little.
  reading.fill_cache = !MemoryOnly::active();
  const leveldb::Status found = database.db->Get(reading, ToSlice(key), &value);
  SettleAfterRead(database);
  if (found.IsNotFound()) return std::optional<std::string>();
  if (!found.ok()) return database.Explain(found);
  return std::optional<std::string>(std::move(value));
}

std::unique_ptr<RowIterator> NewRowIterator(std::shared_ptr<LevelDBDatabase> database,
                                            const leveldb::Snapshot* snapshot) {
  return std::make_unique<LevelDBRowIterator>(std::move(database), LevelDBReading(snapshot));
}

std::unique_ptr<RowIterator> NewUncachedRowIterator(std::shared_ptr<LevelDBDatabase> database,
                                                    const leveldb::Snapshot* snapshot) {
  leveldb::ReadOptions reading = LevelDBReading(snapshot);
  reading.fill_cache = false;
  return std::make_unique<LevelDBRowIterator>(std::move(database), reading);
}

LevelDBView::LevelDBView(std::shared_ptr<LevelDBDatabase> database)
    : database_(std::move(database)), snapshot_(database_->TakeSnapshot()) {}

LevelDBView::~LevelDBView() { database_->Release(snapshot_); }

absl::StatusOr<std::optional<std::string>> LevelDBView::Get(std::string_view key) const {
  return GetRow(*database_, snapshot_, key);
}

absl::StatusOr<bool> LevelDBView::CheckIndexes(size_t files_max) const {
  LevelDBEnv& env = *database_->env;
  std::vector<uint64_t>& tables = database_->unchecked_tables;
  if (tables.empty()) {
    FLOTILLA_ASSIGN_OR_RETURN(tables, TablesOfManifest(env));
  }
  for (; files_max > 0 && !tables.empty(); --files_max) {
    const uint64_t table = tables.back();
    tables.pop_back();
    const std::string path = JoinPath(env.path(), LevelDBTableName(table));
    // A compaction may have replaced the table since the round began, but not during the check.
    const LevelDBEnv::RemovalPause pause(env);
    const absl::StatusOr<bool> has_filter = CheckLevelDBIndex(env.disk(), path);
    if (absl::IsNotFound(has_filter.status())) continue;
    if (!has_filter.ok()) return Annotate(has_filter.status(), path);
    if (!*has_filter) database_->table_without_filter = table;
  }
  return tables.empty();
}

// The tables keep every row that an open snapshot sees. A copy that takes the snapshot's sequence
// number for its newest one therefore shows those rows.
absl::StatusOr<std::string> LevelDBView::SaveTo(Disk& disk, const std::string& dir) const {
  const uint64_t sequence = SequenceOf(snapshot_);
  LevelDBEnv& env = *database_->env;
  FLOTILLA_ASSIGN_OR_RETURN(const ManifestPosition position,
                            CopyLevelDB(disk, env, env.path(), dir, sequence));
  return EncodeManifestPosition(position);
}

std::unique_ptr<RowIterator> LevelDBView::NewIterator() const {
  return NewRowIterator(database_, snapshot_);
}

std::unique_ptr<RowIterator> LevelDBView::NewUncachedIterator() const {
  return NewUncachedRowIterator(database_, snapshot_);
}

}  // namespace flotilla::storage
