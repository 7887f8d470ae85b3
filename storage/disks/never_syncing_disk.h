// A Disk that skips every sync and reports success, so a store on it breaks its durability promise.
// It is for checking that tests detect this.
//
// As thread-safe as the disk below.
#ifndef FLOTILLA_STORAGE_DISKS_NEVER_SYNCING_DISK_H_
#define FLOTILLA_STORAGE_DISKS_NEVER_SYNCING_DISK_H_

#include <memory>
#include <string>
#include <vector>

#include "base/disk.h"

namespace flotilla::storage {

class NeverSyncingDisk : public Disk {
 public:
  // `disk` outlives this.
  explicit NeverSyncingDisk(Disk& disk) : disk_(disk) {}

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::Status SyncDir(const std::string& dir) override;

  absl::StatusOr<bool> Exists(const std::string& path) override { return disk_.Exists(path); }
  absl::StatusOr<std::vector<std::string>> List(const std::string& dir) override {
    return disk_.List(dir);
  }
  absl::Status Remove(const std::string& path) override { return disk_.Remove(path); }
  absl::Status RemoveTree(const std::string& dir) override { return disk_.RemoveTree(dir); }
  absl::Status Rename(const std::string& from, const std::string& to) override {
    return disk_.Rename(from, to);
  }
  absl::Status Link(const std::string& from, const std::string& to) override {
    return disk_.Link(from, to);
  }
  absl::Status CreateDir(const std::string& dir) override { return disk_.CreateDir(dir); }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& dir) override {
    return disk_.FreeBytes(dir);
  }
  absl::StatusOr<uint64_t> FreeInodes(const std::string& dir) override {
    return disk_.FreeInodes(dir);
  }
  void ResizeReserve(uint64_t extra_bytes, uint64_t inodes) override {
    disk_.ResizeReserve(extra_bytes, inodes);
  }
  uint64_t ReservedBytes() override { return disk_.ReservedBytes(); }
  absl::StatusOr<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    return disk_.Lock(path);
  }

 private:
  Disk& disk_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_DISKS_NEVER_SYNCING_DISK_H_
