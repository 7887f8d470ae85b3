// Disk on the file system of the machine. Thread-safe; one object serves all.
//
// Every write is a pwrite, with O_DIRECT after File::BypassCache where the file system has that.
// Every File::Sync is an fdatasync, every lock a flock. Some descriptors are
// kept aside, so that connections never take the last from the disk. Running out of them all the
// same is kResourceExhausted with a message that says which limit to raise; only SyncDir, whose
// failure is fatal, waits until there is one.
//
// New files and directories are for their owner alone (0600 and 0700).
#ifndef FLOTILLA_BASE_POSIX_POSIX_DISK_H_
#define FLOTILLA_BASE_POSIX_POSIX_DISK_H_

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "base/disk.h"
#include "base/posix/posix_descriptor_reserve.h"

namespace flotilla {

class PosixDisk : public Disk {
 public:
  // From now on files take descriptors from `first` on, as long as there are any: those below are
  // left to connections, which are counted by their numbers.
  void TakeDescriptorsFrom(int first) { first_descriptor_.store(first); }

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<bool> Exists(const std::string& path) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) override;
  absl::Status Remove(const std::string& path) override;
  absl::StatusOr<std::unique_ptr<File>> RemoveAndHold(const std::string& path) override;
  absl::Status RemoveTree(const std::string& dir) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Link(const std::string& from, const std::string& to) override;
  absl::Status CreateDir(const std::string& dir) override;
  absl::Status SyncDir(const std::string& dir) override;
  absl::StatusOr<uint64_t> FreeBytes(const std::string& dir) override;
  absl::StatusOr<uint64_t> FreeInodes(const std::string& dir) override;
  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

 private:
  std::atomic<int> first_descriptor_ = 0;
  // More than are opened at a time.
  PosixDescriptorReserve reserve_{16};
};

// If all users have access to the file or directory, leaves it to its owner alone and returns true.
// One that only a group shares stays as it is, because somebody has arranged that.
absl::StatusOr<bool> CloseToOthers(const std::string& path);

// What an errno of a file call means in terms of disk.h. `what` names the call and the path.
absl::Status DiskError(int error_number, const std::string& what);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_POSIX_POSIX_DISK_H_
