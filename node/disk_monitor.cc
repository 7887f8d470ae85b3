#include "node/disk_monitor.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

void LogDiskCondition(const DiskStatus& disk, Logger& logger) {
  constexpr Duration kUnit = std::chrono::milliseconds(1);
  if (disk.condition == DiskCondition::kHung) {
    logger.Error("disk_hung");
  } else if (disk.condition == DiskCondition::kSlow) {
    logger.Warning("disk_slow", {{"sync_ms", disk.sync_time / kUnit},
                                 {"peer_sync_ms", disk.peer_sync_time / kUnit}});
  } else {
    logger.Info("disk_responsive");
  }
}

absl::StatusOr<SpaceReading> ReadSpace(Disk& disk, const std::string& dir) {
  SpaceReading reading;
  FLOTILLA_ASSIGN_OR_RETURN(reading.free_bytes, disk.FreeBytes(dir));
  FLOTILLA_ASSIGN_OR_RETURN(reading.free_inodes, disk.FreeInodes(dir));
  reading.reserved_bytes = disk.ReservedBytes();
  return reading;
}

}  // namespace

DiskMonitor::DiskMonitor(ReplicaContext& context, HostState& state, const ReplicaTable& replicas,
                         const ShardLocator& locator)
    : context_(context),
      state_(state),
      replicas_(replicas),
      locator_(locator),
      sequence_(env_.sequences.NewSequence(SequenceSource::Use::kRead, env_.executor)),
      probe_(env_.disk, context.options.data_dir, env_.clock, env_.sequences, env_.executor) {
  OnSpaceChecked(ReadSpace(env_.disk, context.options.data_dir));
}

SpaceNeeds DiskMonitor::Needs() const {
  SpaceNeeds needs{.replicas = replicas_.running().size() + replicas_.failed().size(),
                   .queued_bytes = context_.log.Status().queued_bytes};
  for (const auto& [shard, replica] : replicas_.running()) replica->trimmer().AddNeeds(needs);
  return needs;
}

void DiskMonitor::CheckSpaceWhenDue() {
  FLOTILLA_LIMIT(uint64_t, kTicksBetweenDiskChecks, 10, 1);
  if (state_.ticks % kTicksBetweenDiskChecks == 0) is_renewal_due_ = true;
  if (is_renewal_due_ || context_.space.WantsEarlyCheck()) CheckSpace();
}

void DiskMonitor::CheckSpace() {
  if (std::exchange(is_checking_space_, true)) return;
  const SpaceNeeds needs = Needs();
  const uint64_t extra_bytes = context_.space.ExtraReserve(needs, env_.clock.Now());
  auto reading = std::make_shared<absl::StatusOr<SpaceReading>>();
  sequence_->Run(
      [&disk = env_.disk, path = context_.options.data_dir, reading, extra_bytes,
       inodes = context_.space.InodeReserve(needs)] {
        disk.ResizeReserve(extra_bytes, inodes);
        *reading = ReadSpace(disk, path);
      },
      lifetime_.Guard([this, reading] { OnSpaceChecked(*reading); }));
}

void DiskMonitor::OnSpaceChecked(const absl::StatusOr<SpaceReading>& reading) {
  is_checking_space_ = false;
  const bool renews = std::exchange(is_renewal_due_, false);
  if (!reading.ok()) return;
  DiskSpace& space = context_.space;
  const bool was_low = space.is_low();
  const bool held_writes_back = space.HoldsWritesBack();
  space.OnChecked(*reading, Needs());
  if (renews || !was_low) space.RenewRoomToRewrite();
  if (held_writes_back || space.is_low() != was_low) {
    for (const auto& [shard, replica] : replicas_.running()) context_.host.RequestTurn(shard);
  }
  if (space.is_low() == was_low) return;
  if (space.lacks_inodes()) {
    env_.logger.Error("disk_out_of_inodes", {{"free_inodes", reading->free_inodes}});
  }
  if (space.is_low()) {
    env_.logger.Error("disk_low", {{"free_bytes", reading->free_bytes},
                                   {"reserve_bytes", context_.options.space.writes}});
  } else {
    env_.logger.Info("disk_recovered", {{"free_bytes", reading->free_bytes}});
  }
}

void DiskMonitor::CheckHealth(const std::vector<std::shared_ptr<Replica>>& replicas) {
  DiskHealth& health = state_.disk_health;
  DiskTiming timing = probe_.Tick();
  const MonoTime now = env_.clock.Now();
  // The log may be on a device of its own.
  timing.waiting =
      std::max(timing.waiting, now - context_.log.Status().writing_since.value_or(now));
  // A full disk has its own report.
  if (context_.space.is_low() && timing.is_out_of_space) timing.write_error.clear();
  if (timing.write_error.empty() != health.status().write_error.empty()) {
    if (timing.write_error.empty()) {
      env_.logger.Info("disk_writable");
    } else {
      env_.logger.Error("disk_unwritable", {{"error", timing.write_error}});
    }
  }
  const DiskCondition before = health.status().condition;
  health.Tick(now, context_.options.tick, timing);
  if (health.status().condition != before) LogDiskCondition(health.status(), env_.logger);
  if (!health.is_stalled()) return;
  // Disks that all take seconds for a sync would pass the leaderships round for ever.
  const bool are_peers_faster = health.status().peer_sync_time < std::chrono::seconds(1);
  for (const std::shared_ptr<Replica>& replica : replicas) {
    // Raft notices a hung disk only in a shard that writes.
    if (health.is_hung() && are_peers_faster) replica->membership().GiveUpLeadership();
    // The retries of these requests go to other nodes.
    if (locator_.Bypasses(*replica)) replica->requests().FailAll(NoLeader());
  }
}

}  // namespace flotilla::node
