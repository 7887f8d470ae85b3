#include "storage/wal/log_segment_pool.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::storage {

namespace {

// Kept for reuse; a burst of superseded segments beyond it gives its space back.
FLOTILLA_LIMIT(size_t, kSparesMax, 2, 1);
// Zero-filling syncs after this many bytes, which bounds how long it delays the writer's syncs.
// Behind 8 MiB those took 4 to 17 ms instead of 0.2, and so did every write.
FLOTILLA_LIMIT(uint64_t, kZeroFillBytes, 256 << 10, 16 << 10);
// A batch that lands on blocks that were only allocated costs its sync a write of metadata. From
// this size on, that is cheaper than writing the blocks twice.
FLOTILLA_LIMIT(uint64_t, kLargeBatchBytes, 32 << 10, 1);
// A process's first segment is small, unless a spare is larger, because the node needs it before it
// can vote or append.
FLOTILLA_LIMIT(uint64_t, kFirstSegmentBytes, 4 << 20, 16 << 10);
// The minimum size when space is short.
FLOTILLA_LIMIT(uint64_t, kLeastSegmentBytes, 64 << 10, 16 << 10);
// The size of a spare when space is short. It lets deletes go on if others take all free space.
FLOTILLA_LIMIT(uint64_t, kShortSpareBytes, 1 << 20, 16 << 10);
FLOTILLA_LIMIT(Duration, kSpaceRetryDelay, 1s, 50ms);

absl::Status ZeroFill(File& file, uint64_t from, uint64_t to) {
  const std::string zeros(std::min(kZeroFillBytes, to - std::min(from, to)), '\0');
  while (from < to) {
    const uint64_t size = std::min<uint64_t>(zeros.size(), to - from);
    FLOTILLA_RETURN_IF_ERROR(file.Write(from, std::string_view(zeros).substr(0, size)));
    FLOTILLA_RETURN_IF_ERROR(file.Sync());
    from += size;
  }
  return absl::OkStatus();
}

absl::Status AllocateOrZeroFill(File& file, uint64_t from, uint64_t to) {
  const absl::Status allocated = file.Allocate(to);
  // Only writes can draw on the disk's reserve.
  return absl::IsResourceExhausted(allocated) ? ZeroFill(file, from, to) : allocated;
}

// Whole spares could hold the space that the node needs to accept writes again.
absl::Status ShortenIfSpaceIsShort(Disk& disk, const std::string& spare, uint64_t segment_bytes) {
  const uint64_t bytes = RoundUpToBlock(kShortSpareBytes);
  if (segment_bytes <= bytes) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, disk.FreeBytes(ParentDir(spare)));
  if (segment_bytes <= free / 8) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk.Open(spare, OpenMode::kReadWrite));
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  return size > bytes ? file->Truncate(bytes) : absl::OkStatus();
}

// Removes a file that ran out of space before its full size, to free what it took.
absl::Status GiveUp(Disk& disk, const std::string& path, std::unique_ptr<File> file) {
  FLOTILLA_RETURN_IF_ERROR(file->Close());
  return disk.Remove(path);
}

}  // namespace

struct SegmentPool::Preparation {
  SegmentHeader header;
  std::string path;
  uint64_t bytes = 0;
  uint64_t least_bytes = 0;
  uint64_t keep_free_bytes = 0;
  uint64_t take_bytes = 0;  // as many as the file has, up to this
  bool zero_fill = true;
  std::string dir;

  absl::Status status;
  std::unique_ptr<File> file;

  absl::Status FitIntoSpace(Disk& disk, uint64_t have);
};

// Makes the segment as small as it must be, given that `have` bytes of it are there.
absl::Status SegmentPool::Preparation::FitIntoSpace(Disk& disk, uint64_t have) {
  if (bytes <= have) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, disk.FreeBytes(dir));
  const uint64_t spare = free - std::min(free, keep_free_bytes);
  // Shrink the segment in proportion to the free space.
  while (bytes > have + spare / 8 && bytes > least_bytes) {
    bytes = std::max(least_bytes, RoundUpToBlock(bytes / 2));
  }
  if (bytes <= have + spare) return absl::OkStatus();
  return absl::ResourceExhaustedError("no space for a segment: " + std::to_string(free) +
                                      " bytes free");
}

struct SegmentPool::Recycling {
  SegmentNumber segment;
  bool is_distrusted = false;
  bool keep = false;  // as a spare
  uint64_t segment_bytes = 0;

  absl::Status status;
  std::string spare;
};

SegmentPool::SegmentPool(const LogOptions& options, Disk& disk, Clock& clock, Executor& home,
                         SequenceSource& sequences, Random random, Logger& logger,
                         SegmentNumber next, std::vector<std::string> spares, Events events)
    : options_(options),
      disk_(disk),
      clock_(clock),
      home_(home),
      random_(random),
      logger_(logger),
      events_(std::move(events)),
      next_(next),
      spares_(std::move(spares)),
      sequence_(sequences.NewSequence(SequenceSource::Use::kBulk, home)) {}

SegmentPool::~SegmentPool() { home_.Cancel(retry_); }

void SegmentPool::Prepare(uint64_t bytes) {
  wanted_bytes_ = std::max(wanted_bytes_, bytes);
  if (prepared_.has_value() && prepared_->file_bytes < wanted_bytes_) {
    spares_.push_back(prepared_->path);
    prepared_.reset();
  }
  if (!prepared_.has_value() && !preparing_ && retry_ == 0 && !failed_) StartPreparation();
}

std::optional<PreparedSegment> SegmentPool::Take(uint64_t bytes) {
  if (!prepared_.has_value() || prepared_->file_bytes < bytes) return std::nullopt;
  std::optional<PreparedSegment> taken = std::exchange(prepared_, std::nullopt);
  wanted_bytes_ = 0;
  is_first_ = false;
  may_use_all_space_ = false;
  ++next_;
  return taken;
}

// The name is random rather than a segment's number. A spare left by a crash may be in preparation
// as a later segment, and a file of the same name would replace it (found by the simulator).
std::string SegmentPool::NewSparePath() {
  return JoinPath(options_.dir, SpareFileName(SegmentNumber(random_.Next())));
}

// Leaves the engines the space that they need to compact.
uint64_t SegmentPool::BytesToKeepFree() const {
  // The node cannot run without its first segment.
  if (is_first_ || may_use_all_space_) return 0;
  const uint64_t keep = std::max(options_.segment_bytes / 2, options_.keep_free_bytes);
  // Releasing old segments takes a record, and so a segment. The log therefore reports a full disk,
  // which stops further writes, while it still has some room.
  return disk_full_ ? options_.keep_free_bytes_when_full.value_or(keep) : keep;
}

void SegmentPool::StartPreparation() {
  preparing_ = true;
  auto job = std::make_shared<Preparation>();
  job->header = {.node = options_.node,
                 .incarnation = options_.incarnation,
                 .number = next_,
                 // Never zero, which untouched blocks hold. Mixing in the number keeps salts
                 // distinct even if two random streams are the same.
                 .salt = (random_.Next() + next_.value() * 0x9e3779b97f4a7c15) | 1};
  const uint64_t usual =
      is_first_ ? std::min(kFirstSegmentBytes, options_.segment_bytes) : options_.segment_bytes;
  job->bytes = std::max(wanted_bytes_, usual);
  job->least_bytes = std::max(wanted_bytes_, std::min(kLeastSegmentBytes, usual));
  if (may_use_all_space_) job->bytes = job->least_bytes;
  job->keep_free_bytes = BytesToKeepFree();
  job->take_bytes = options_.segment_bytes;
  job->zero_fill = usual_batch_bytes_ < kLargeBatchBytes;
  job->dir = options_.dir;
  if (spares_.empty()) {
    job->path = NewSparePath();
  } else {
    job->path = std::move(spares_.back());
    spares_.pop_back();
  }
  // The job overwrites the file, and may truncate or remove it. Only a spare holds no records.
  FLOTILLA_CHECK(IsSpareFileName(job->path.substr(job->path.rfind('/') + 1)));
  sequence_->Run([job, &disk = disk_] { CarryOut(disk, *job); },
                 [this, job] { FinishPreparation(*job); });
}

void SegmentPool::CarryOut(Disk& disk, Preparation& job) {
  const auto prepare = [&]() -> absl::Status {
    FLOTILLA_ASSIGN_OR_RETURN(job.file, disk.Open(job.path, OpenMode::kCreateOrReuse));
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, job.file->Size());
    job.bytes = std::max(job.bytes, std::min(size, job.take_bytes));
    FLOTILLA_RETURN_IF_ERROR(job.FitIntoSpace(disk, size));
    if (size > job.bytes) FLOTILLA_RETURN_IF_ERROR(job.file->Truncate(job.bytes));
    job.file->BypassCache();
    FLOTILLA_RETURN_IF_ERROR(job.zero_fill ? ZeroFill(*job.file, size, job.bytes)
                                           : AllocateOrZeroFill(*job.file, size, job.bytes));
    const std::string header = EncodeSegmentHeader(job.header);
    FLOTILLA_RETURN_IF_ERROR(job.file->Write(0, header));
    FLOTILLA_RETURN_IF_ERROR(job.file->Write(HeaderCopyOffset(job.bytes), header));
    FLOTILLA_RETURN_IF_ERROR(job.file->Sync());
    return disk.SyncDir(job.dir);
  };
  job.status = prepare();
  if (absl::IsResourceExhausted(job.status) && job.file != nullptr) {
    const absl::Status given_up = GiveUp(disk, job.path, std::move(job.file));
    if (!given_up.ok()) job.status = given_up;
  }
}

void SegmentPool::FinishPreparation(Preparation& job) {
  preparing_ = false;
  if (absl::IsResourceExhausted(job.status)) return WaitForSpace(job.status);
  if (!job.status.ok()) return Fail(job.status);
  if (std::exchange(disk_full_, false)) logger_.Info("log_space_returned");
  prepared_ = PreparedSegment{.number = job.header.number,
                              .salt = job.header.salt,
                              .path = job.path,
                              .file = std::move(job.file),
                              .file_bytes = job.bytes};
  if (prepared_->file_bytes < wanted_bytes_) return Prepare(wanted_bytes_);
  events_.changed();
}

void SegmentPool::WaitForSpace(const absl::Status& status) {
  if (!std::exchange(disk_full_, true)) {
    logger_.Error("log_disk_full", {{"error", StdView(status.message())}});
  }
  retry_ = home_.PostAt(clock_.Now() + kSpaceRetryDelay, [this] {
    retry_ = 0;
    Prepare();
  });
  events_.changed();
}

void SegmentPool::Recycle(std::vector<SegmentNumber> segments) {
  superseded_.insert(superseded_.end(), segments.begin(), segments.end());
  RecycleNext();
}

// One after the other: many may come at once, when a group that held them back has moved on, and
// the writer must not wait behind all of them for its next segment.
void SegmentPool::RecycleNext() {
  if (failed_ || recycling_ || superseded_.empty()) return;
  recycling_ = true;
  auto job = std::make_shared<Recycling>();
  job->segment = superseded_.front();
  // The log passes only segments that a batch in a later segment has superseded.
  FLOTILLA_CHECK_LT(job->segment.next(), next_);
  superseded_.pop_front();
  job->is_distrusted = job->segment <= distrusted_;
  job->keep = spares_.size() < kSparesMax && !job->is_distrusted;
  job->segment_bytes = options_.segment_bytes;
  job->spare = NewSparePath();
  sequence_->Run([job, &disk = disk_, dir = options_.dir] { CarryOut(disk, dir, *job); },
                 [this, job] { FinishRecycling(*job); });
}

void SegmentPool::FinishRecycling(Recycling& job) {
  recycling_ = false;
  if (!job.status.ok()) return Fail(job.status);
  if (job.keep) spares_.push_back(std::move(job.spare));
  if (retry_ != 0) {
    home_.Cancel(std::exchange(retry_, 0));
    Prepare();
  }
  RecycleNext();
}

// The directory is synced after each file, so that a crash leaves no hole in the row of numbers: a
// hole is how recovery sees that a file was lost.
void SegmentPool::CarryOut(Disk& disk, const std::string& dir, Recycling& job) {
  const std::string path = JoinPath(dir, SegmentFileName(job.segment));
  // Only a spare may be left shorter by a crash. A distrusted file must never be left as one.
  job.status = job.is_distrusted ? disk.Remove(path) : disk.Rename(path, job.spare);
  if (job.status.ok()) job.status = disk.SyncDir(dir);
  if (job.status.ok() && !job.keep && !job.is_distrusted)
    job.status = disk.RemoveGradually(job.spare);
  // A spare of any size can be used.
  if (job.status.ok() && job.keep)
    ShortenIfSpaceIsShort(disk, job.spare, job.segment_bytes).IgnoreError();
}

void SegmentPool::Fail(const absl::Status& status) {
  if (std::exchange(failed_, true)) return;
  events_.failed(status);
}

}  // namespace flotilla::storage
