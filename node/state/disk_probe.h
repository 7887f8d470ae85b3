// Times a small write and its sync once a second. The log's own syncs would not do: an idle node
// has none, and their time depends on the size of the batch. The probe also finds a disk that
// refuses all writes, before the log does and stops the node.
//
// DiskMonitor owns the probe and calls it on the node's executor.
#ifndef FLOTILLA_NODE_STATE_DISK_PROBE_H_
#define FLOTILLA_NODE_STATE_DISK_PROBE_H_

#include <memory>
#include <string>

#include "base/clock.h"
#include "base/disk.h"
#include "base/executor.h"
#include "node/state/disk_health.h"

namespace flotilla::node {

class DiskProbe {
 public:
  DiskProbe(Disk& disk, const std::string& data_dir, const Clock& clock, SequenceSource& sequences,
            Executor& home);

  // Returns what is known so far, and starts the next probe if it is due.
  DiskTiming Tick();

 private:
  void StartSync();
  void OnSynced(MonoTime begun);

  Disk& disk_;
  const std::string path_;
  std::unique_ptr<File> file_;  // used only on the sequence
  absl::Status result_;         // of the last job on the sequence
  int failures_ = 0;            // in a row
  const Clock& clock_;
  DiskTiming timing_;
  MonoTime started_;
  bool running_ = false;
  // Destroyed first, so that its job ends before the members that it uses.
  std::unique_ptr<Sequence> sequence_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_DISK_PROBE_H_
