// An open LevelDB database with the world it lives in.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_DATABASE_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_DATABASE_H_

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/ids.h"
#include "leveldb/db.h"
#include "leveldb/options.h"
#include "storage/leveldb/leveldb_env.h"
#include "storage/leveldb/skipped_rows.h"

namespace flotilla::storage {

struct LevelDBDatabase {
  LevelDBDatabase(BackgroundPool& shared_pool, std::unique_ptr<LevelDBEnv> its_env)
      : pool(shared_pool), env(std::move(its_env)) {}
  ~LevelDBDatabase();

  BackgroundPool& pool;
  // Outlives db.
  const std::unique_ptr<LevelDBEnv> env;
  std::unique_ptr<leveldb::DB> db;

  SkippedRows skipped;
  // The tables that the current round of StateReader::CheckIndexes has yet to read.
  std::vector<uint64_t> unchecked_tables;
  // A table whose filter it has found damaged, or 0. A compaction makes the filter again.
  std::atomic<uint64_t> table_without_filter = 0;

  const leveldb::Snapshot* TakeSnapshot() const;
  void Release(const leveldb::Snapshot* snapshot) const;
  int Level0Files() const { return env->plan().level0_files(); }
  // Why LevelDB failed, in our codes: the disk's own error where there was one.
  absl::Status Explain(const leveldb::Status& status) const;
};

// Sorts after every row key, because row keys have a bounded length.
const std::string& TopKey();

// How databases of one source are opened. Outlives them.
struct LevelDBOpener {
  LevelDBWorld world;
  leveldb::Options options;  // all but env and create_if_missing

  // `note`, `create` and errors: as EngineSource::Open. `listener` may be null when read-only.
  absl::StatusOr<std::shared_ptr<LevelDBDatabase>> Open(
      const std::string& dir, LevelDBEnv::Mode mode, std::string_view note, bool create,
      LevelDBEnv::DurableListener listener, TableSizes sizes = TableSizes::kChecked) const;
};

// The engine's own row: the applied index, in every batch, under the empty key, which no owner may
// use and no reader sees. It sorts before all others.
inline constexpr std::string_view kAppliedKey = "";
std::string EncodeAppliedRow(LogIndex index);
absl::StatusOr<LogIndex> DecodeAppliedRow(std::string_view row);

// As of now when `snapshot` is null. Checksums are verified.
leveldb::ReadOptions LevelDBReading(const leveldb::Snapshot* snapshot);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_DATABASE_H_
