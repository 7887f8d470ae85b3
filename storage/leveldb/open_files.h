// A cache of descriptors for more read-only files than may be open at once: a full shard has
// hundreds of tables, and a node has scores of shards. A file has a descriptor while it is in use.
// The least recently read file gives its descriptor up when another needs one.
//
// A file must keep its name and contents while it may be read, because it is reopened by path.
// LevelDB keeps a table as long as a version used by an iterator or a snapshot contains it. Other
// programs may remove or replace it all the same, so its owner checks it at each opening.
#ifndef FLOTILLA_STORAGE_LEVELDB_OPEN_FILES_H_
#define FLOTILLA_STORAGE_LEVELDB_OPEN_FILES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "base/disk.h"
#include "base/mutex.h"

namespace flotilla::storage {

class OpenFiles;

// Returns an error unless the file that was just opened is the expected one. From any thread.
using OpenedFileCheck = std::function<absl::Status(const File&)>;

// Thread-safe. A read of a file that is open takes no lock but its own.
class SometimesOpenFile {
 public:
  ~SometimesOpenFile();
  SometimesOpenFile(const SometimesOpenFile&) = delete;
  SometimesOpenFile& operator=(const SometimesOpenFile&) = delete;

  // As File::Read; and, when it had to be opened again, as OpenFiles::Open.
  absl::StatusOr<std::string> Read(uint64_t offset, size_t size) const;
  // As File::ReadCached. False if the file would have to be opened.
  bool ReadCached(uint64_t offset, size_t size, char* out) const;
  const std::string& path() const { return path_; }

 private:
  friend class OpenFiles;
  SometimesOpenFile(OpenFiles& files, std::string path, OpenedFileCheck check)
      : files_(files), path_(std::move(path)), check_(std::move(check)) {}
  absl::StatusOr<std::shared_ptr<File>> Use() const;
  std::shared_ptr<File> UseIfOpen() const;

  OpenFiles& files_;
  const std::string path_;
  const OpenedFileCheck check_;
  mutable Mutex mu_;
  // Null while closed. Each reader shares ownership, which keeps the file open during the read.
  mutable std::shared_ptr<File> file_ ABSL_GUARDED_BY(mu_);
  mutable bool used_ ABSL_GUARDED_BY(mu_) = false;
  // Where the pool has it while it is open; under the pool's lock.
  mutable std::optional<std::list<const SometimesOpenFile*>::iterator> place_;
};

// The pool. Thread-safe; outlives its files.
class OpenFiles {
 public:
  // Keeps at most `max` files open, plus one for each read that starts while all are in use.
  OpenFiles(Disk& disk, size_t max) : disk_(disk), max_(max) {}

  // Opens the file at once, so that errors show early. Errors: those of Disk::Open and `check`.
  absl::StatusOr<std::unique_ptr<SometimesOpenFile>> Open(const std::string& path,
                                                          OpenedFileCheck check = nullptr);
  size_t open() const;

 private:
  friend class SometimesOpenFile;
  using Ring = std::list<const SometimesOpenFile*>;

  // Lock order: never take the pool's lock while holding a file's lock.
  absl::StatusOr<std::shared_ptr<File>> OpenNow(const SometimesOpenFile& file);
  void Forget(const SometimesOpenFile& file);
  // Takes account of one that is about to be opened, and closes others when there are too many.
  void MakeRoom();
  // False when all are being read.
  bool CloseOne();
  std::shared_ptr<File> TakeOldest() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  Disk& disk_;
  const size_t max_;
  mutable Mutex mu_;
  // The open files in eviction order. A file that was read since the last pass gets a second
  // chance.
  Ring ring_ ABSL_GUARDED_BY(mu_);
  size_t opening_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_OPEN_FILES_H_
