#include "cli/backup/opened_backup.h"

#include <cerrno>
#include <filesystem>
#include <fstream>

#include "backup/hint.h"
#include "base/status_macros.h"
#include "cli/backup/tar_stream.h"

namespace flotilla::cli {

namespace {

absl::Status NoBackupIn(const std::string& directory) {
  absl::Status missing = absl::NotFoundError(directory + " holds no backup");
  std::error_code unknown;
  if (!std::filesystem::exists(JoinPath(directory, "IDENTITY"), unknown)) return missing;
  return backup::WithHint(missing,
                          "this is a node's data directory; flotilla backup create makes a backup");
}

}  // namespace

OpenedBackup::OpenedBackup()
    : engines_({.open_tables_max = 256, .block_cache_bytes = 16 << 20, .reserved_disk_bytes = 0},
               disk_, clock_, compactions_, [](const absl::Status&) {}) {}

absl::StatusOr<std::unique_ptr<OpenedBackup>> OpenedBackup::Open(const std::string& source,
                                                                 std::istream& in,
                                                                 const std::string& scratch) {
  std::unique_ptr<OpenedBackup> opened(new OpenedBackup());
  FLOTILLA_ASSIGN_OR_RETURN(opened->scratch_, ScratchDir::Make(scratch));
  FLOTILLA_RETURN_IF_ERROR(opened->OpenStore(source, in));
  absl::StatusOr<backup::Catalog> catalog = backup::Catalog::Load(*opened->store_);
  if (absl::IsNotFound(catalog.status())) return NoBackupIn(source);
  FLOTILLA_ASSIGN_OR_RETURN(opened->catalog_, std::move(catalog));
  if (!opened->catalog_.points().empty()) return opened;
  FLOTILLA_RETURN_IF_ERROR(opened->catalog_.damage());
  return backup::WithHint(absl::NotFoundError(source + " holds no complete backup"),
                          "check the path, and that flotilla backup create has finished");
}

absl::StatusOr<std::unique_ptr<OpenedBackup>> OpenedBackup::WithoutCatalog(
    const std::string& dir, const std::string& scratch) {
  std::unique_ptr<OpenedBackup> opened(new OpenedBackup());
  FLOTILLA_ASSIGN_OR_RETURN(opened->scratch_, ScratchDir::Make(scratch));
  opened->store_.emplace(opened->disk_, dir);
  return opened;
}

absl::Status OpenedBackup::OpenStore(const std::string& source, std::istream& in) {
  std::error_code unknown;
  if (source != "-" && std::filesystem::is_directory(source, unknown)) {
    store_.emplace(disk_, source);
    return absl::OkStatus();
  }
  FLOTILLA_RETURN_IF_ERROR(store_.emplace(disk_, JoinPath(scratch_->path(), "unpacked")).Create());
  if (source == "-") return Unpack(in, source, *store_);
  std::ifstream file(source, std::ios::binary);
  return file.is_open() ? Unpack(file, source, *store_) : DiskError(errno, "open " + source);
}

}  // namespace flotilla::cli
