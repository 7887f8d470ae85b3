#include "backup/store.h"

#include <algorithm>

#include "backup/hint.h"
#include "base/status_macros.h"
#include "storage/durable_folder.h"

namespace flotilla::backup {

absl::StatusOr<std::unique_ptr<FileLock>> AwaitLock(Store& store, const char* name,
                                                    Duration patience, const Waiter& wait) {
  constexpr Duration kBetweenTries = std::chrono::milliseconds(10);
  for (Duration waited{0};; waited += kBetweenTries) {
    absl::StatusOr<std::unique_ptr<FileLock>> lock = store.Lock(name);
    if (!absl::IsFailedPrecondition(lock.status())) return lock;
    if (waited >= patience) {
      return WithHint(lock.status(),
                      "another backup command is using this directory; wait for it or stop it");
    }
    wait(kBetweenTries);
  }
}

absl::Status FolderStore::Create(const Waiter& wait) {
  FLOTILLA_RETURN_IF_ERROR(disk_.CreateFolder(root_));
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> names, disk_.List(root_));
  std::erase(names, "lost+found");
  if (!names.empty() && std::ranges::count(names, kPointsFolder) == 0) {
    return WithHint(absl::FailedPreconditionError(root_ + " holds other files and is not a backup"),
                    "name a new or empty directory");
  }
  // This name marks the folder as a backup's, so a power cut must not leave the others without it.
  FLOTILLA_RETURN_IF_ERROR(disk_.CreateFolder(JoinPath(root_, kPointsFolder)));
  FLOTILLA_RETURN_IF_ERROR(disk_.SyncDir(root_));
  for (const char* folder : {kTablesFolder, kLogFolder}) {
    FLOTILLA_RETURN_IF_ERROR(disk_.CreateFolder(JoinPath(root_, folder)));
  }
  // `prune` takes these for a moment, to see who writes.
  constexpr Duration kPatience = std::chrono::seconds(1);
  FLOTILLA_ASSIGN_OR_RETURN(create_lock_, AwaitLock(*this, kCreateLock, kPatience, wait));
  FLOTILLA_ASSIGN_OR_RETURN(writer_lock_, AwaitLock(*this, kWriterLock, kPatience, wait));
  return storage::SyncFolderAndParents(disk_, JoinPath(root_, kPointsFolder));
}

absl::Status FolderStore::Put(const std::string& name, std::string_view bytes) {
  // A point may reuse a table whose writer was killed before it had synced the name.
  if (ParentFolder(name) == kPointsFolder) FLOTILLA_RETURN_IF_ERROR(Sync(kTablesFolder));
  return ReplaceFileDurably(disk_, JoinPath(root_, name), bytes);
}

absl::Status FolderStore::Sync(const char* folder) {
  absl::Status synced = disk_.SyncDir(JoinPath(root_, folder));
  return absl::IsNotFound(synced) ? absl::OkStatus() : synced;
}

absl::StatusOr<std::string> FolderStore::Get(const std::string& name) {
  return ReadWholeFile(disk_, JoinPath(root_, name));
}

absl::StatusOr<std::vector<std::string>> FolderStore::List(const std::string& folder) {
  return disk_.List(JoinPath(root_, folder));
}

absl::StatusOr<std::unique_ptr<FileLock>> FolderStore::Lock(const char* name) {
  return disk_.Lock(JoinPath(root_, name));
}

absl::StatusOr<uint64_t> FolderStore::SizeOf(const std::string& name) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk_.Open(JoinPath(root_, name), OpenMode::kReadOnly));
  return file->Size();
}

absl::Status FolderStore::Remove(const std::string& name) {
  return disk_.Remove(JoinPath(root_, name));
}

}  // namespace flotilla::backup
