#include "backup/store.h"

#include <algorithm>

#include "backup/hint.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "storage/durable_dir.h"

namespace flotilla::backup {

absl::StatusOr<std::unique_ptr<FileLock>> AwaitLock(Store& store, const char* name,
                                                    Duration patience, const Waiter& wait) {
  FLOTILLA_LIMIT(Duration, kBetweenTries, 10ms, 1ms);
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

absl::Status DirStore::Create(const Waiter& wait) {
  FLOTILLA_RETURN_IF_ERROR(disk_.CreateDir(root_));
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> names, disk_.List(root_));
  std::erase(names, "lost+found");
  if (!names.empty() && std::ranges::count(names, kPointsDir) == 0) {
    return WithHint(absl::FailedPreconditionError(root_ + " holds other files and is not a backup"),
                    "name a new or empty directory");
  }
  // This name marks the directory as a backup's, so a power cut must not leave the others without
  // it.
  FLOTILLA_RETURN_IF_ERROR(disk_.CreateDir(JoinPath(root_, kPointsDir)));
  FLOTILLA_RETURN_IF_ERROR(disk_.SyncDir(root_));
  for (const char* dir : {kTablesDir, kLogDir}) {
    FLOTILLA_RETURN_IF_ERROR(disk_.CreateDir(JoinPath(root_, dir)));
  }
  // `prune` takes these for a moment, to see who writes.
  FLOTILLA_LIMIT(Duration, kPatience, 1s, 500ms);
  FLOTILLA_ASSIGN_OR_RETURN(create_lock_, AwaitLock(*this, kCreateLock, kPatience, wait));
  FLOTILLA_ASSIGN_OR_RETURN(writer_lock_, AwaitLock(*this, kWriterLock, kPatience, wait));
  return storage::SyncDirAndParents(disk_, JoinPath(root_, kPointsDir));
}

absl::Status DirStore::Put(const std::string& name, std::string_view bytes) {
  // A point may reuse a table whose writer was killed before it had synced the name.
  if (ParentDir(name) == kPointsDir) FLOTILLA_RETURN_IF_ERROR(Sync(kTablesDir));
  return ReplaceFileDurably(disk_, JoinPath(root_, name), bytes);
}

absl::Status DirStore::PutAndVerify(const std::string& name, std::string_view bytes) {
  if (ParentDir(name) == kPointsDir) FLOTILLA_RETURN_IF_ERROR(Sync(kTablesDir));
  const std::string path = JoinPath(root_, name);
  const std::string temporary = path + ".tmp";
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk_.Open(temporary, OpenMode::kCreateOrReuse));
  FLOTILLA_RETURN_IF_ERROR(file->Truncate(0));
  FLOTILLA_RETURN_IF_ERROR(file->Write(0, bytes));
  FLOTILLA_RETURN_IF_ERROR(file->Sync());
  FLOTILLA_RETURN_IF_ERROR(file->DropCache());
  FLOTILLA_ASSIGN_OR_RETURN(const std::string stored, file->Read(0, bytes.size() + 1));
  FLOTILLA_RETURN_IF_ERROR(file->Close());
  if (stored != bytes) {
    return WithHint(absl::DataLossError(name + " differs from what has just been written"),
                    "check the disk; the backup still has the files that this one would replace");
  }
  FLOTILLA_RETURN_IF_ERROR(disk_.Rename(temporary, path));
  return disk_.SyncDir(ParentDir(path));
}

absl::Status DirStore::Sync(const char* dir) {
  absl::Status synced = disk_.SyncDir(JoinPath(root_, dir));
  return absl::IsNotFound(synced) ? absl::OkStatus() : synced;
}

absl::StatusOr<std::string> DirStore::Get(const std::string& name) {
  return ReadWholeFile(disk_, JoinPath(root_, name));
}

absl::StatusOr<std::vector<std::string>> DirStore::List(const std::string& dir) {
  return disk_.List(JoinPath(root_, dir));
}

absl::StatusOr<std::unique_ptr<FileLock>> DirStore::Lock(const char* name) {
  return disk_.Lock(JoinPath(root_, name));
}

absl::StatusOr<uint64_t> DirStore::SizeOf(const std::string& name) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk_.Open(JoinPath(root_, name), OpenMode::kReadOnly));
  return file->Size();
}

absl::Status DirStore::Remove(const std::string& name) {
  return disk_.Remove(JoinPath(root_, name));
}

}  // namespace flotilla::backup
