#include "node/state/disk_space.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"

namespace flotilla::node {

namespace {

// The reserve shrinks only after this time, so that it keeps one size under a steady load.
FLOTILLA_LIMIT(Duration, kReservePeriod, 5s, 1s);
// The last of the reserve, which tables leave alone, has room for this backlog.
FLOTILLA_LIMIT(uint64_t, kLeastBacklogBytes, 256 << 10, 8 << 10);
// Fewer bytes of tombstones are not worth a compaction, unless the disk is low.
FLOTILLA_LIMIT(uint64_t, kFewTombstoneBytes, 1 << 20, 256);
// Tombstones are compacted once they take the first of these parts of a tight disk's room. At the
// second, further entries wait for that.
FLOTILLA_LIMIT(uint64_t, kPartsToCompact, 16, 8);
FLOTILLA_LIMIT(uint64_t, kPartsToWait, 8, 2);

// Compactions write tables of about this size.
FLOTILLA_LIMIT(uint64_t, kBytesPerTable, 4 << 20, 64 << 10);
// However little a replica flushes, it takes blocks for tables, its MANIFEST and log records.
FLOTILLA_LIMIT(uint64_t, kOverheadBytesPerReplica, 16 << 10, 4 << 10);

// A replica flushes up to four tables before it compacts them.
uint64_t UsualInodeReserve(const SpaceNeeds& needs) { return 32 + 4 * needs.replicas; }

// A table also has an index and a filter.
uint64_t BytesToFlush(const SpaceNeeds& needs) {
  return needs.unflushed_bytes + needs.unflushed_bytes / 4;
}

// A compaction writes the largest table again, together with the tables that it overlaps.
uint64_t BytesToCompact(const SpaceNeeds& needs) { return 2 * needs.largest_table_bytes; }

}  // namespace

uint64_t DiskSpace::ExtraReserve(const SpaceNeeds& needs, MonoTime now) {
  if (now >= period_began_ + kReservePeriod) {
    period_began_ = now;
    earlier_peak_bytes_ = std::exchange(peak_bytes_, 0);
  }
  const uint64_t needed = BytesToFlush(needs) + BytesToCompact(needs) + needs.shared_bytes +
                          needs.replicas * kOverheadBytesPerReplica;
  // It grows ahead of the need, because each growth costs a sync.
  const uint64_t extra = Beyond(needed, limits().CoveredByReserve());
  if (extra > std::max(peak_bytes_, earlier_peak_bytes_)) peak_bytes_ = extra + extra / 8;
  peak_bytes_ = std::max(peak_bytes_, extra);
  return std::max(peak_bytes_, earlier_peak_bytes_);
}

uint64_t DiskSpace::InodeReserve(const SpaceNeeds& needs) const {
  return UsualInodeReserve(needs) + std::max(peak_bytes_, earlier_peak_bytes_) / kBytesPerTable;
}

void DiskSpace::OnChecked(const SpaceReading& reading, const SpaceNeeds& needs) {
  is_check_requested_ = false;
  // The replicas' needs show only once they have replayed their logs.
  if (!std::exchange(was_checked_, true))
    peak_bytes_ = Beyond(reading.reserved_bytes, limits().reserve);
  free_bytes_ = reading.free_bytes;
  replicas_ = std::max<size_t>(needs.replicas, 1);
  // The log frees nothing until the memtables are flushed. And an enlarged reserve is meant for
  // pending work, so new writes must not count on it.
  const uint64_t needed =
      needs.queued_bytes +
      std::max(limits().writes + Beyond(needs.unflushed_bytes, limits().UncountedMemtables()),
               reading.reserved_bytes + limits().ResumeMargin());
  const uint64_t needed_to_resume = needed + limits().ResumeMargin();
  const uint64_t margin = UsualInodeReserve(needs) / 2;
  lacks_inodes_ = reading.free_inodes < InodeReserve(needs) + (lacks_inodes_ ? 2 * margin : margin);
  usable_bytes_ = free_bytes_;
  // The log leaves most of the last inodes to flushes and compactions.
  if (lacks_inodes_) {
    const uint64_t segments = std::min(Beyond(reading.free_inodes, margin), margin) / 2;
    usable_bytes_ = std::min(free_bytes_, segments * options_.log.segment_bytes);
  }
  is_low_ = lacks_inodes_ || free_bytes_ < (is_low_ ? needed_to_resume : needed);
  // New replicas bring writes. The log then keeps two segments even on a full disk, and gives each
  // at most an eighth of the free space.
  const uint64_t for_log = 2 * std::min(options_.log.segment_bytes, free_bytes_ / 8);
  room_for_balancer_ = Beyond(free_bytes_, needed_to_resume + for_log);
  unchecked_bytes_ = 0;
  const uint64_t spare = std::max(Beyond(free_bytes_, needed) / 2, limits().ResumeMargin());
  // Another program may take all free space at any moment, and the reserve must absorb the rest.
  unchecked_limit_ = std::max(
      std::min(Beyond(spare, needs.queued_bytes), 2 * limits().ResumeMargin()), kLeastBacklogBytes);
  // Most of what the flushes leave stays free for compactions. If they leave nothing, a few deletes
  // still pass, because the flush leaves out the rows that they delete.
  const uint64_t room = Beyond(usable_bytes_, limits().tables);
  room_after_flushes_ = Beyond(room, BytesToFlush(needs));
  backlog_limit_ = std::max({room_after_flushes_ / 4, room / 16, uint64_t{kLeastBacklogBytes}});
}

// In the usual interval, fast writers could use up the whole reserve.
bool DiskSpace::WantsEarlyCheck() const {
  if (is_check_requested_ || WantsCheckNow()) return true;
  return is_low_ ? backlog_bytes_ > 0 : TightRoom().has_value();
}

std::optional<uint64_t> DiskSpace::TightRoom() const {
  if (!is_low_ && limits().RoomForMemtables(free_bytes_) >= options_.memtable_budget_bytes)
    return std::nullopt;
  return Beyond(free_bytes_, limits().tables);
}

// A check misses what the engines have yet to flush, so this hands out only a part of the room.
void DiskSpace::RenewRoomToRewrite() {
  room_to_rewrite_ = Beyond(usable_bytes_, limits().rewrites) / 8;
  rewritten_bytes_ = 0;
}

bool DiskSpace::TakeRoomToRewrite(uint64_t bytes) {
  if (rewritten_bytes_ + bytes > room_to_rewrite_) return false;
  rewritten_bytes_ += bytes;
  return true;
}

bool DiskSpace::IsBacklogLarge() const { return is_low_ && backlog_bytes_ >= backlog_limit_ / 2; }

ReplicaSpace::~ReplicaSpace() {
  SetProposed(0);
  SetBacklog(0, 0);
  SetTombstones(0, 0);
}

// The entries will take as much again in the memtable.
uint64_t ReplicaSpace::RoomForEntries() const {
  const uint64_t room =
      node_.is_low_ ? RoomForBacklog() : Beyond(node_.unchecked_limit_, node_.unchecked_bytes_);
  return room - room / 2;
}

uint64_t ReplicaSpace::RoomForBacklog() const {
  const uint64_t limit = node_.backlog_limit_;
  const uint64_t of_share = Beyond(limit / node_.replicas_, log_bytes_ + unflushed_bytes_);
  // Any room admits a whole message, so the shares need a common bound. The backlog of a stuck
  // replica can exceed any multiple of the limit, so the space that is really free counts too.
  const uint64_t of_all_shares =
      std::max(Beyond(2 * limit, node_.backlog_bytes_),
               Beyond(node_.room_after_flushes_ / 2, node_.unchecked_bytes_));
  return std::max(Beyond(limit, node_.backlog_bytes_), std::min(of_share, of_all_shares));
}

// The followers' reserves are taken to be as large as this node's.
uint64_t ReplicaSpace::RoomForProposals() const {
  const uint64_t limit = std::max<uint64_t>(node_.limits().reserve / 4, kLeastBacklogBytes);
  const uint64_t share = limit / node_.replicas_ + 1;
  return std::min(RoomForEntries(),
                  std::max(Beyond(limit, node_.proposed_bytes_), Beyond(share, proposed_bytes_)));
}

void ReplicaSpace::SetProposed(uint64_t unapplied_bytes) {
  node_.proposed_bytes_ += unapplied_bytes - std::exchange(proposed_bytes_, unapplied_bytes);
}

void ReplicaSpace::OnAccepted(uint64_t entry_bytes) {
  // Other replicas must not take the room that these entries will need in the memtable.
  node_.unchecked_bytes_ += 2 * entry_bytes;
  if (node_.is_low_) SetBacklog(log_bytes_ + entry_bytes, unflushed_bytes_);
}

void ReplicaSpace::OnApplied(uint64_t batch_bytes, uint64_t tombstone_bytes, uint64_t state_bytes) {
  node_.unchecked_bytes_ += batch_bytes;
  if (node_.is_low_) SetBacklog(log_bytes_, unflushed_bytes_ + batch_bytes);
  if (!node_.TightRoom().has_value()) return SetTombstones(0, 0);
  SetTombstones(std::min(tombstone_bytes_ + tombstone_bytes, state_bytes), held_bytes_);
}

void ReplicaSpace::OnReleased(uint64_t log_bytes, uint64_t unflushed_bytes) {
  if (!node_.is_low_) return SetBacklog(0, 0);
  SetBacklog(std::min(log_bytes_, log_bytes), std::min(unflushed_bytes_, unflushed_bytes));
}

bool ReplicaSpace::ShouldCompactTombstones() const {
  return ExceedsPartOfRoom(tombstone_bytes_, node_.tombstone_bytes_, kPartsToCompact);
}

bool ReplicaSpace::MustAwaitCompaction() const {
  return ExceedsPartOfRoom(tombstone_bytes_, node_.tombstone_bytes_, kPartsToWait);
}

bool ReplicaSpace::HoldsManyTombstones() const {
  return node_.is_low_ && ExceedsPartOfRoom(held_bytes_, node_.held_bytes_, kPartsToWait);
}

void ReplicaSpace::OnCompacted(uint64_t tombstone_bytes, bool are_held) {
  const uint64_t bytes = std::min(tombstone_bytes_, tombstone_bytes);
  SetTombstones(tombstone_bytes_ - bytes, held_bytes_ + (are_held ? bytes : 0));
}

void ReplicaSpace::OnHoldEnded() { SetTombstones(tombstone_bytes_ + held_bytes_, 0); }

// A megabyte in each of many shards could fill a small reserve.
bool ReplicaSpace::IsWorthCompacting(uint64_t tombstone_bytes) const {
  return tombstone_bytes >= kFewTombstoneBytes / (node_.is_low_ ? 16 : 1);
}

bool ReplicaSpace::ExceedsPartOfRoom(uint64_t own_bytes, uint64_t all_bytes, uint64_t parts) const {
  if (!IsWorthCompacting(own_bytes)) return false;
  const uint64_t limit = node_.TightRoom().value_or(UINT64_MAX) / parts;
  return all_bytes > limit && own_bytes > limit / node_.replicas_;
}

void ReplicaSpace::SetBacklog(uint64_t log_bytes, uint64_t unflushed_bytes) {
  node_.backlog_bytes_ -= std::exchange(log_bytes_, log_bytes);
  node_.backlog_bytes_ -= std::exchange(unflushed_bytes_, unflushed_bytes);
  node_.backlog_bytes_ += log_bytes + unflushed_bytes;
}

void ReplicaSpace::SetTombstones(uint64_t bytes, uint64_t held_bytes) {
  node_.tombstone_bytes_ += bytes - std::exchange(tombstone_bytes_, bytes);
  node_.held_bytes_ += held_bytes - std::exchange(held_bytes_, held_bytes);
}

}  // namespace flotilla::node
