#include "node/state/disk_probe.h"

#include <algorithm>

#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kDiskProbeInterval, 1s, 250ms);

// The file stays open, so that the probe times what the log does: a write and a sync.
absl::Status WriteProbeFile(Disk& disk, const std::string& path, std::unique_ptr<File>& file) {
  if (file == nullptr) {
    FLOTILLA_ASSIGN_OR_RETURN(file, disk.Open(path, OpenMode::kCreateOrReuse));
  }
  FLOTILLA_RETURN_IF_ERROR(file->Write(0, "\n"));
  return file->Sync();
}

}  // namespace

// Like the log, the probe has a thread of its own, so that it never waits behind other work.
DiskProbe::DiskProbe(Disk& disk, const std::string& data_dir, const Clock& clock,
                     SequenceSource& sequences, Executor& home)
    : disk_(disk),
      path_(JoinPath(data_dir, "PROBE")),
      clock_(clock),
      started_(clock.Now()),
      sequence_(sequences.NewSequence(SequenceSource::Use::kLog, home)) {}

DiskTiming DiskProbe::Tick() {
  const MonoTime now = clock_.Now();
  if (!running_ && now >= started_ + kDiskProbeInterval) {
    running_ = true;
    started_ = now;
    sequence_->Run([] {}, [this] { StartSync(); });
  }
  timing_.waiting = running_ ? now - started_ : Duration::zero();
  return timing_;
}

void DiskProbe::StartSync() {
  const MonoTime begun = clock_.Now();
  timing_.scheduling_delay = begun - started_;
  sequence_->Run(
      [this] {
        result_ = WriteProbeFile(disk_, path_, file_);
        if (!result_.ok()) file_.reset();
      },
      [this, begun] { OnSynced(begun); });
}

void DiskProbe::OnSynced(MonoTime begun) {
  FLOTILLA_LIMIT(int, kFailedProbes, 3, 1);
  timing_.sync_time = clock_.Now() - begun;
  running_ = false;
  failures_ = result_.ok() ? 0 : std::min(failures_ + 1, kFailedProbes);
  timing_.write_error = failures_ == kFailedProbes ? std::string(StdView(result_.message())) : "";
  timing_.is_out_of_space = absl::IsResourceExhausted(result_);
}

}  // namespace flotilla::node
