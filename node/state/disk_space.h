// The owner of a node's disk space. It decides whether the disk is low, how large the reserve must
// be, and how much each kind of work may take (decision 57). DiskMonitor feeds it, and the replicas
// ask it, on the node's executor.
#ifndef FLOTILLA_NODE_STATE_DISK_SPACE_H_
#define FLOTILLA_NODE_STATE_DISK_SPACE_H_

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "node/api/options.h"

namespace flotilla::node {

// What the replicas must write before they can free any space.
struct SpaceNeeds {
  size_t replicas = 0;
  uint64_t queued_bytes = 0;         // for the log
  uint64_t unflushed_bytes = 0;      // in memtables, and in entries that are yet to be applied
  uint64_t largest_table_bytes = 0;  // or memtable
  // The halves of a split share their tables, which are freed only when both have rewritten them.
  uint64_t shared_bytes = 0;
};

// Both free amounts include the reserve.
struct SpaceReading {
  uint64_t free_bytes = 0;
  uint64_t free_inodes = UINT64_MAX;
  uint64_t reserved_bytes = 0;
};

class DiskSpace {
 public:
  // The options outlive this.
  DiskSpace(const NodeOptions& options, MonoTime now) : options_(options), period_began_(now) {}

  // The arguments for Disk::ResizeReserve. The second follows the last result of the first.
  uint64_t ExtraReserve(const SpaceNeeds& needs, MonoTime now);
  uint64_t InodeReserve(const SpaceNeeds& needs) const;

  void OnChecked(const SpaceReading& reading, const SpaceNeeds& needs);
  // The needs have grown suddenly.
  void RequestCheck() { is_check_requested_ = true; }
  // Whether the next check cannot wait for the usual interval.
  bool WantsEarlyCheck() const;
  // Whether it cannot even wait for the next tick, because writes would then wait for it.
  bool WantsCheckNow() const { return !is_low_ && unchecked_bytes_ > unchecked_limit_ / 4; }
  bool HoldsWritesBack() const { return !is_low_ && unchecked_bytes_ >= unchecked_limit_; }

  // Whether writes that need space are refused.
  bool is_low() const { return is_low_; }
  bool lacks_inodes() const { return lacks_inodes_; }
  uint64_t free_bytes() const { return free_bytes_; }
  // The free space that tables can use, if the disk is low or has too little for the whole of
  // NodeOptions::memtable_budget_bytes.
  std::optional<uint64_t> TightRoom() const;
  // The free space that a snapshot or a split may take, and the part that the balancer may plan on.
  uint64_t RoomForCopies() const { return Beyond(free_bytes_, limits().copies); }
  uint64_t room_for_balancer() const { return room_for_balancer_; }
  // What the log may take to move the entries of failed replicas. The rest is for flushes.
  uint64_t RoomForFailedReplicas() const { return free_bytes_ / 4 * 3; }

  // On a low disk, changes of expiry and moves within the log share this many bytes between two
  // calls of RenewRoomToRewrite.
  uint64_t room_to_rewrite() const { return room_to_rewrite_; }
  void RenewRoomToRewrite();
  // Returns false if too few are left.
  bool TakeRoomToRewrite(uint64_t bytes);

  // Whether the replicas have used so much of a low disk's room that they should flush now.
  bool IsBacklogLarge() const;

 private:
  friend class ReplicaSpace;

  const SpaceLimits& limits() const { return options_.space; }

  const NodeOptions& options_;
  uint64_t free_bytes_ = 0;
  // The part of them that the log can use, whose segments each take an inode.
  uint64_t usable_bytes_ = 0;
  size_t replicas_ = 1;
  bool was_checked_ = false;
  bool is_low_ = false;
  bool lacks_inodes_ = false;
  bool is_check_requested_ = false;
  uint64_t room_for_balancer_ = 0;
  uint64_t room_to_rewrite_ = 0;
  uint64_t rewritten_bytes_ = 0;
  uint64_t room_after_flushes_ = 0;
  uint64_t backlog_limit_ = 0;
  // The entries and rows since the last check, and how many a disk that is not low may take.
  uint64_t unchecked_bytes_ = 0;
  uint64_t unchecked_limit_ = UINT64_MAX;

  // The most that the reserve has needed in this period and in the one before.
  MonoTime period_began_;
  uint64_t peak_bytes_ = 0;
  uint64_t earlier_peak_bytes_ = 0;

  // Sums over all ReplicaSpace objects.
  uint64_t backlog_bytes_ = 0;
  uint64_t proposed_bytes_ = 0;
  uint64_t tombstone_bytes_ = 0;
  uint64_t held_bytes_ = 0;
};

// One replica's use of a short disk. A delete takes space three times before it frees any: in the
// log, in a flush, and as a tombstone. A replica is held back only while the node as a whole is
// over a limit and the replica is over its share, so one that is stuck does not stop the others.
class ReplicaSpace {
 public:
  // `node` outlives this.
  explicit ReplicaSpace(DiskSpace& node) : node_(node) {}
  ~ReplicaSpace();
  ReplicaSpace(const ReplicaSpace&) = delete;
  ReplicaSpace& operator=(const ReplicaSpace&) = delete;

  // The backlog is what the replica has added to its log and memtable while the disk was low, and
  // has yet to release. Returns the bytes of entries that it may still accept. On a disk that is
  // not low, those are the ones that cannot fill it before the next check.
  uint64_t RoomForEntries() const;
  // What a leader may propose. Its followers' disks may have filled without its knowledge, and
  // their reserves must then hold all that it has proposed and not yet applied.
  uint64_t RoomForProposals() const;
  void SetProposed(uint64_t unapplied_bytes);
  void OnAccepted(uint64_t entry_bytes);
  void OnApplied(uint64_t batch_bytes, uint64_t tombstone_bytes, uint64_t state_bytes);
  // The log and the memtable hold only so much any more.
  void OnReleased(uint64_t log_bytes, uint64_t unflushed_bytes);
  bool AwaitsFlush() const { return node_.is_low() && RoomForEntries() == 0; }
  bool has_backlog() const { return log_bytes_ + unflushed_bytes_ > 0; }

  // The tombstones that the replica has written to a tight disk, and has yet to compact.
  uint64_t tombstone_bytes() const { return tombstone_bytes_; }
  bool ShouldCompactTombstones() const;
  // Whether further entries must wait for that compaction before they are applied.
  bool MustAwaitCompaction() const;
  // A compaction has dealt with so many. `are_held`: a view or a checkpoint still has their rows.
  void OnCompacted(uint64_t tombstone_bytes, bool are_held);
  // That view or checkpoint has gone, so its tombstones are to be compacted again.
  void OnHoldEnded();
  // Whether further deletes would only use up the room until then.
  bool HoldsManyTombstones() const;

 private:
  uint64_t RoomForBacklog() const;
  bool IsWorthCompacting(uint64_t tombstone_bytes) const;
  bool ExceedsPartOfRoom(uint64_t own_bytes, uint64_t all_bytes, uint64_t parts) const;
  void SetBacklog(uint64_t log_bytes, uint64_t unflushed_bytes);
  void SetTombstones(uint64_t bytes, uint64_t held_bytes);

  DiskSpace& node_;
  uint64_t proposed_bytes_ = 0;
  uint64_t log_bytes_ = 0;
  uint64_t unflushed_bytes_ = 0;
  uint64_t tombstone_bytes_ = 0;
  uint64_t held_bytes_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_DISK_SPACE_H_
