#include "node/disk_monitor.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/limit.h"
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

}  // namespace

DiskMonitor::DiskMonitor(ReplicaContext& context, HostState& state, const ReplicaTable& replicas,
                         const ShardLocator& locator)
    : context_(context),
      state_(state),
      replicas_(replicas),
      locator_(locator),
      sequence_(env_.sequences.NewSequence(SequenceSource::Use::kRead, env_.executor)),
      probe_(env_.disk, context.options.data_dir, env_.clock, env_.sequences, env_.executor) {
  OnSpaceChecked(env_.disk.FreeBytes(context.options.data_dir));
}

void DiskMonitor::CheckSpaceWhenDue() {
  FLOTILLA_LIMIT(uint64_t, kTicksBetweenDiskChecks, 10, 1);
  // In the usual interval, fast writers could use up the whole reserve.
  const bool is_nearly_low =
      !state_.disk_low && RoomOnTightDisk(context_.options, state_.free_disk_bytes).has_value();
  if (state_.ticks % kTicksBetweenDiskChecks != 0 && !is_nearly_low) return;
  if (std::exchange(is_checking_space_, true)) return;
  auto free_bytes = std::make_shared<absl::StatusOr<uint64_t>>();
  sequence_->Run([disk = &env_.disk, path = context_.options.data_dir,
                  free_bytes] { *free_bytes = disk->FreeBytes(path); },
                 lifetime_.Guard([this, free_bytes] { OnSpaceChecked(std::move(*free_bytes)); }));
}

void DiskMonitor::OnSpaceChecked(absl::StatusOr<uint64_t> free_bytes) {
  is_checking_space_ = false;
  if (!free_bytes.ok()) return;
  state_.free_disk_bytes = *free_bytes;
  const uint64_t reserve = context_.options.disk_reserve_bytes;
  // Rewrites stop at 3/8 of the reserve, because the engines, and so deletes, stop at a quarter.
  // A check misses what the engines have yet to flush, so it hands out only a part of the room.
  state_.rewrite_bytes_max = (*free_bytes - std::min(*free_bytes, reserve / 8 * 3)) / 8;
  context_.pacing.rewritten_bytes = 0;
  // The log frees nothing until the memtables are flushed. The reserve has room for only so much of
  // them, because deletes and compactions need the rest.
  uint64_t unflushed = 0;
  for (const auto& [shard, replica] : replicas_.running()) {
    unflushed += replica->trimmer().UnflushedBytes();
  }
  const uint64_t needed = reserve + unflushed - std::min(unflushed, reserve / 4);
  // Leaderships move when this changes. The margin keeps them from following every compacted file.
  const uint64_t needed_to_resume = needed + reserve / 8;
  // New replicas bring writes. The log then keeps two segments even on a full disk, and gives each
  // at most an eighth of the free space.
  const uint64_t for_log = 2 * std::min(context_.options.log.segment_bytes, *free_bytes / 8);
  state_.room_for_balancer_bytes = *free_bytes - std::min(*free_bytes, needed_to_resume + for_log);
  const bool low = *free_bytes < (state_.disk_low ? needed_to_resume : needed);
  if (low == state_.disk_low) return;
  state_.disk_low = low;
  if (low) {
    env_.logger.Error("disk_low", {{"free_bytes", *free_bytes},
                                   {"reserve_bytes", context_.options.disk_reserve_bytes}});
  } else {
    env_.logger.Info("disk_recovered", {{"free_bytes", *free_bytes}});
  }
  for (const auto& [shard, replica] : replicas_.running()) context_.host.RequestTurn(shard);
}

void DiskMonitor::CheckHealth(const std::vector<std::shared_ptr<Replica>>& replicas) {
  DiskHealth& health = state_.disk_health;
  DiskTiming timing = probe_.Tick();
  const MonoTime now = env_.clock.Now();
  // The log may be on a device of its own.
  timing.waiting =
      std::max(timing.waiting, now - context_.log.Status().writing_since.value_or(now));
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
