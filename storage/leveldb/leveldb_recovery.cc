#include "storage/leveldb/leveldb_recovery.h"

#include <cstdio>
#include <vector>

#include "base/decimal.h"
#include "base/status_macros.h"
#include "storage/leveldb/leveldb_manifest.h"

namespace flotilla::storage {
namespace {

constexpr std::string_view kManifestPrefix = "MANIFEST-";

LevelDBFileName::Kind KindOfSuffix(std::string_view suffix) {
  if (suffix == ".log") return LevelDBFileName::Kind::kLog;
  if (suffix == ".ldb") return LevelDBFileName::Kind::kTable;
  if (suffix == ".dbtmp") return LevelDBFileName::Kind::kTemporary;
  return LevelDBFileName::Kind::kOther;
}

std::string Numbered(const char* format, uint64_t number) {
  char name[64];
  std::snprintf(name, sizeof(name), format, static_cast<unsigned long long>(number));
  return name;
}

// Without CURRENT there is no database; what else lies there must be what an interrupted creation
// leaves: its first MANIFEST and temporary file, never a table.
absl::Status CheckNeverExisted(Disk& disk, const std::string& dir, std::string_view note) {
  if (!note.empty()) return absl::DataLossError(dir + ": the database is gone");
  FLOTILLA_ASSIGN_OR_RETURN(const bool dir_exists, disk.Exists(dir));
  if (!dir_exists) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(dir));
  for (const std::string& name : names) {
    if (LevelDBFileName::Parse(name).kind == LevelDBFileName::Kind::kTable) {
      return absl::DataLossError(dir + ": tables without CURRENT");
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ReadCurrent(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string text, ReadWholeFile(disk, path));
  if (text.empty() || text.back() != '\n') return absl::DataLossError(path + " is cut short");
  const LevelDBFileName name =
      LevelDBFileName::Parse(std::string_view(text).substr(0, text.size() - 1));
  if (name.kind != LevelDBFileName::Kind::kManifest) {
    return absl::DataLossError(path + " names no MANIFEST");
  }
  return name.number;
}

// kNotFound here means that durable metadata refers to a missing file.
absl::Status MissingIsDataLoss(const absl::Status& status) {
  if (!absl::IsNotFound(status)) return status;
  return absl::DataLossError(status.message());
}

absl::Status CheckTable(Disk& disk, const std::string& path, const TableIdentity& expected) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.Open(path, OpenMode::kReadOnly));
  FLOTILLA_ASSIGN_OR_RETURN(const TableIdentity found, IdentifyTable(*file, path));
  return CheckSameTable(found, expected, path);
}

absl::StatusOr<DirState> InspectExisting(Disk& disk, const std::string& dir,
                                         const ManifestPosition& position, TableSizes sizes) {
  DirState state{.exists = true};
  FLOTILLA_ASSIGN_OR_RETURN(state.manifest_number, ReadCurrent(disk, JoinPath(dir, "CURRENT")));
  if (state.manifest_number < position.number) {
    return absl::DataLossError(dir + ": CURRENT went back to an older MANIFEST");
  }
  // Every open starts a new MANIFEST and syncs its first records before CURRENT names it; LevelDB
  // refuses one without them. So of a newer MANIFEST than the note's nothing more is known.
  const uint64_t synced =
      state.manifest_number == position.number ? position.synced_bytes : uint64_t{0};
  const std::string path = JoinPath(dir, LevelDBManifestName(state.manifest_number));
  FLOTILLA_ASSIGN_OR_RETURN(const std::string manifest, ReadWholeFile(disk, path));
  absl::StatusOr<ManifestContents> contents = ReadManifest(manifest, synced);
  if (!contents.ok()) return Annotate(contents.status(), path);
  state.manifest_bytes = contents->valid_bytes;
  for (const auto& [number, table] : contents->tables) {
    state.tables[number] = {table.bytes, table.first_key_crc32c};
  }
  if (sizes == TableSizes::kKnown) return state;
  for (const auto& [number, table] : state.tables) {
    FLOTILLA_RETURN_IF_ERROR(CheckTable(disk, JoinPath(dir, LevelDBTableName(number)), table));
  }
  return state;
}

}  // namespace

LevelDBFileName LevelDBFileName::Parse(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);
  if (name.substr(0, kManifestPrefix.size()) == kManifestPrefix) {
    const std::optional<uint64_t> number =
        ParseNumber<uint64_t>(name.substr(kManifestPrefix.size()));
    if (!number.has_value()) return {};
    return {Kind::kManifest, *number};
  }
  const size_t dot = name.find('.');
  if (dot == std::string_view::npos) return {};
  const std::optional<uint64_t> number = ParseNumber<uint64_t>(name.substr(0, dot));
  const Kind kind = KindOfSuffix(name.substr(dot));
  if (!number.has_value() || kind == Kind::kOther) return {};
  return {kind, *number};
}

std::string LevelDBManifestName(uint64_t number) { return Numbered("MANIFEST-%06llu", number); }
std::string LevelDBLogName(uint64_t number) { return Numbered("%06llu.log", number); }
std::string LevelDBTableName(uint64_t number) { return Numbered("%06llu.ldb", number); }

absl::StatusOr<DirState> InspectLevelDBDir(Disk& disk, const std::string& dir,
                                           std::string_view note, TableSizes sizes) {
  FLOTILLA_ASSIGN_OR_RETURN(const ManifestPosition position, DecodeManifestPosition(note));
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk.Exists(JoinPath(dir, "CURRENT")));
  if (!exists) {
    FLOTILLA_RETURN_IF_ERROR(CheckNeverExisted(disk, dir, note));
    return DirState{};
  }
  absl::StatusOr<DirState> state = InspectExisting(disk, dir, position, sizes);
  if (!state.ok()) return MissingIsDataLoss(state.status());
  return state;
}

}  // namespace flotilla::storage
