#include "node/state/peer_file.h"

#include <optional>
#include <utility>

#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "node/state/recovery_marks.h"

namespace flotilla::node {

namespace {

constexpr RecordFormat kPeerFileFormat{'q', 1, "PEERS"};
// Each write costs two syncs on the disk of the write-ahead log.
FLOTILLA_LIMIT(Duration, kPauseBetweenPeerFiles, 500ms, 100ms);

void PeerMemoryFields(auto& memory, auto& codec) {
  codec(memory.owner, memory.cluster, memory.peers);
  codec.AtMost(UINT64_MAX, memory.vacated);
  codec(memory.seen, memory.own.spans, memory.own.lost, memory.went_back);
  codec.AtMost(UINT64_MAX, memory.caught_up);
}

}  // namespace

std::string EncodePeerMemory(const PeerMemory& memory) {
  return WithCrc32c(
      kPeerFileFormat.Write(1, [&](FieldWriter& codec) { PeerMemoryFields(memory, codec); }));
}

absl::StatusOr<PeerMemory> DecodePeerMemory(std::string_view bytes) {
  const std::optional<std::string_view> body = WithoutCrc32c(bytes);
  if (!body.has_value()) return absl::DataLossError("PEERS is damaged: checksum mismatch");
  PeerMemory memory;
  FLOTILLA_RETURN_IF_ERROR(
      kPeerFileFormat.Read(*body, [&](FieldReader& codec) { PeerMemoryFields(memory, codec); }));
  return memory;
}

PeerFile::PeerFile(const std::string& path, const DataDir& dir, Disk& disk, Clock& clock,
                   Executor& executor, SequenceSource& sequences, Logger& logger)
    : path_(JoinPath(path, "PEERS")),
      dir_(dir),
      disk_(disk),
      clock_(clock),
      executor_(executor),
      logger_(logger),
      // Behind bulk work, a write could wait for many seconds.
      sequence_(sequences.NewSequence(SequenceSource::Use::kLog, executor)) {
  if (dir_.identity().cluster.is_none()) return;
  Read();
  TakeAcceptance(JoinPath(path, kAcceptRollbackFile));
  durably_lost_ = memory_.own.lost;
}

void PeerFile::Read() {
  const absl::StatusOr<std::string> bytes = ReadWholeFile(disk_, path_);
  if (absl::IsNotFound(bytes.status())) return;
  absl::StatusOr<PeerMemory> stored = bytes.ok() ? DecodePeerMemory(*bytes) : bytes.status();
  const Identity& identity = dir_.identity();
  const bool is_recovered = stored.ok() && IsRecoveredFrom(identity.cluster, stored->cluster);
  if (stored.ok() && (stored->owner != identity.incarnation ||
                      (stored->cluster != identity.cluster && !is_recovered))) {
    stored = absl::FailedPreconditionError("PEERS belongs to another data directory");
  }
  if (!stored.ok()) {
    return logger_.Warning("peers_not_read", {{"error", StdView(stored.status().message())}});
  }
  memory_ = *std::move(stored);
  was_read_ = true;
  // A recovery may well begin from old copies, and has chosen among them.
  if (is_recovered) ForgetProgress();
}

// The marker counts for one process, so that it cannot hide a later rollback.
void PeerFile::TakeAcceptance(const std::string& marker) {
  if (!disk_.Exists(marker).value_or(false)) return;
  accepts_rollback_ = true;
  ForgetProgress();
  // The marker stays until the next start would not need it.
  absl::Status taken;
  if (was_read_) taken = ReplaceFileDurably(disk_, path_, EncodePeerMemory(memory_));
  if (taken.ok()) taken = disk_.Remove(marker);
  if (taken.ok()) taken = disk_.SyncDir(ParentDir(marker));
  logger_.Warning("rollback_accepted");
  if (!taken.ok()) logger_.Warning("peers_not_saved", {{"error", StdView(taken.message())}});
}

void PeerFile::ForgetProgress() {
  memory_.seen.clear();
  memory_.went_back = false;
  memory_.caught_up.clear();
}

void PeerFile::SaveNow() {
  is_urgent_ = true;
  SaveSoon();
}

void PeerFile::SaveSoon() {
  if (dir_.identity().cluster.is_none()) return;
  is_changed_ = true;
  WriteWhenDue();
}

void PeerFile::Flush() {
  if (is_changed_) SaveNow();
}

void PeerFile::WriteWhenDue() {
  if (is_writing_ || !is_changed_) return;
  if ((is_urgent_ && !has_failed_) || clock_.Now() >= pause_until_) return Write();
  if (timer_ == 0) timer_ = executor_.PostAt(pause_until_, [this] { Write(); });
}

void PeerFile::Write() {
  executor_.Cancel(std::exchange(timer_, 0));
  is_changed_ = is_urgent_ = false;
  is_writing_ = true;
  memory_.owner = dir_.identity().incarnation;
  memory_.cluster = dir_.identity().cluster;
  const auto status = std::make_shared<absl::Status>();
  sequence_->Run(
      [this, status, bytes = EncodePeerMemory(memory_)] {
        *status = ReplaceFileDurably(disk_, path_, bytes);
      },
      [this, status, lost = memory_.own.lost] {
        if (status->ok()) durably_lost_ = lost;
        OnWritten(*status);
      });
}

void PeerFile::OnWritten(const absl::Status& status) {
  if (!status.ok() && !has_failed_) {
    logger_.Warning("peers_not_saved", {{"error", StdView(status.message())}});
  }
  is_writing_ = false;
  has_failed_ = !status.ok();
  is_changed_ = is_changed_ || has_failed_;
  pause_until_ = clock_.Now() + kPauseBetweenPeerFiles;
  WriteWhenDue();
}

}  // namespace flotilla::node
