#include "storage/wal/log_recovery.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/status_macros.h"
#include "storage/wal/log_replay.h"
#include "storage/wal/log_segment_reader.h"

namespace flotilla::storage {

namespace {

// Walks the segments from the oldest to the newest.
class LogScan {
 public:
  LogScan(const LogOptions& options, Disk& disk, RecoveredLog& log)
      : options_(options), disk_(disk), log_(log) {}

  absl::Status Run(const std::vector<SegmentNumber>& numbers);

 private:
  absl::Status ScanSegment(SegmentNumber number, bool is_last);
  absl::Status CheckOwner(const SegmentHeader& header, SegmentNumber number) const;
  absl::Status FindBeginning(SegmentReader& reader, SegmentNumber number);
  absl::Status FindLaterBeginning(SegmentReader& reader);
  absl::Status ScanBatches(SegmentReader& reader, SegmentNumber number, bool is_last);
  void NoteDamage(SegmentNumber number);
  absl::Status Take(const FoundBatch& batch);
  bool Follows(const FoundBatch& batch) const;
  static bool HidesBatches(const SegmentReader& reader, uint64_t offset);
  absl::Status CheckEnd() const;

  // Describes the readable batches after an unreadable spot.
  struct Evidence {
    std::optional<uint64_t> next_batch;  // offset
    Lsn durable_lsn;                     // the highest that any batch vouches for
  };
  absl::StatusOr<Evidence> LookAhead(SegmentReader& reader, uint64_t offset) const;

  const LogOptions& options_;
  Disk& disk_;
  RecoveredLog& log_;
  LogReplay replay_;
  // Of the next batch; none before the first.
  Lsn expected_;
  // Between the last batch and the next one there is something that cannot be read although it was
  // synced once.
  bool damage_ = false;
};

absl::Status LogScan::Run(const std::vector<SegmentNumber>& numbers) {
  for (size_t i = 0; i < numbers.size(); ++i) {
    if (i > 0 && numbers[i] != numbers[i - 1].next()) damage_ = true;
    FLOTILLA_RETURN_IF_ERROR(ScanSegment(numbers[i], i + 1 == numbers.size()));
  }
  FLOTILLA_RETURN_IF_ERROR(CheckEnd());
  FLOTILLA_RETURN_IF_ERROR(replay_.Finish(&log_.recovery));
  log_.groups = replay_.TakeGroups();
  log_.group_count = log_.groups.size();
  log_.lifecycle_items = replay_.lifecycle_items();
  log_.last_segment = numbers.empty() ? SegmentNumber() : numbers.back();
  log_.last_lsn = expected_.prev();
  return absl::OkStatus();
}

absl::Status LogScan::ScanSegment(SegmentNumber number, bool is_last) {
  const std::string path = JoinPath(options_.dir, SegmentFileName(number));
  FLOTILLA_ASSIGN_OR_RETURN(SegmentReader reader, SegmentReader::Open(disk_, path));
  if (reader.header().ok()) FLOTILLA_RETURN_IF_ERROR(CheckOwner(*reader.header(), number));
  if (expected_.is_none()) {
    FLOTILLA_RETURN_IF_ERROR(Annotate(FindBeginning(reader, number), path));
  }
  if (expected_.is_none() && is_last) {
    return absl::DataLossError("the beginning of the log in " + options_.dir + " cannot be read");
  }
  log_.segments.AddSegment(number, reader.file_bytes(), expected_);
  absl::Status scanned;
  if (reader.salt().has_value() && !expected_.is_none()) {
    scanned = ScanBatches(reader, number, is_last);
  } else {
    NoteDamage(number);
  }
  log_.unreadable_blocks += reader.unreadable().size();
  if (!reader.unreadable().empty()) log_.last_damaged = number;
  return Annotate(scanned, path);
}

absl::Status LogScan::CheckOwner(const SegmentHeader& header, SegmentNumber number) const {
  const std::string name = JoinPath(options_.dir, SegmentFileName(number));
  if (header.node != options_.node) {
    return absl::FailedPreconditionError(name + " belongs to node " + ToString(header.node) +
                                         ", this is node " + ToString(options_.node));
  }
  if (header.incarnation != options_.incarnation) {
    return absl::FailedPreconditionError(name +
                                         " belongs to an earlier data directory of this node");
  }
  if (header.number != number) {
    return absl::DataLossError(name + " holds segment " + ToString(header.number));
  }
  return absl::OkStatus();
}

// A stream begins with segment 1 and LSN 1. When its older segments are gone, at least one batch
// that said so was synced in a segment that is left.
absl::Status LogScan::FindBeginning(SegmentReader& reader, SegmentNumber number) {
  if (number == SegmentNumber(1)) {
    expected_ = Lsn(1);
    return absl::OkStatus();
  }
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<FoundBatch> first, reader.BatchAt(kLogBlockBytes));
  if (!first.has_value()) return FindLaterBeginning(reader);
  const BatchHeader& header = first->view.header;
  expected_ = header.kind == BatchKind::kFooter ? header.lsn.next() : header.lsn;
  // The last batch of the unreadable segment before this one counts as lost.
  if (damage_ && expected_ > Lsn(1)) expected_ = expected_.prev();
  return absl::OkStatus();
}

// Finds the first batch that has a successor, because an image of the log inside a value stands
// alone. The batch before it counts as lost; the number of earlier ones is irrelevant. If there is
// no such batch, the whole segment counts as lost and the search goes on in the next one.
absl::Status LogScan::FindLaterBeginning(SegmentReader& reader) {
  for (uint64_t offset = kLogBlockBytes;; offset += kLogBlockBytes) {
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<FoundBatch> batch, reader.NextBatch(offset, Lsn(1)));
    if (!batch.has_value()) return absl::OkStatus();
    offset = batch->offset;
    const Lsn lsn = batch->view.header.lsn;
    FLOTILLA_ASSIGN_OR_RETURN(batch, reader.BatchAt(batch->End()));
    if (!batch.has_value() || batch->view.header.durable_lsn != lsn) continue;
    expected_ = lsn.prev();
    damage_ = true;
    return absl::OkStatus();
  }
}

bool LogScan::Follows(const FoundBatch& batch) const {
  const BatchHeader& header = batch.view.header;
  const Lsn next = header.kind == BatchKind::kFooter ? header.lsn.next() : header.lsn;
  return next == expected_ || (damage_ && next > expected_);
}

absl::Status LogScan::ScanBatches(SegmentReader& reader, SegmentNumber number, bool is_last) {
  uint64_t offset = kLogBlockBytes;
  while (true) {
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<FoundBatch> batch, reader.BatchAt(offset));
    if (batch.has_value() && Follows(*batch)) {
      FLOTILLA_RETURN_IF_ERROR(Take(*batch));
      if (batch->view.header.kind == BatchKind::kFooter) return absl::OkStatus();
      offset = batch->End();
      continue;
    }
    FLOTILLA_ASSIGN_OR_RETURN(const Evidence evidence, LookAhead(reader, offset));
    if (is_last && expected_ > evidence.durable_lsn && !HidesBatches(reader, offset)) {
      FLOTILLA_ASSIGN_OR_RETURN(const bool truncated, reader.IsTruncatedAt(offset));
      if (truncated) return absl::DataLossError("the file was cut short: its end is lost");
      FLOTILLA_ASSIGN_OR_RETURN(log_.recovery.torn_bytes, reader.TornBytesAt(offset));
      log_.tail = OpenTail{.segment = number, .salt = *reader.salt(), .offset = offset};
      return absl::OkStatus();
    }
    NoteDamage(number);
    if (!evidence.next_batch.has_value()) return absl::OkStatus();
    offset = *evidence.next_batch;
  }
}

// A single unreadable block is treated like a corrupt one: as a torn write or a marker. Several in
// a row may hide batches that vouched for each other.
bool LogScan::HidesBatches(const SegmentReader& reader, uint64_t offset) {
  return reader.unreadable().contains(offset) &&
         reader.unreadable().contains(offset + kLogBlockBytes);
}

absl::StatusOr<LogScan::Evidence> LogScan::LookAhead(SegmentReader& reader, uint64_t offset) const {
  Evidence evidence;
  while (true) {
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<FoundBatch> next, reader.NextBatch(offset, expected_));
    if (!next.has_value()) return evidence;
    if (!evidence.next_batch.has_value()) evidence.next_batch = next->offset;
    evidence.durable_lsn = std::max(evidence.durable_lsn, next->view.header.durable_lsn);
    offset = next->End();
  }
}

void LogScan::NoteDamage(SegmentNumber number) {
  damage_ = true;
  log_.last_damaged = number;
}

absl::Status LogScan::Take(const FoundBatch& batch) {
  const BatchHeader& header = batch.view.header;
  const bool is_footer = header.kind == BatchKind::kFooter;
  const Lsn next = is_footer ? header.lsn.next() : header.lsn;
  if (next > expected_) replay_.NoteLoss(expected_, next.prev());
  FLOTILLA_RETURN_IF_ERROR(replay_.ApplyBatch(batch.view, batch.bytes));
  if (!is_footer) log_.segments.AddBatch(header.lsn, batch.offset);
  log_.first_needed_segment = std::max(log_.first_needed_segment, header.first_segment);
  expected_ = header.lsn.next();
  damage_ = false;
  return absl::OkStatus();
}

absl::Status LogScan::CheckEnd() const {
  if (damage_) {
    return absl::DataLossError("the end of the log in " + options_.dir +
                               " is damaged: what is lost cannot be told");
  }
  if (!log_.segments.empty() && log_.segments.oldest().number > log_.first_needed_segment &&
      !log_.first_needed_segment.is_none()) {
    return absl::DataLossError("segment " + ToString(log_.first_needed_segment) +
                               " is missing in " + options_.dir);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> ListDir(const LogOptions& options, Disk& disk) {
  absl::StatusOr<std::vector<std::string>> names = disk.List(options.dir);
  if (absl::IsNotFound(names.status())) return std::vector<std::string>();
  return names;
}

// The previous process's last writes may exist only in the page cache: after a failed sync the
// kernel marks the pages clean, and the process may have died before it saw the error. Recovery
// must rely only on what the device holds. Older segments were synced before their successors
// began.
absl::Status MatchCacheWithDevice(Disk& disk, const std::string& path) {
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<File> file, disk.Open(path, OpenMode::kReadOnly));
  FLOTILLA_RETURN_IF_ERROR(file->Sync());
  return file->DropCache();
}

std::string FooterOf(const RecoveredLog& log) {
  std::string footer(kBatchHeaderBytes, '\0');
  SealBatch({.kind = BatchKind::kFooter,
             .lsn = log.last_lsn,
             .salt = log.tail->salt,
             .durable_lsn = log.last_lsn,
             .first_segment = log.first_needed_segment,
             .lifecycle_items = log.lifecycle_items,
             .groups = log.group_count},
            footer);
  return footer;
}

// Truncates the tail if space is short, meaning that the next segment would be smaller than usual
// (SegmentPool). One block after the footer stays for the header's copy. If that copy does not fit,
// the file keeps its size.
absl::Status GiveBackRest(const LogOptions& options, Disk& disk, File& file, RecoveredLog& log) {
  const uint64_t bytes = log.tail->offset + 2 * kLogBlockBytes;
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, file.Size());
  const absl::StatusOr<uint64_t> free = disk.FreeBytes(options.dir);
  if (bytes >= size || !free.ok() || options.segment_bytes <= *free / 8) return absl::OkStatus();
  const SegmentHeader header = {.node = options.node,
                                .incarnation = options.incarnation,
                                .number = log.last_segment,
                                .salt = log.tail->salt};
  const absl::Status copied = file.Write(HeaderCopyOffset(bytes), EncodeSegmentHeader(header));
  if (absl::IsResourceExhausted(copied)) return absl::OkStatus();
  FLOTILLA_RETURN_IF_ERROR(copied);
  FLOTILLA_RETURN_IF_ERROR(file.Sync());
  // No acknowledged batch follows the footer: ReadLog has refused a log with a damaged end.
  FLOTILLA_RETURN_IF_ERROR(file.Truncate(bytes));
  FLOTILLA_RETURN_IF_ERROR(file.Sync());
  log.segments.CutNewest(bytes);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<RecoveredLog> ReadLog(const LogOptions& options, Disk& disk) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListDir(options, disk));
  RecoveredLog log;
  std::vector<SegmentNumber> numbers;
  for (const std::string& name : names) {
    if (const auto number = ParseSegmentFileName(name)) numbers.push_back(*number);
    if (IsSpareFileName(name)) log.spares.push_back(JoinPath(options.dir, name));
  }
  std::sort(numbers.begin(), numbers.end());
  if (!numbers.empty()) {
    FLOTILLA_RETURN_IF_ERROR(
        MatchCacheWithDevice(disk, JoinPath(options.dir, SegmentFileName(numbers.back()))));
  }
  FLOTILLA_RETURN_IF_ERROR(LogScan(options, disk, log).Run(numbers));
  return log;
}

absl::Status CloseRecoveredLog(const LogOptions& options, Disk& disk, RecoveredLog& log) {
  if (log.last_segment.is_none()) return absl::OkStatus();
  const std::string path = JoinPath(options.dir, SegmentFileName(log.last_segment));
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<File> file, disk.Open(path, OpenMode::kReadWrite));
  if (log.tail.has_value()) {
    // It may vouch for the batches in front: ReadLog saw them on the device.
    FLOTILLA_RETURN_IF_ERROR(file->Write(log.tail->offset, FooterOf(log)));
  }
  FLOTILLA_RETURN_IF_ERROR(file->Sync());
  if (log.tail.has_value()) FLOTILLA_RETURN_IF_ERROR(GiveBackRest(options, disk, *file, log));
  FLOTILLA_RETURN_IF_ERROR(file->Close());
  // The file's name may not be durable yet.
  return disk.SyncDir(options.dir);
}

}  // namespace flotilla::storage
