// LevelDB's kinds of files over the Disk port.
#ifndef FLOTILLA_STORAGE_LEVELDB_LEVELDB_FILES_H_
#define FLOTILLA_STORAGE_LEVELDB_LEVELDB_FILES_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/disk.h"
#include "leveldb/env.h"
#include "storage/leveldb/open_files.h"

namespace flotilla::storage {

// Reads from the start; sees nothing beyond `visible_bytes`.
class LevelDBSequentialFile : public leveldb::SequentialFile {
 public:
  LevelDBSequentialFile(std::unique_ptr<File> file, uint64_t visible_bytes)
      : file_(std::move(file)), visible_bytes_(visible_bytes) {}

  leveldb::Status Read(size_t n, leveldb::Slice* result, char* scratch) override;
  leveldb::Status Skip(uint64_t n) override;

 private:
  const std::unique_ptr<File> file_;
  const uint64_t visible_bytes_;
  uint64_t offset_ = 0;
};

// A table. Several threads may read at once.
class LevelDBRandomAccessFile : public leveldb::RandomAccessFile {
 public:
  explicit LevelDBRandomAccessFile(std::unique_ptr<SometimesOpenFile> file)
      : file_(std::move(file)) {}

  leveldb::Status Read(uint64_t offset, size_t n, leveldb::Slice* result,
                       char* scratch) const override;

  // Whether this thread runs a database's background job, of which there is only one at a time.
  static inline thread_local bool is_in_job = false;

 private:
  // Serves a compaction, which reads block after block. Returns false for any other read.
  bool ReadAhead(uint64_t offset, size_t n, char* out) const;

  const std::unique_ptr<SometimesOpenFile> file_;
  // Only the job uses these: the bytes that it has yet to take, and their place in the file.
  mutable std::string buffer_;
  mutable std::string_view ahead_;
  mutable uint64_t ahead_offset_ = 0;
};

// Hooks of a writable file, called on the writing thread.
struct WritableFileEvents {
  // Called before every write and sync. An error means that writing is forbidden from now on.
  std::function<absl::Status()> allowed;
  // After a successful Sync of the first `bytes` bytes; its error is the Sync's.
  std::function<absl::Status(uint64_t bytes)> synced;
  // A Sync or Close failed: what is on the disk is unknown, and it is never tried again.
  std::function<void(const absl::Status&)> sync_failed;
  // A write that was to bring the file to `bytes` bytes failed. 0: it could not be opened.
  std::function<void(const absl::Status&, uint64_t bytes)> write_failed;
};

// Collects small appends.
class LevelDBWritableFile : public leveldb::WritableFile {
 public:
  using Reopen = std::function<absl::StatusOr<std::unique_ptr<File>>()>;

  // With `reopen` it is closed after every Sync, and opened again for what comes then: a MANIFEST
  // is written to now and then, for as long as its database is open.
  LevelDBWritableFile(std::unique_ptr<File> file, WritableFileEvents events,
                      Reopen reopen = nullptr)
      : file_(std::move(file)), events_(std::move(events)), reopen_(std::move(reopen)) {}

  leveldb::Status Append(const leveldb::Slice& data) override;
  leveldb::Status Close() override;
  leveldb::Status Flush() override;
  leveldb::Status Sync() override;

 private:
  absl::Status WriteBuffer();
  absl::Status WriteToFile();
  absl::Status SyncAll();
  absl::Status CloseFile();

  std::unique_ptr<File> file_;  // null while it is closed
  const WritableFileEvents events_;
  const Reopen reopen_;
  std::string buffer_;
  uint64_t written_ = 0;
};

// Forgets what is written: LevelDB's own log, which the Raft log replaces.
class LevelDBNullFile : public leveldb::WritableFile {
 public:
  leveldb::Status Append(const leveldb::Slice&) override { return leveldb::Status::OK(); }
  leveldb::Status Close() override { return leveldb::Status::OK(); }
  leveldb::Status Flush() override { return leveldb::Status::OK(); }
  leveldb::Status Sync() override { return leveldb::Status::OK(); }
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LEVELDB_LEVELDB_FILES_H_
