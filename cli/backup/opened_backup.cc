#include "cli/backup/opened_backup.h"

#include <cerrno>
#include <filesystem>
#include <fstream>

#include "base/status_macros.h"
#include "cli/backup/tar_stream.h"

namespace flotilla::cli {

OpenedBackup::OpenedBackup()
    : engines_({.open_tables_max = 256, .block_cache_bytes = 16 << 20, .reserved_disk_bytes = 0},
               disk_, clock_, compactions_, [](const absl::Status&) {}) {}

absl::StatusOr<std::unique_ptr<OpenedBackup>> OpenedBackup::Open(const std::string& source,
                                                                 std::istream& in,
                                                                 const std::string& scratch) {
  std::unique_ptr<OpenedBackup> opened(new OpenedBackup());
  FLOTILLA_ASSIGN_OR_RETURN(opened->scratch_, ScratchFolder::Make(scratch));
  FLOTILLA_RETURN_IF_ERROR(opened->OpenStore(source, in));
  absl::StatusOr<backup::Catalog> catalog = backup::Catalog::Load(*opened->store_);
  if (absl::IsNotFound(catalog.status())) return absl::NotFoundError(source + " holds no backup");
  FLOTILLA_ASSIGN_OR_RETURN(opened->catalog_, std::move(catalog));
  if (!opened->catalog_.points().empty()) return opened;
  FLOTILLA_RETURN_IF_ERROR(opened->catalog_.damage());
  return absl::NotFoundError(source + " holds no complete backup");
}

absl::Status OpenedBackup::OpenStore(const std::string& source, std::istream& in) {
  std::error_code unknown;
  if (source != "-" && std::filesystem::is_directory(source, unknown)) {
    store_.emplace(disk_, source);
    return absl::OkStatus();
  }
  FLOTILLA_RETURN_IF_ERROR(store_.emplace(disk_, JoinPath(scratch_->path(), "unpacked")).Create());
  if (source == "-") return Unpack(in, *store_);
  std::ifstream file(source, std::ios::binary);
  return file.is_open() ? Unpack(file, *store_) : DiskError(errno, "open " + source);
}

}  // namespace flotilla::cli
