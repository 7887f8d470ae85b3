// Decides whether a node's disk is slow or hung. Neither fault causes an error, so both are told
// from timing. DiskMonitor feeds it, and the replicas read it, on the node's executor.
//
// A disk is stalled before it counts as hung. A stall only makes requests and leaders avoid the
// node, which costs little if it passes.
#ifndef FLOTILLA_NODE_STATE_DISK_HEALTH_H_
#define FLOTILLA_NODE_STATE_DISK_HEALTH_H_

#include <deque>
#include <map>
#include <string>

#include "base/clock.h"
#include "base/ids.h"
#include "base/recent_maximum.h"
#include "node/api/disk_status.h"

namespace flotilla::node {

struct DiskTiming {
  Duration sync_time{0};  // of the latest probe
  // What a job without I/O took just before. On a busy machine, that explains a long sync time.
  Duration scheduling_delay{0};
  Duration waiting{0};  // the age of the oldest unfinished write
  // Set once several probes in a row have failed.
  std::string write_error{};
  bool is_out_of_space = false;  // that is the error
};

class DiskHealth {
 public:
  // Call on every tick. `tick` is the time that should have passed since the last one.
  void Tick(MonoTime now, Duration tick, const DiskTiming& timing);
  void OnReport(NodeId peer, const DiskReport& report, MonoTime now);

  const DiskStatus& status() const { return status_; }
  bool is_hung() const { return status_.condition == DiskCondition::kHung; }
  bool is_stalled() const { return stalled_; }
  // The usual sync time of this disk or of the fastest peer's, whichever is longer. It leaves out
  // the executor's delays, and so may be negative.
  Duration sync_time_of_majority() const { return sync_time_of_majority_; }
  // False for a peer that has sent no report lately.
  bool IsStalledOn(NodeId peer) const;
  bool LacksSpaceOn(NodeId peer) const;
  bool has_peer_without_space() const { return has_peer_without_space_; }
  DiskReport Report() const { return {.sync_time = status_.sync_time, .stalled = stalled_}; }

 private:
  struct Peer {
    DiskReport report;
    MonoTime heard;
  };

  void AddSample(const DiskTiming& timing);
  void CompareWithPeers();
  void OnPeersChanged();

  DiskStatus status_;
  // DiskTiming::waiting, without the time for which the whole process was paused.
  Duration waited_{0};
  bool stalled_ = false;
  // One sample a second, the newest last.
  std::deque<Duration> sync_times_;
  std::deque<Duration> scheduling_delays_;
  MonoTime next_sample_ = MonoTime::min();
  // For how many samples in a row the disk has been much slower than the peers' disks.
  int slow_samples_ = 0;
  std::map<NodeId, Peer> peers_;
  MonoTime last_tick_;
  RecentMaximum tick_delay_;
  Duration sync_time_of_majority_{0};
  bool has_peer_without_space_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_DISK_HEALTH_H_
