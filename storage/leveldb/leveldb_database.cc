#include "storage/leveldb/leveldb_database.h"

#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/status_macros.h"
#include "storage/durable_dir.h"
#include "storage/format_kinds.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/leveldb_recovery.h"
#include "storage/leveldb/leveldb_status.h"

namespace flotilla::storage {
namespace {

// None when no batch was ever written.
absl::StatusOr<LogIndex> ReadAppliedRow(const LevelDBDatabase& database) {
  std::string row;
  const leveldb::Status found =
      database.db->Get(LevelDBReading(nullptr), ToSlice(kAppliedKey), &row);
  if (found.IsNotFound()) return LogIndex();
  if (!found.ok()) return database.Explain(found);
  return DecodeAppliedRow(row);
}

}  // namespace

std::string EncodeAppliedRow(LogIndex index) {
  std::string row;
  PutFormatHeader(row, kAppliedRowKind, 1);
  PutFixed64(row, index.value());
  return row;
}

absl::StatusOr<LogIndex> DecodeAppliedRow(std::string_view row) {
  Decoder in(row);
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kAppliedRowKind, 1, "applied row"));
  const LogIndex index(in.Fixed64());
  FLOTILLA_RETURN_IF_ERROR(in.Finish("applied row"));
  return index;
}

leveldb::ReadOptions LevelDBReading(const leveldb::Snapshot* snapshot) {
  leveldb::ReadOptions options;
  options.verify_checksums = true;
  options.snapshot = snapshot;
  return options;
}

const std::string& TopKey() {
  static const std::string kKey(64, '\xff');
  return kKey;
}

const leveldb::Snapshot* LevelDBDatabase::TakeSnapshot() const {
  env->BeforeSnapshot();
  return db->GetSnapshot();
}

void LevelDBDatabase::Release(const leveldb::Snapshot* snapshot) const {
  env->SnapshotReleased(SequenceOf(snapshot));
  db->ReleaseSnapshot(snapshot);
}

// LevelDB waits for its background job when it is deleted.
LevelDBDatabase::~LevelDBDatabase() {
  env->Closing();
  pool.Settle();
  db.reset();
}

absl::Status LevelDBDatabase::Explain(const leveldb::Status& status) const {
  absl::Status ours = FromLevelDB(status);
  if (!absl::IsUnavailable(ours)) return ours;
  const absl::Status failure = env->failure();
  return failure.ok() ? ours : Annotate(failure, StdView(ours.message()));
}

absl::StatusOr<std::shared_ptr<LevelDBDatabase>> LevelDBOpener::Open(
    const std::string& dir, LevelDBEnv::Mode mode, std::string_view note, bool create,
    LevelDBEnv::DurableListener listener, TableSizes sizes) const {
  FLOTILLA_ASSIGN_OR_RETURN(DirState found, InspectLevelDBDir(world.disk, dir, note, sizes));
  if (!found.exists && !create) return absl::NotFoundError(dir + " has no database");
  if (!found.exists) {
    FLOTILLA_RETURN_IF_ERROR(world.disk.CreateDir(dir));
    FLOTILLA_RETURN_IF_ERROR(world.Synced(SyncDirAndParents(world.disk, dir)));
  }
  leveldb::Options with_env = options;
  with_env.create_if_missing = !found.exists;
  auto database = std::make_shared<LevelDBDatabase>(
      world.pool,
      std::make_unique<LevelDBEnv>(world, dir, mode, std::move(found), std::move(listener)));
  with_env.env = database->env.get();
  leveldb::DB* db = nullptr;
  const leveldb::Status opened = leveldb::DB::Open(with_env, dir, &db);
  database->db.reset(db);
  if (!opened.ok()) return Annotate(database->Explain(opened), dir);
  world.pool.Settle();
  FLOTILLA_ASSIGN_OR_RETURN(const LogIndex index, ReadAppliedRow(*database));
  database->env->Opened(index);
  return database;
}

}  // namespace flotilla::storage
