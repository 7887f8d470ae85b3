#include "storage/leveldb/leveldb_files.h"

#include <algorithm>
#include <cstring>

#include "absl/status/statusor.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "storage/leveldb/leveldb_status.h"
#include "storage/leveldb/memory_only.h"

namespace flotilla::storage {
namespace {

FLOTILLA_LIMIT(size_t, kWriteBufferBytes, 64 << 10, 1);
// Copying and checking a larger block takes longer than handing its get to another thread.
FLOTILLA_LIMIT(size_t, kCachedReadBytesMax, 64 << 10, 64);

template <typename AnyFile>
leveldb::Status ReadInto(const AnyFile& file, uint64_t offset, size_t n, leveldb::Slice* result,
                         char* scratch) {
  absl::StatusOr<std::string> data = file.Read(offset, n);
  if (!data.ok()) return ToLevelDB(data.status());
  std::memcpy(scratch, data->data(), data->size());
  *result = leveldb::Slice(scratch, data->size());
  return leveldb::Status::OK();
}

}  // namespace

leveldb::Status LevelDBSequentialFile::Read(size_t n, leveldb::Slice* result, char* scratch) {
  const uint64_t left = visible_bytes_ - std::min(visible_bytes_, offset_);
  leveldb::Status status =
      ReadInto(*file_, offset_, static_cast<size_t>(std::min<uint64_t>(n, left)), result, scratch);
  if (status.ok()) offset_ += result->size();
  return status;
}

leveldb::Status LevelDBSequentialFile::Skip(uint64_t n) {
  offset_ += n;
  return leveldb::Status::OK();
}

bool LevelDBRandomAccessFile::ReadAhead(uint64_t offset, size_t n, char* out) const {
  FLOTILLA_LIMIT(size_t, kReadAheadBytes, 64 << 10, 256);
  const bool follows = std::exchange(ahead_offset_, offset + n) == offset;
  if (!follows || ahead_.size() < n) {
    const bool pays = follows && n <= kReadAheadBytes / 4;
    // An error may concern other bytes, so the plain read decides.
    ahead_ = buffer_ = pays ? file_->Read(offset, kReadAheadBytes).value_or("") : "";
    if (ahead_.size() < n) return false;
  }
  ahead_.remove_prefix(ahead_.copy(out, n));
  return true;
}

leveldb::Status LevelDBRandomAccessFile::Read(uint64_t offset, size_t n, leveldb::Slice* result,
                                              char* scratch) const {
  if (MemoryOnly::active()) {
    if (n > kCachedReadBytesMax || !file_->ReadCached(offset, n, scratch))
      return MemoryOnly::Refuse();
    *result = leveldb::Slice(scratch, n);
    return leveldb::Status::OK();
  }
  if (is_in_job && ReadAhead(offset, n, scratch)) {
    *result = leveldb::Slice(scratch, n);
    return leveldb::Status::OK();
  }
  leveldb::Status status = ReadInto(*file_, offset, n, result, scratch);
  // LevelDB never reads beyond a table's end, and would decode a short footer from stale memory.
  if (status.ok() && result->size() < n) {
    return leveldb::Status::Corruption(file_->path(), "the table is cut short");
  }
  return status;
}

absl::Status LevelDBWritableFile::WriteToFile() {
  if (file_ == nullptr) {
    FLOTILLA_ASSIGN_OR_RETURN(file_, reopen_());
  }
  return file_->Write(written_, buffer_);
}

absl::Status LevelDBWritableFile::WriteBuffer() {
  FLOTILLA_RETURN_IF_ERROR(events_.allowed());
  if (buffer_.empty()) return absl::OkStatus();
  absl::Status status = WriteToFile();
  if (!status.ok()) {
    events_.write_failed(status, file_ == nullptr ? 0 : written_ + buffer_.size());
    return status;
  }
  written_ += buffer_.size();
  buffer_.clear();
  return absl::OkStatus();
}

leveldb::Status LevelDBWritableFile::Append(const leveldb::Slice& data) {
  buffer_.append(data.data(), data.size());
  return buffer_.size() < kWriteBufferBytes ? leveldb::Status::OK() : ToLevelDB(WriteBuffer());
}

// LevelDB asks for this after every block of 4 KiB, and reads a file only after Sync or Close.
leveldb::Status LevelDBWritableFile::Flush() { return ToLevelDB(events_.allowed()); }

absl::Status LevelDBWritableFile::SyncAll() {
  FLOTILLA_RETURN_IF_ERROR(WriteBuffer());
  if (file_ == nullptr) return absl::OkStatus();  // nothing new
  absl::Status status = file_->Sync();
  if (status.ok()) status = events_.synced(written_);
  if (!status.ok()) events_.sync_failed(status);
  if (!status.ok() || reopen_ == nullptr) return status;
  return CloseFile();
}

absl::Status LevelDBWritableFile::CloseFile() {
  if (file_ == nullptr) return absl::OkStatus();
  absl::Status status = file_->Close();
  file_.reset();
  if (!status.ok()) events_.sync_failed(status);
  return status;
}

leveldb::Status LevelDBWritableFile::Sync() { return ToLevelDB(SyncAll()); }

leveldb::Status LevelDBWritableFile::Close() {
  absl::Status status = WriteBuffer();
  if (status.ok()) status = CloseFile();
  return ToLevelDB(status);
}

}  // namespace flotilla::storage
