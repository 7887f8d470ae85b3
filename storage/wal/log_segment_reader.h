// Reads a segment file front to back, through a window, and finds the next batch after damage.
// Blocking; for recovery and for the printer. Changes nothing.
#ifndef FLOTILLA_STORAGE_WAL_LOG_SEGMENT_READER_H_
#define FLOTILLA_STORAGE_WAL_LOG_SEGMENT_READER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/disk.h"
#include "storage/wal/log_format.h"

namespace flotilla::storage {

// A batch in the window; valid until the next read.
struct FoundBatch {
  uint64_t offset = 0;
  BatchView view;
  std::string_view bytes;

  uint64_t End() const { return offset + view.header.BytesOnDisk(); }
};

class SegmentReader {
 public:
  // Errors: those of the disk; kUnimplemented if a newer build wrote the header. Open tolerates a
  // damaged header (see header()) and treats unreadable blocks as empty.
  static absl::StatusOr<SegmentReader> Open(Disk& disk, const std::string& path);

  // kDataLoss when it is damaged, and its copy too.
  const absl::StatusOr<SegmentHeader>& header() const { return header_; }
  // The salt in every batch header of the segment. It is needed to tell batches from leftovers.
  std::optional<uint64_t> salt() const { return salt_; }
  uint64_t file_bytes() const { return file_bytes_; }

  // The batch at `offset`, a multiple of the block; nullopt when there is no whole one.
  // kUnimplemented when there is a whole one that this build does not know.
  absl::StatusOr<std::optional<FoundBatch>> BatchAt(uint64_t offset);
  // The first whole batch at or after `offset` of an LSN of at least `at_least`.
  absl::StatusOr<std::optional<FoundBatch>> NextBatch(uint64_t offset, Lsn at_least);
  // Returns the size that an incomplete batch at `offset` claims, or 0 if no batch seems to start
  // there.
  absl::StatusOr<uint64_t> TornBytesAt(uint64_t offset);
  // Whether the file ends before the batch or footer at `offset` could. A segment has its full size
  // before its first batch, so this is damage and never the trace of a crash.
  absl::StatusOr<bool> IsTruncatedAt(uint64_t offset);

  // Blocks that the disk could not read, so far.
  const std::set<uint64_t>& unreadable() const { return unreadable_; }

 private:
  explicit SegmentReader(std::unique_ptr<File> file) : file_(std::move(file)) {}

  // Up to `size` bytes, less only at the end of the file. Valid until the next call.
  absl::StatusOr<std::string_view> Window(uint64_t offset, uint64_t size);
  // The same from the disk, with zeros for blocks that it cannot read.
  absl::StatusOr<std::string> ReadAround(uint64_t offset, uint64_t size);
  absl::StatusOr<std::string> ReadBlock(uint64_t offset);
  // A block that may be sound: none of `bad`, nor of unreadable(). nullopt when there is none.
  std::optional<uint64_t> FarFrom(uint64_t offset, const std::set<uint64_t>& bad) const;
  absl::Status FindHeader(std::optional<SegmentNumber> number);
  absl::Status FindSalt();

  std::unique_ptr<File> file_;
  uint64_t file_bytes_ = 0;
  absl::StatusOr<SegmentHeader> header_ = SegmentHeader();
  std::optional<uint64_t> salt_;
  std::set<uint64_t> unreadable_;
  std::string window_;
  uint64_t window_offset_ = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_WAL_LOG_SEGMENT_READER_H_
