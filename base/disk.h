// The file system interface. All calls block, so they belong on a Sequence (executor.h) or in
// start-up code. The real implementation is in base/posix/posix_disk.h. The simulator's models a
// page cache that is lost in a crash. A decorator can inject faults into either.
//
// Durability, as on Linux: file contents are durable after File::Sync; a name (created, renamed,
// linked, removed) is durable after Disk::SyncDir of its directory. A failed Sync is fatal to the
// caller: pages may have been marked clean (Rebello et al., USENIX ATC 2020), so it is never
// retried.
//
// Errors: kNotFound, kAlreadyExists, kPermissionDenied, kResourceExhausted (disk or quota full,
// inodes, descriptors), kDataLoss (an I/O error of the device), kInvalidArgument, kInternal.
#ifndef FLOTILLA_BASE_DISK_H_
#define FLOTILLA_BASE_DISK_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace flotilla {

// An open file, used by one thread at a time. The destructor closes it and ignores errors; call
// Close to see them.
class File {
 public:
  virtual ~File() = default;

  // Reads up to `size` bytes at `offset`; shorter only at the end of the file.
  virtual absl::StatusOr<std::string> Read(uint64_t offset, size_t size) const = 0;
  // Fills `out` if the page cache has all `size` bytes, and never waits for the device. False is no
  // error: Read tells what is there.
  virtual bool ReadCached(uint64_t /*offset*/, size_t /*size*/, char* /*out*/) const {
    return false;
  }
  // Writes all of `data` at `offset`, growing the file when needed. Not durable before Sync.
  virtual absl::Status Write(uint64_t offset, std::string_view data) = 0;
  // Makes contents and size durable (fdatasync).
  virtual absl::Status Sync() = 0;
  // Evicts the file's clean pages from the page cache, so that Read returns what is on the device.
  // The two can differ after a failed Sync, even one in an earlier process. Dirty pages are kept.
  virtual absl::Status DropCache() = 0;
  virtual absl::Status Truncate(uint64_t size) = 0;
  // Makes the file at least `size` bytes long, with space on the disk for all of them. New bytes
  // read as zeros, but the first write to each block may cost its sync a write of metadata.
  virtual absl::Status Allocate(uint64_t size) = 0;
  // A hint that writes from now on are whole blocks of 4 KiB, which are synced at once and seldom
  // read. It changes nothing about durability.
  virtual void BypassCache() {}
  virtual absl::StatusOr<uint64_t> Size() const = 0;
  virtual absl::Status Close() = 0;
};

enum class OpenMode {
  kReadOnly,       // must exist
  kReadWrite,      // must exist
  kCreate,         // must not exist
  kCreateOrReuse,  // created when missing, else opened as it is
};

// An exclusive lock between processes, held until the object is destroyed.
class FileLock {
 public:
  virtual ~FileLock() = default;
};

// Paths are separated by '/'. Thread-safe.
class Disk {
 public:
  virtual ~Disk() = default;

  virtual absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) = 0;
  virtual absl::StatusOr<bool> Exists(const std::string& path) = 0;
  // Names in a directory (not paths), sorted.
  virtual absl::StatusOr<std::vector<std::string>> List(const std::string& dir) = 0;
  virtual absl::Status Remove(const std::string& path) = 0;
  // Like Remove. If no other name or descriptor refers to the file, it may return the open file,
  // which holds its space until it is truncated or closed. Otherwise it returns null.
  virtual absl::StatusOr<std::unique_ptr<File>> RemoveAndHold(const std::string& path);
  // Like Remove, for a large file. It frees the space in steps, because freeing much at once delays
  // the syncs of other files. So a crash may leave the file under its name, but shorter.
  absl::Status RemoveGradually(const std::string& path);
  // Removes a directory recursively; OK when it does not exist.
  virtual absl::Status RemoveTree(const std::string& dir) = 0;
  // Atomic; replaces `to` when it exists.
  virtual absl::Status Rename(const std::string& from, const std::string& to) = 0;
  // Creates a hard link.
  virtual absl::Status Link(const std::string& from, const std::string& to) = 0;
  // Creates the directory and its missing parents; OK when it exists. Not durable before SyncDir.
  virtual absl::Status CreateDir(const std::string& dir) = 0;
  virtual absl::Status SyncDir(const std::string& dir) = 0;
  virtual absl::StatusOr<uint64_t> FreeBytes(const std::string& dir) = 0;
  // How many more files can be created. UINT64_MAX if the file system has no such limit.
  virtual absl::StatusOr<uint64_t> FreeInodes(const std::string& /*dir*/) { return UINT64_MAX; }
  // Asks a disk with a reserve (storage/disks/reserved_disk.h) to keep so many inodes from other
  // programs, and so many bytes more than usual.
  virtual void ResizeReserve(uint64_t /*extra_bytes*/, uint64_t /*inodes*/) {}
  // The part of FreeBytes that is in the reserve.
  virtual uint64_t ReservedBytes() { return 0; }
  // kFailedPrecondition when another process holds the lock.
  virtual absl::StatusOr<std::unique_ptr<FileLock>> Lock(const std::string& path) = 0;
};

// kNotFound when the file is missing.
absl::StatusOr<std::string> ReadWholeFile(Disk& disk, const std::string& path);

// Replaces `path` atomically: a crash leaves either the old contents or the new. Writes `path`.tmp,
// syncs it, renames it and syncs the directory.
absl::Status ReplaceFileDurably(Disk& disk, const std::string& path, std::string_view contents);

// "a/b" + "c" -> "a/b/c".
std::string JoinPath(std::string_view dir, std::string_view name);
// "a/b/c" -> "a/b"; "c" -> ".".
std::string ParentDir(std::string_view path);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_DISK_H_
