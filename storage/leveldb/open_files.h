// Files that are read now and then, of which there are more than may be open at a time: a full
// shard has hundreds of tables, a node scores of shards. Each has a descriptor while it is being
// used, and gives it up to another file when it has not been read for longest.
//
// What is read must keep its name and contents for as long as somebody may read it: a file is
// opened again by its path. LevelDB removes a table only when no version that an iterator or a
// snapshot looks at has it.
#ifndef FLOTILLA_STORAGE_LEVELDB_OPEN_FILES_H_
#define FLOTILLA_STORAGE_LEVELDB_OPEN_FILES_H_

#include <cstddef>
#include <cstdint>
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

// Thread-safe. A read of a file that is open takes no lock but its own.
class SometimesOpenFile {
 public:
  ~SometimesOpenFile();
  SometimesOpenFile(const SometimesOpenFile&) = delete;
  SometimesOpenFile& operator=(const SometimesOpenFile&) = delete;

  // As File::Read; and, when it had to be opened again, as Disk::Open.
  absl::StatusOr<std::string> Read(uint64_t offset, size_t size) const;

 private:
  friend class OpenFiles;
  SometimesOpenFile(OpenFiles& files, std::string path) : files_(files), path_(std::move(path)) {}
  absl::StatusOr<std::shared_ptr<File>> Use() const;

  OpenFiles& files_;
  const std::string path_;
  mutable Mutex mu_;
  // Null while it is closed. Whoever reads shares it: it is not closed meanwhile.
  mutable std::shared_ptr<File> file_ ABSL_GUARDED_BY(mu_);
  mutable bool used_ ABSL_GUARDED_BY(mu_) = false;
  // Where the pool has it while it is open; under the pool's lock.
  mutable std::optional<std::list<const SometimesOpenFile*>::iterator> place_;
};

// The pool. Thread-safe; outlives its files.
class OpenFiles {
 public:
  // At most `max` are open, and one more for each read that goes on when all are being read.
  OpenFiles(Disk& disk, size_t max) : disk_(disk), max_(max) {}

  // Opens it, to say at once what is wrong with it. Errors: as Disk::Open.
  absl::StatusOr<std::unique_ptr<SometimesOpenFile>> Open(const std::string& path);
  size_t open() const;

 private:
  friend class SometimesOpenFile;
  using Ring = std::list<const SometimesOpenFile*>;

  // Whoever holds a file's own lock takes none of the pool's.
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
  // Those that are open, in the order in which they are looked at for one that can go: one that was
  // read since the last look stays for another round.
  Ring ring_ ABSL_GUARDED_BY(mu_);
  size_t opening_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_OPEN_FILES_H_
