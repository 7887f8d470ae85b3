// A Disk with something put by for the worst day: a file that only takes space. When others have
// filled the disk, a node that starts still has to write (a segment of the log, a MANIFEST for each
// shard), and one that wants to delete has to write more before there is less. What finds no space
// is tried again after a piece of the reserve was given up.
//
// So the reserve goes to whoever needs it, as far as it lasts, and never to other processes at
// once; whoever writes more than it must stops long before, by FreeBytes. And while it is short,
// what is removed goes into it, before others take that. So what a node has on its disk does not
// shrink, however often it is started while others fill that.
//
// Thread-safe.
#ifndef FLOTILLA_STORAGE_DISKS_RESERVED_DISK_H_
#define FLOTILLA_STORAGE_DISKS_RESERVED_DISK_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/disk.h"
#include "base/mutex.h"

namespace flotilla::storage {

class ReservedDisk : public Disk {
 public:
  // Makes a file longer, with space on the disk for all of it; Disk has no call for that. Where
  // files cannot have holes File::Truncate does.
  using Allocate = std::function<absl::Status(const std::string& path, uint64_t bytes)>;

  // `path` is that of the file, which may be there from an earlier process; `bytes` its size when
  // there is enough of everything. `disk` outlives this.
  ReservedDisk(Disk& disk, std::string path, uint64_t bytes, Allocate allocate = nullptr);

  // The reserve counts as free: all of it is there for whoever asks. Who asks for the very folder
  // that it lies in, as its node does now and then, has it filled again: but never with more than
  // it leaves free.
  absl::StatusOr<uint64_t> FreeBytes(const std::string& folder) override;

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<bool> Exists(const std::string& path) override { return disk_.Exists(path); }
  absl::StatusOr<std::vector<std::string>> List(const std::string& folder) override {
    return disk_.List(folder);
  }
  absl::Status Remove(const std::string& path) override;
  absl::Status RemoveTree(const std::string& folder) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Link(const std::string& from, const std::string& to) override;
  absl::Status CreateFolder(const std::string& folder) override;
  absl::Status SyncDir(const std::string& folder) override { return disk_.SyncDir(folder); }
  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

 private:
  class GrowingFile;

  // Calls `write`, and again with more space as long as it finds none and the reserve lasts.
  template <typename Write>
  auto WithSpace(uint64_t bytes, uint64_t leave, Write write);
  // Calls `free` and keeps what that gives back, as far as the reserve is short.
  template <typename Free>
  absl::Status KeepingSpace(Free free);
  absl::Status Refill();
  // False when there is no more of it than `leave`.
  bool GiveUp(uint64_t bytes, uint64_t leave) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Takes what is free beyond `before`. A reserve that was never made stays so.
  void TakeBack(uint64_t before) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  uint64_t Missing() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Without the reserve.
  uint64_t FreeNow() { return disk_.FreeBytes(ParentFolder(path_)).value_or(0); }
  absl::StatusOr<uint64_t> Size() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status SetSize(uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  Disk& disk_;
  const std::string path_;
  const uint64_t bytes_;
  const Allocate allocate_;
  Mutex mu_;
  std::optional<uint64_t> size_ ABSL_GUARDED_BY(mu_);  // once it is known
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_DISKS_RESERVED_DISK_H_
