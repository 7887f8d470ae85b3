// A Disk that loses with its process what nobody has synced, as a machine does that loses its
// power: contents and sizes of files before File::Sync, names before Disk::SyncDir of their folder.
// Until then they are in memory and nowhere else. So a kill at any moment leaves the files that a
// power cut could leave, while as a rule it loses nothing, because the machine's cache lives on.
// For tests of whole processes; those of parts have the simulator's disk.
//
// Weaker than that: a rename from one folder to another is durable at once, and so are locks. Files
// with several names that an earlier process made are taken for several files, until one is
// replaced. FreeBytes knows nothing of what is in memory; but a file refuses to grow by more than
// there is space for. What was removed takes its space until the folder is synced.
//
// Thread-safe. Files must not outlive it.
#ifndef FLOTILLA_STORAGE_DISKS_FORGETFUL_DISK_H_
#define FLOTILLA_STORAGE_DISKS_FORGETFUL_DISK_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/disk.h"
#include "base/mutex.h"
#include "storage/disks/forgetful_tree.h"

namespace flotilla::storage {

class ForgetfulDisk : public Disk {
 public:
  // Forgets what is in `folder`; calls for anything else, its own name included, go to `disk`. The
  // folder is read when the first file is looked for, so it is to be locked before. `disk` outlives
  // this and lets nobody else change the folder.
  ForgetfulDisk(Disk& disk, std::string folder);

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<bool> Exists(const std::string& path) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& folder) override;
  absl::Status Remove(const std::string& path) override;
  absl::Status RemoveTree(const std::string& folder) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Link(const std::string& from, const std::string& to) override;
  absl::Status CreateFolder(const std::string& folder) override;
  absl::Status SyncDir(const std::string& folder) override;
  absl::StatusOr<uint64_t> FreeBytes(const std::string& folder) override;
  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

 private:
  class OpenFile;

  // The path within the folder; none when it leads elsewhere.
  std::optional<std::string_view> Inside(std::string_view path) const;
  absl::StatusOr<ForgetfulTree*> Tree() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::StatusOr<ForgetfulNode::Ptr> FindFile(std::string_view path, OpenMode mode);
  // Hands on what was done in the folder, and says where the disk has it.
  absl::StatusOr<std::string> HandOnNames(std::string_view folder);

  Disk& disk_;
  const std::string folder_;
  Mutex mu_;
  std::unique_ptr<ForgetfulTree> tree_ ABSL_GUARDED_BY(mu_);  // null until it is needed
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_DISKS_FORGETFUL_DISK_H_
