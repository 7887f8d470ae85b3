#include "storage/leveldb/leveldb_checkpoint.h"

#include <memory>
#include <string_view>

#include "base/status_macros.h"
#include "storage/durable_dir.h"
#include "storage/leveldb/leveldb_recovery.h"

namespace flotilla::storage {
namespace {

absl::Status WriteFile(Disk& disk, const std::string& path, std::string_view contents) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.Open(path, OpenMode::kCreate));
  FLOTILLA_RETURN_IF_ERROR(file->Write(0, contents));
  return file->Close();
}

absl::Status Lost(const std::string& path) { return absl::DataLossError(path + " is gone"); }

absl::StatusOr<std::string> ReadPrefix(Disk& disk, const std::string& path, uint64_t bytes) {
  const absl::StatusOr<std::unique_ptr<File>> file = disk.Open(path, OpenMode::kReadOnly);
  if (absl::IsNotFound(file.status())) return Lost(path);
  FLOTILLA_RETURN_IF_ERROR(file.status());
  return (*file)->Read(0, bytes);
}

absl::Status LinkTable(Disk& disk, const std::string& from, const std::string& to) {
  absl::Status linked = disk.Link(from, to);
  if (!absl::IsNotFound(linked)) return linked;
  // It may also be the copy's directory that is missing, which leaves the database whole.
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk.Exists(from));
  return exists ? linked : Lost(from);
}

}  // namespace

absl::StatusOr<ManifestPosition> CopyLevelDB(Disk& disk, LevelDBEnv& env, const std::string& from,
                                             const std::string& dir,
                                             std::optional<uint64_t> last_sequence) {
  // Pause removals before reading the MANIFEST: the tables it names must stay until they are
  // linked.
  const LevelDBEnv::RemovalPause pause(env);
  const ManifestPosition position = env.manifest();
  const std::string manifest_name = LevelDBManifestName(position.number);
  FLOTILLA_ASSIGN_OR_RETURN(std::string manifest,
                            ReadPrefix(disk, JoinPath(from, manifest_name), position.synced_bytes));
  FLOTILLA_ASSIGN_OR_RETURN(const ManifestContents contents,
                            ReadManifest(manifest, position.synced_bytes));
  if (last_sequence.has_value()) AppendLastSequence(*last_sequence, manifest);

  FLOTILLA_RETURN_IF_ERROR(CreateEmptyDir(disk, dir));
  for (const auto& [number, size] : contents.tables) {
    const std::string table = LevelDBTableName(number);
    FLOTILLA_RETURN_IF_ERROR(LinkTable(disk, JoinPath(from, table), JoinPath(dir, table)));
  }
  FLOTILLA_RETURN_IF_ERROR(WriteFile(disk, JoinPath(dir, manifest_name), manifest));
  FLOTILLA_RETURN_IF_ERROR(WriteFile(disk, JoinPath(dir, "CURRENT"), manifest_name + "\n"));
  return ManifestPosition{position.number, manifest.size()};
}

}  // namespace flotilla::storage
