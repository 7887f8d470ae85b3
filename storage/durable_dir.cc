#include "storage/durable_dir.h"

#include <string>
#include <vector>

#include "base/status_macros.h"

namespace flotilla::storage {

absl::Status SyncDirAndParents(Disk& disk, const std::string& dir) {
  FLOTILLA_RETURN_IF_ERROR(disk.SyncDir(dir));
  const std::string parent = ParentDir(dir);
  FLOTILLA_RETURN_IF_ERROR(disk.SyncDir(parent));
  if (parent == "." || parent == "/") return absl::OkStatus();
  return disk.SyncDir(ParentDir(parent));
}

absl::Status CreateEmptyDir(Disk& disk, const std::string& dir) {
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk.Exists(dir));
  if (!exists) return disk.CreateDir(dir);
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(dir));
  return names.empty() ? absl::OkStatus() : absl::AlreadyExistsError(dir);
}

uint64_t BytesIn(Disk& disk, const std::string& dir) {
  uint64_t bytes = 0;
  for (const std::string& name : disk.List(dir).value_or(std::vector<std::string>())) {
    const auto file = disk.Open(JoinPath(dir, name), OpenMode::kReadOnly);
    if (file.ok()) bytes += (*file)->Size().value_or(0);
  }
  return bytes;
}

}  // namespace flotilla::storage
