#include "storage/wal/log_segment_reader.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::storage {

namespace {

FLOTILLA_LIMIT(uint64_t, kWindowBytes, 1 << 20, 4 << 10);

}  // namespace

absl::StatusOr<SegmentReader> SegmentReader::Open(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<File> file, disk.Open(path, OpenMode::kReadOnly));
  SegmentReader reader(std::move(file));
  FLOTILLA_ASSIGN_OR_RETURN(reader.file_bytes_, reader.file_->Size());
  FLOTILLA_RETURN_IF_ERROR(
      Annotate(reader.FindHeader(ParseSegmentFileName(path.substr(path.rfind('/') + 1))), path));
  return reader;
}

absl::Status SegmentReader::FindHeader(std::optional<SegmentNumber> number) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view first, Window(0, kLogBlockBytes));
  header_ = DecodeSegmentHeader(first);
  if (header_.ok()) {
    salt_ = header_->salt;
    return absl::OkStatus();
  }
  if (!absl::IsDataLoss(header_.status())) return header_.status();
  if (file_bytes_ < 2 * kLogBlockBytes) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view last,
                            Window(HeaderCopyOffset(file_bytes_), kLogBlockBytes));
  const absl::StatusOr<SegmentHeader> copy = DecodeSegmentHeader(last);
  // Batches may have overwritten the copy with arbitrary bytes.
  if (copy.ok() && copy->number == number) {
    header_ = copy;
    salt_ = copy->salt;
    return absl::OkStatus();
  }
  return FindSalt();
}

// Only a batch can begin in the block after the header. If it is left from the file's previous use,
// this segment had no batches, and its LSN is older than those the reader looks for.
absl::Status SegmentReader::FindSalt() {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view start,
                            Window(kLogBlockBytes, kBatchHeaderBytes));
  salt_ = ClaimedSalt(start);
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<FoundBatch> batch, BatchAt(kLogBlockBytes));
  if (!batch.has_value()) salt_.reset();
  return absl::OkStatus();
}

absl::StatusOr<std::string_view> SegmentReader::Window(uint64_t offset, uint64_t size) {
  const bool inside = offset >= window_offset_ && offset + size <= window_offset_ + window_.size();
  if (!inside) {
    FLOTILLA_ASSIGN_OR_RETURN(window_, ReadAround(offset, std::max(size, kWindowBytes)));
    window_offset_ = offset;
  }
  return std::string_view(window_).substr(offset - window_offset_, size);
}

absl::StatusOr<std::string> SegmentReader::ReadAround(uint64_t offset, uint64_t size) {
  const auto known = unreadable_.lower_bound(offset);
  if (known == unreadable_.end() || *known >= offset + size) {
    absl::StatusOr<std::string> all = file_->Read(offset, size);
    if (!absl::IsDataLoss(all.status())) return all;
  }
  std::string data;
  const uint64_t end = std::min(offset + size, file_bytes_);
  for (; offset < end; offset += kLogBlockBytes) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::string block, ReadBlock(offset));
    data += block;
  }
  return data;
}

// Declaring a block unreadable is permanent and costs replicas. So do it only if another block
// reads correctly each time this one fails. Otherwise the whole disk is failing, and the data may
// be intact once it recovers. A few of the other blocks are allowed to be bad already.
absl::StatusOr<std::string> SegmentReader::ReadBlock(uint64_t offset) {
  constexpr int kTries = 12;
  constexpr size_t kOthersBad = 2;
  std::set<uint64_t> bad = {offset};
  for (int i = 0; i < kTries && !unreadable_.contains(offset); ++i) {
    absl::StatusOr<std::string> block = file_->Read(offset, kLogBlockBytes);
    if (!absl::IsDataLoss(block.status())) return block;
    const std::optional<uint64_t> other = FarFrom(offset, bad);
    if (!other.has_value()) return block;
    // From the disk, not from memory.
    FLOTILLA_RETURN_IF_ERROR(file_->DropCache());
    absl::Status read = file_->Read(*other, kLogBlockBytes).status();
    if (read.ok()) continue;
    bad.insert(*other);
    if (!absl::IsDataLoss(read) || bad.size() > 1 + kOthersBad) return read;
  }
  unreadable_.insert(offset);
  return std::string(std::min(kLogBlockBytes, file_bytes_ - offset), '\0');
}

// Picks a distant block, because bad blocks cluster.
std::optional<uint64_t> SegmentReader::FarFrom(uint64_t offset,
                                               const std::set<uint64_t>& bad) const {
  const uint64_t blocks = file_bytes_ / kLogBlockBytes;
  const uint64_t half = offset / kLogBlockBytes + blocks / 2;
  for (uint64_t block = half; block < half + blocks; ++block) {
    const uint64_t other = block % blocks * kLogBlockBytes;
    if (!bad.contains(other) && !unreadable_.contains(other)) return other;
  }
  return std::nullopt;
}

absl::StatusOr<std::optional<FoundBatch>> SegmentReader::BatchAt(uint64_t offset) {
  if (!salt_.has_value() || offset >= file_bytes_) return std::nullopt;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view start, Window(offset, kBatchHeaderBytes));
  const std::optional<uint64_t> claimed = ClaimedBatchBytes(start, *salt_);
  if (!claimed.has_value() || *claimed > file_bytes_ - offset) return std::nullopt;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view bytes, Window(offset, *claimed));
  absl::StatusOr<BatchView> view = DecodeBatch(bytes);
  if (absl::IsDataLoss(view.status())) return std::nullopt;
  if (!view.ok()) return view.status();
  return FoundBatch{.offset = offset, .view = *view, .bytes = bytes};
}

absl::StatusOr<std::optional<FoundBatch>> SegmentReader::NextBatch(uint64_t offset, Lsn at_least) {
  for (; offset < file_bytes_; offset += kLogBlockBytes) {
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<FoundBatch> found, BatchAt(offset));
    // An older batch is an image of the log inside somebody's value.
    if (found.has_value() && found->view.header.lsn >= at_least) return found;
  }
  return std::nullopt;
}

absl::StatusOr<uint64_t> SegmentReader::TornBytesAt(uint64_t offset) {
  if (!salt_.has_value() || offset >= file_bytes_) return 0;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view start, Window(offset, kBatchHeaderBytes));
  return std::min(ClaimedBatchBytes(start, *salt_).value_or(0), file_bytes_ - offset);
}

absl::StatusOr<bool> SegmentReader::IsTruncatedAt(uint64_t offset) {
  if (offset + kLogBlockBytes > file_bytes_) return true;
  if (!salt_.has_value()) return false;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view start, Window(offset, kBatchHeaderBytes));
  if (ClaimedBatchBytes(start, *salt_).value_or(0) <= file_bytes_ - offset) return false;
  // The claim itself may be what is damaged. A whole file ends with a footer or the header's copy.
  if (static_cast<BatchKind>(start[0]) == BatchKind::kFooter) return false;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string_view last,
                            Window(HeaderCopyOffset(file_bytes_), kLogBlockBytes));
  const absl::StatusOr<SegmentHeader> copy = DecodeSegmentHeader(last);
  return !copy.ok() || copy->salt != *salt_;
}

}  // namespace flotilla::storage
