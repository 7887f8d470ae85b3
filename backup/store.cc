#include "backup/store.h"

#include <algorithm>

#include "base/status_macros.h"
#include "storage/durable_folder.h"

namespace flotilla::backup {

absl::Status FolderStore::Create() {
  FLOTILLA_RETURN_IF_ERROR(disk_.CreateFolder(root_));
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> names, disk_.List(root_));
  std::erase(names, "lost+found");
  if (!names.empty() && std::ranges::count(names, kPointsFolder) == 0) {
    return absl::FailedPreconditionError(root_ + " holds other files than a backup's");
  }
  for (const char* folder : {kPointsFolder, kTablesFolder, kLogFolder}) {
    FLOTILLA_RETURN_IF_ERROR(disk_.CreateFolder(JoinPath(root_, folder)));
  }
  FLOTILLA_ASSIGN_OR_RETURN(lock_, disk_.Lock(JoinPath(root_, "LOCK")));
  return storage::SyncFolderAndParents(disk_, JoinPath(root_, kPointsFolder));
}

absl::Status FolderStore::Put(const std::string& name, std::string_view bytes) {
  return ReplaceFileDurably(disk_, JoinPath(root_, name), bytes);
}

absl::StatusOr<std::string> FolderStore::Get(const std::string& name) {
  return ReadWholeFile(disk_, JoinPath(root_, name));
}

absl::StatusOr<std::vector<std::string>> FolderStore::List(const std::string& folder) {
  return disk_.List(JoinPath(root_, folder));
}

}  // namespace flotilla::backup
