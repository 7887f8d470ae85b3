#include "node/state/disk_health.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"

namespace flotilla::node {

namespace {

// If all disks hang at once, the gap lets each node learn of its peers' stalls before it looks for
// one to take its leaderships.
FLOTILLA_LIMIT(Duration, kDiskStalledAfter, 2s, 1s);
FLOTILLA_LIMIT(Duration, kDiskHungAfter, 5s, 3s);

FLOTILLA_LIMIT(Duration, kDiskSampleInterval, 1s, 250ms);
FLOTILLA_LIMIT(Duration, kDiskReportLife, 5s, 2s);
// The median of this many samples ignores a burst, such as a compaction.
FLOTILLA_LIMIT(size_t, kDiskSamples, 15, 5);
FLOTILLA_LIMIT(size_t, kDiskSamplesMin, 5, 2);
// Disks that slow down together show it a few seconds apart.
FLOTILLA_LIMIT(int, kSlowSamplesMin, 5, 2);
// A slow disk takes this many times as long as the peers' disks, and long enough to matter.
constexpr int kSlowDiskFactor = 5;
constexpr Duration kSlowSyncMin = std::chrono::milliseconds(20);
// A thread that syncs sleeps several times, and waits for a CPU after each.
constexpr int kSchedulingDelaysPerSync = 4;

// Returns the higher one of two middle values, and 0 if there are none.
Duration MedianTime(std::deque<Duration> times) {
  std::ranges::sort(times);
  return times.empty() ? Duration::zero() : times[times.size() / 2];
}

}  // namespace

void DiskHealth::Tick(MonoTime now, Duration tick, const DiskTiming& timing) {
  tick_delay_.Add(now - tick - std::exchange(last_tick_, now), now);
  waited_ = std::min(waited_ + tick, timing.waiting);
  stalled_ = waited_ >= kDiskStalledAfter;
  status_.write_error = timing.write_error;
  if (now >= next_sample_) {
    next_sample_ = now + kDiskSampleInterval;
    std::erase_if(peers_,
                  [now](const auto& peer) { return now > peer.second.heard + kDiskReportLife; });
    OnPeersChanged();
    AddSample(timing);
    CompareWithPeers();
  }
  status_.condition = slow_samples_ == kSlowSamplesMin ? DiskCondition::kSlow : DiskCondition::kOk;
  if (waited_ >= kDiskHungAfter) status_.condition = DiskCondition::kHung;
}

void DiskHealth::AddSample(const DiskTiming& timing) {
  sync_times_.push_back(std::max(timing.sync_time, waited_));
  scheduling_delays_.push_back(timing.scheduling_delay);
  if (sync_times_.size() > kDiskSamples) {
    sync_times_.pop_front();
    scheduling_delays_.pop_front();
  }
  if (sync_times_.size() < kDiskSamplesMin) return;
  status_.sync_time = std::max(MedianTime(sync_times_), Duration(1));
}

void DiskHealth::CompareWithPeers() {
  std::deque<Duration> times;
  for (const auto& [node, peer] : peers_) {
    if (peer.report.sync_time > Duration::zero()) times.push_back(peer.report.sync_time);
  }
  const Duration of_peer = times.empty() ? Duration::zero() : std::ranges::min(times);
  // A busy executor hears late that a sync has ended.
  sync_time_of_majority_ = std::max(status_.sync_time, of_peer) - 2 * tick_delay_.At(last_tick_);
  status_.peer_sync_time = MedianTime(std::move(times));
  Duration own = status_.sync_time - kSchedulingDelaysPerSync * MedianTime(scheduling_delays_);
  // Leaderships move with the verdict, so a disk near the limit must not change it often.
  if (slow_samples_ == kSlowSamplesMin) own *= 2;
  const bool is_slow = status_.peer_sync_time > Duration::zero() && own > kSlowSyncMin &&
                       own / kSlowDiskFactor > status_.peer_sync_time;
  slow_samples_ = is_slow ? std::min(slow_samples_ + 1, kSlowSamplesMin) : 0;
}

void DiskHealth::OnReport(NodeId peer, const DiskReport& report, MonoTime now) {
  peers_[peer] = {.report = report, .heard = now};
  if (report.lacks_space || has_peer_without_space_) OnPeersChanged();
}

void DiskHealth::OnPeersChanged() {
  has_peer_without_space_ =
      std::ranges::any_of(peers_, [](const auto& peer) { return peer.second.report.lacks_space; });
}

bool DiskHealth::LacksSpaceOn(NodeId peer) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second.report.lacks_space;
}

bool DiskHealth::IsStalledOn(NodeId peer) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second.report.stalled;
}

}  // namespace flotilla::node
