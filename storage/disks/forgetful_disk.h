// A Disk that loses unsynced data when its process dies, as a machine does in a power cut. File
// contents and sizes stay in memory until File::Sync, and names until Disk::SyncDir of their
// directory. So a kill at any moment leaves files that a power cut could leave, whereas on an
// ordinary disk the page cache survives a kill. It is for tests of whole processes; component tests
// use the simulator's disk.
//
// Limits of the model: a rename between directories is durable at once, and so are locks. Hard
// links made by an earlier process are treated as separate files until one is replaced. FreeBytes
// ignores data in memory, but a file refuses to grow by more than the free space. A removed file
// keeps its space until its directory is synced.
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
  // Applies to the contents of `dir`; calls for other paths, including the directory's own name, go
  // straight to `disk`. The directory is read at the first file lookup, so lock it before that.
  // `disk` outlives this, and only this object may change the directory.
  ForgetfulDisk(Disk& disk, std::string dir);

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<bool> Exists(const std::string& path) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) override;
  absl::Status Remove(const std::string& path) override;
  absl::Status RemoveTree(const std::string& dir) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Link(const std::string& from, const std::string& to) override;
  absl::Status CreateDir(const std::string& dir) override;
  absl::Status SyncDir(const std::string& dir) override;
  absl::StatusOr<uint64_t> FreeBytes(const std::string& dir) override;
  absl::StatusOr<uint64_t> FreeInodes(const std::string& dir) override {
    return disk_.FreeInodes(dir);
  }
  void ResizeReserve(uint64_t extra_bytes, uint64_t inodes) override {
    disk_.ResizeReserve(extra_bytes, inodes);
  }
  uint64_t ReservedBytes() override { return disk_.ReservedBytes(); }
  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

 private:
  class OpenFile;

  // The path within the directory; none when it leads elsewhere.
  std::optional<std::string_view> Inside(std::string_view path) const;
  absl::StatusOr<ForgetfulTree*> Tree() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::StatusOr<ForgetfulNode::Ptr> FindFile(std::string_view path, OpenMode mode);
  // Applies the directory's pending name changes to the underlying disk and returns its path there.
  absl::StatusOr<std::string> HandOnNames(std::string_view dir);

  Disk& disk_;
  const std::string dir_;
  Mutex mu_;
  std::unique_ptr<ForgetfulTree> tree_ ABSL_GUARDED_BY(mu_);  // null until it is needed
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_DISKS_FORGETFUL_DISK_H_
