// A Disk with an emergency reserve: a file that only occupies space. When other processes have
// filled the disk, a starting node still has to write (a log segment, a MANIFEST for each shard),
// and deleting data takes space before it frees any. A write that finds the disk full is retried
// after a piece of the reserve is released.
//
// The reserve is released piece by piece to the writes that need it, so other processes cannot take
// it all at once. Optional writes check FreeBytes and stop much earlier. While the reserve is below
// its size, space from removed files refills it, also piece by piece. So the node keeps its share
// of the disk, however often it restarts while others fill the rest.
//
// The owner can enlarge the reserve for a while, and have it hold inodes. Both live in the
// directory `reserved` beside the file: a second file of the same name, and one empty file for each
// inode.
//
// Thread-safe.
#ifndef FLOTILLA_STORAGE_DISKS_RESERVED_DISK_H_
#define FLOTILLA_STORAGE_DISKS_RESERVED_DISK_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/disk.h"
#include "base/mutex.h"

namespace flotilla::storage {

class ReservedDisk : public Disk {
 public:
  // `path` is the reserve file, which an earlier process may have left. `bytes` is its full size.
  // `disk` outlives this.
  ReservedDisk(Disk& disk, std::string path, uint64_t bytes);

  // Tables can be written later, so they leave some reserve for the files needed to open a shard.
  static constexpr uint64_t KeptFromTables(uint64_t bytes) { return bytes / 4; }

  // Counts the whole reserve as free. A call for the reserve's own directory, which the node makes
  // periodically, also refills the reserve, taking at most as much as it leaves free.
  absl::StatusOr<uint64_t> FreeBytes(const std::string& dir) override;
  // Likewise counts the reserve's inodes as free.
  absl::StatusOr<uint64_t> FreeInodes(const std::string& dir) override;
  // Does nothing if the usual size is 0. The extra bytes also take at most as much as they leave.
  void ResizeReserve(uint64_t extra_bytes, uint64_t inodes) override;
  uint64_t ReservedBytes() override;

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<bool> Exists(const std::string& path) override { return disk_.Exists(path); }
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) override {
    return disk_.List(dir);
  }
  absl::Status Remove(const std::string& path) override;
  absl::StatusOr<std::unique_ptr<File>> RemoveAndHold(const std::string& path) override;
  absl::Status RemoveTree(const std::string& dir) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Link(const std::string& from, const std::string& to) override;
  absl::Status CreateDir(const std::string& dir) override;
  absl::Status SyncDir(const std::string& dir) override { return disk_.SyncDir(dir); }
  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

 private:
  class GrowingFile;

  // Calls `write`. While that finds the disk full and the reserve lasts, releases space and
  // retries.
  template <typename Write>
  auto WithSpace(uint64_t bytes, uint64_t leave, Write write);
  // Likewise for a call that makes a name, and may also need an inode.
  template <typename Create>
  auto WithInode(Create create);
  // Calls `free` and refills the reserve, if it is short, from the freed space.
  template <typename Free>
  auto KeepingSpace(Free free);
  // The steps are small while the reserve is short, because others may take what a step frees.
  absl::Status TruncateInSteps(File& file, uint64_t size);
  absl::Status Refill();
  void RemoveTablesGradually(const std::string& dir);
  bool IsShort();
  bool GiveUpInode() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void TakeInodes() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The names of the files that hold inodes.
  std::set<std::string>& Inodes() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Releases up to `bytes` of the reserve. Returns false if at most `leave` bytes remain.
  bool GiveUp(uint64_t bytes, uint64_t leave) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Moves the free space beyond `before` into the reserve, provided the reserve was ever created.
  void TakeBack(uint64_t before) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  uint64_t Missing() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Without the reserve.
  uint64_t FreeNow() { return disk_.FreeBytes(ParentDir(path_)).value_or(0); }
  absl::StatusOr<uint64_t> Size() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status SetSize(uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // A missing file has the size 0.
  absl::StatusOr<uint64_t> SizeOf(const std::string& path);
  absl::Status Resize(const std::string& path, uint64_t bytes);

  Disk& disk_;
  const std::string path_;
  const std::string extra_dir_;
  const std::string extra_path_;
  const uint64_t bytes_;
  Mutex mu_;
  std::optional<uint64_t> size_ ABSL_GUARDED_BY(mu_);  // of both files, once it is known
  // The size to which freed space refills the reserve. At least `bytes_`.
  uint64_t full_bytes_ ABSL_GUARDED_BY(mu_) = bytes_;
  std::optional<std::set<std::string>> inodes_ ABSL_GUARDED_BY(mu_);  // once they are known
  uint64_t full_inodes_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_DISKS_RESERVED_DISK_H_
