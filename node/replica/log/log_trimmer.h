// Keeps one replica's log short: it has the engine flush, and the log forget what the engine has
// proven durable. It also gives back the memory of a resting replica and the space of deleted rows.
#ifndef FLOTILLA_NODE_REPLICA_LOG_LOG_TRIMMER_H_
#define FLOTILLA_NODE_REPLICA_LOG_LOG_TRIMMER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "node/replica/log/memtable_budget.h"
#include "node/replica/shared/replica_shared.h"
#include "node/replica/snapshots/snapshot_sender.h"
#include "node/state/size_meter.h"
#include "node/state/space_watch.h"

namespace flotilla::node {

class LogTrimmer {
 public:
  // The log begins behind `compacted`. It keeps the entries that follow the snapshots of `sender`.
  LogTrimmer(ReplicaShared& shared, SnapshotSender& sender, LogIndex compacted);

  const storage::DurablePoint& durable() const { return durable_; }
  // Whether a compaction record is on its way to the disk.
  bool compacting() const { return compacting_; }
  // The size that the shard's leader reports; 0 while it is unknown.
  uint64_t ShardBytes() const { return size_.Bytes(context_.node.settings.split_bytes); }

  std::vector<sharding::Slot> SizeSample() const {
    return size_.Sample(context_.node.settings.split_bytes);
  }

  // Returns whether the engine has this entry durably, and asks for a flush otherwise.
  bool EnsureFlushed(LogIndex upto);
  // Frees as much of the log as possible. The node calls it for groups that pin old segments.
  void ShrinkLog();
  // Compacts the log past an applied entry that cannot be read, whoever may still need it.
  void DropUnreadable(LogIndex index) { unreadable_ = std::max(unreadable_, index); }
  // What RequestFlush would free; nothing while a flush is under way.
  Unflushed Flushable() const;
  void AddNeeds(SpaceNeeds& needs) const;
  // The shard is about to be split.
  void ExpectSplit();
  void RequestFlush();
  // Returns whether the next entries may be applied. Otherwise a compaction is making room for
  // them, and wakes the replica when it ends.
  bool EnsureRoomToApply();
  void SetMemoryShare(const raft::MemoryShare& share) { shared_.core.SetMemoryShare(share); }
  // Keeps the entries behind `after`, as for a lagging peer.
  void KeepForBackups(std::optional<LogIndex> after, bool has_checkpoint) {
    backed_up_ = after;
    backup_has_checkpoint_ = has_checkpoint;
  }

  void Tick();
  void OnApplied(const Applier::Applied& applied);
  // Returns false if it ignores the report, which may be late or about a state that is leaving.
  bool OnDurable(storage::DurablePoint point);
  // A snapshot first replaces the engine, and then the log up to `index`.
  void OnStateReplaced();
  void OnSnapshotInstalled(LogIndex index);

 private:
  void MaybeFlush();
  bool AwaitsEarlierFlush();
  // An upper estimate, which includes a flush that is under way.
  uint64_t UnflushedBytes() const;
  void ReleaseBacklog();
  // The entries up to this one are on all followers that make progress.
  LogIndex SpareableOnLowDisk();
  bool IsFlushing() const { return flush_requested_at_ > durable_.index; }
  // Peers that keep up, or are being sent the state, need only the entries behind this one.
  LogIndex SpareableByPeers() const;
  bool IsLogWorthKeeping() const;
  bool TakeRoomToMove(uint64_t bytes);
  void MaybeCompact();
  void Compact(LogIndex upto);
  void ForgetDelivered();
  void MaybeRest();
  void BeginReleasingLog();
  void ContinueReleasingLog();
  uint64_t EntryBytes() const;
  bool HasFewEntries() const;
  void MaybeConfirmSize();
  void MaybeReclaimSpace();
  // Returns whether a checkpoint makes it too costly to rewrite the tables now.
  bool YieldToCheckpoints(bool has_many_tombstones);
  void MaybeCompactForReads();
  void RenewStats();

  ReplicaShared& shared_;
  ReplicaContext& context_;
  SnapshotSender& sender_;

  // The engine survives a crash with at least this much.
  storage::DurablePoint durable_;
  uint64_t bytes_since_flush_ = 0;
  // The last requested flush makes at least this entry durable.
  LogIndex flush_requested_at_;
  MonoTime flush_requested_time_;
  std::optional<MonoTime> awaits_flush_since_;
  // A failed flush was logged, and the engine has yet to report a successful one.
  bool flush_failed_ = false;

  // The log begins behind this entry. The engine has everything up to it durably.
  LogIndex compacted_;
  LogIndex unreadable_;
  LogIndex last_hint_;  // the compaction hint at the last tick
  bool compacting_ = false;
  std::optional<LogIndex> backed_up_;
  bool backup_has_checkpoint_ = false;

  // The replica has applied `recent_bytes_` since this time, which is too little to keep it from
  // resting.
  MonoTime recent_from_ = shared_.Now();
  uint64_t recent_bytes_ = 0;
  // The resting replica compacts its log up to this entry, and then moves the rest.
  std::optional<LogIndex> releasing_upto_;
  // NodePacing::applied_log_bytes when it last began that.
  std::optional<uint64_t> released_at_bytes_;

  // While the disk is low, a leader notes since when each follower that lags has been at its match.
  std::map<ReplicaId, std::pair<LogIndex, MonoTime>> laggards_;
  // Identifies what keeps deleted rows on the disk: the oldest view, and a backup's checkpoint.
  std::pair<std::optional<uint64_t>, bool> hold_{};
  MonoTime split_expected_until_ = MonoTime::min();
  // The other half of a split may have links to the tables.
  bool shares_tables_ = false;
  bool is_compacting_for_reads_ = false;
  MonoTime stats_renewed_;
  SpaceWatch space_{context_.options, shared_.Now()};
  SizeMeter size_{shared_.applied, shared_.engine_stats};
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_LOG_LOG_TRIMMER_H_
