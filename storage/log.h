// The node's write-ahead log: one append stream that all groups on the node share. Records that
// queue while the disk is busy are written as one batch with one sync, and then their callbacks run
// (group commit across groups). docs/formats.md has the format and the rules of recovery.
//
// The log is not thread-safe. Use it on the node's executor, and destroy it there or after the
// executor has stopped. It does its blocking work on sequences of its own.
#ifndef FLOTILLA_STORAGE_LOG_H_
#define FLOTILLA_STORAGE_LOG_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/disk.h"
#include "base/executor.h"
#include "base/ids.h"
#include "base/logger.h"
#include "base/random.h"
#include "raft/types.h"

namespace flotilla::storage {

// --- What can be made durable. Every record belongs to one group. -------------------------------

// The entries replace the group's log from entries.front().index on. Preconditions: the group has a
// replica that is not suspect; the entries are consecutive, begin after the snapshot, and leave no
// gap after the log's last entry.
struct AppendRecord {
  std::optional<raft::HardState> hard_state;
  std::vector<raft::Entry> entries;
  // False if only HardState::commit changed. Such a record is written with the next batch and does
  // not start one. Must be true if there are entries.
  bool must_sync = true;
};

// The group's engine has everything up to meta.index durably, so the log may drop it.
// Preconditions: as for AppendRecord; meta.index lies between the last compaction and the last
// entry.
struct CompactRecord {
  raft::SnapshotMeta meta;
  std::string engine_note;  // opaque to the log; given back at recovery (DurablePoint::note)
};

// Makes the directory named by `generation` the group's state, and discards all its entries. This
// record is the only commit point for installing a snapshot and for creating a replica.
// Preconditions: `replica` is neither below the lowest allowed id nor suspect.
struct SnapshotRecord {
  ReplicaId replica;
  raft::SnapshotMeta meta;
  Generation generation;
  raft::HardState hard_state;
  std::string engine_note;
  // Says where the state came from, and is opaque to the log. It must be empty below cluster
  // version 3.
  std::string copy_history{};
};

// Like CompactRecord, and makes the directory named by `generation` the group's state. With none,
// the group has no tables. Needs cluster version 5.
struct GenerationRecord {
  raft::SnapshotMeta meta;
  Generation generation;
  std::string engine_note;
  std::string copy_history;
};

// Replaces SnapshotRecord::copy_history. Preconditions: as for AppendRecord.
struct CopyHistoryRecord {
  std::string copy_history;
};

// Forbids this node to run a replica of the group with an id below `lowest_allowed`, and drops the
// group's records, which must be those of such a replica. An id below the current limit has no
// effect.
struct TombstoneRecord {
  ReplicaId lowest_allowed;
};

// Marks the replica as suspect (see RecoveredGroup) and drops its entries, because it has lost data
// that it acknowledged. Preconditions: as for AppendRecord.
struct SuspectRecord {};

// Stores entries again in their places, and keeps all others. This repairs lost entries (see
// RecoveredGroup) and unreadable ones. An entry is ignored unless the log has one of the same
// index, term and kind. All are ignored without LogOptions::restatements.
struct RestoreRecord {
  std::vector<raft::Entry> entries;
};

using LogRecord = std::variant<AppendRecord, CompactRecord, SnapshotRecord, GenerationRecord,
                               CopyHistoryRecord, TombstoneRecord, SuspectRecord, RestoreRecord>;

// --- What is found at start. --------------------------------------------------------------------

struct IndexRange {
  LogIndex first;
  LogIndex last;

  friend bool operator==(const IndexRange&, const IndexRange&) = default;
};

struct RecoveredGroup {
  ShardId group;
  ReplicaId replica;
  Generation generation;
  raft::HardState hard_state;
  raft::SnapshotMeta snapshot;  // where the log begins
  std::string engine_note;
  // All of the log after snapshot.index, without gaps. Commands have no payload (see LoadEntries),
  // configuration entries have theirs. Empty for a suspect group.
  std::vector<raft::Entry> entries;
  // Acknowledged records of this group may be missing, so the replica must never vote or
  // acknowledge again under its id. The mark stays until a tombstone, or a SnapshotRecord with
  // another replica id. The state may be older than what was acknowledged; `generation` is none if
  // its only record was lost.
  bool suspect = false;
  std::string copy_history{};
  // The entries whose commands are lost, in ascending order. They are in `entries` like any other
  // command. Each range lies within one term. Empty for a suspect group.
  std::vector<IndexRange> lost{};
};

// A group may have both a tombstone and a newer replica with a higher id.
struct RecoveredTombstone {
  ShardId group;
  ReplicaId lowest_allowed;
};

// What the log holds in memory about a group that has a replica here.
struct RecalledGroup {
  RecoveredGroup group;  // without `entries`, but with `lost`
  LogIndex last_index;   // the entries begin after group.snapshot
  uint64_t entry_bytes;  // the size of all entries
};

struct Recovery {
  std::vector<RecoveredGroup> groups;          // sorted by group
  std::vector<RecoveredTombstone> tombstones;  // sorted by group
  uint64_t torn_bytes = 0;                     // unsynced tail that was cut
};

struct LogOptions {
  std::string dir;  // the caller holds the lock that keeps other processes out
  NodeId node;
  Incarnation incarnation;
  uint64_t segment_bytes = 64ull << 20;
  // Above this size, GroupsPinningOldest names the groups that keep the oldest segments in use.
  uint64_t budget_bytes = 1ull << 30;
  // The log reports a full disk if a new segment would leave less free space than this, or less
  // than half a segment.
  uint64_t keep_free_bytes = 0;
  // If set, a new segment need leave only this much once the log has reported a full disk. Records
  // that release more than twice their size may use all free space.
  std::optional<uint64_t> keep_free_bytes_when_full{};
  uint64_t max_batch_bytes = 16ull << 20;
  // LogStatus::overloaded is set while more bytes than this wait for the disk.
  uint64_t max_queued_bytes = 128ull << 20;
  // A marker, which proves to recovery that the last batch was synced, follows it after this delay.
  Duration marker_delay = std::chrono::milliseconds(10);
  // The minimum time between the starts of two writes while several entries or records wait. It
  // makes batches grow with the load, and never delays a lone caller. With 0, the log writes as
  // soon as the disk is free.
  Duration round_spacing = Duration(0);
  // Whether the log writes index records from the start, which needs cluster version 2.
  bool index_record = true;
  // Whether each batch restates what the one before it has changed, so that damage costs commands
  // and not replicas (decision 56). It needs cluster version 5.
  bool restatements = false;
};

struct LogStatus {
  // The disk has no space for another segment. Appends wait once the current segment is full, so
  // the owner should refuse new proposals. The flag clears when space returns.
  bool disk_full = false;
  // More than LogOptions::max_queued_bytes wait for the disk. The owner should refuse new work.
  bool overloaded = false;
  uint64_t bytes = 0;  // of live segments
  // The size of all live segments but the newest. Only these can be released.
  uint64_t closed_bytes = 0;
  uint64_t queued_bytes = 0;
  Lsn durable_lsn;
  // When the batch that is being written went to the disk.
  std::optional<MonoTime> writing_since{};
};

class Log {
 public:
  // Opens or formats the log in options.dir and recovers it into `recovery`. Blocks.
  // `on_fatal` runs once, on the home executor, if a sync, write or close fails and the log can no
  // longer promise durability. The owner must then stop the node, but must not destroy the log
  // within that call.
  //
  // An error leaves the directory unchanged: kDataLoss if recovery cannot tell which groups are
  // damaged, kFailedPrecondition for the directory of another node or incarnation, kUnimplemented
  // for an unknown format, or an error of the disk.
  static absl::StatusOr<std::unique_ptr<Log>> Open(const LogOptions& options, Disk& disk,
                                                   Clock& clock, Executor& home,
                                                   SequenceSource& sequences, Random random,
                                                   Logger& logger,
                                                   absl::AnyInvocable<void(absl::Status)> on_fatal,
                                                   Recovery* recovery);
  virtual ~Log() = default;

  // Queues a record, and never refuses one (see LogStatus). `durable` runs once this record and all
  // earlier ones are synced; with must_sync == false, once the earlier ones are. Callbacks run in
  // order on the home executor, never within this call. None runs after a fatal error.
  virtual void Enqueue(ShardId group, LogRecord record, Task durable) = 0;

  // Starts writing what is queued, when the disk is free. Called once per turn of the node's loop.
  virtual void Submit() = 0;

  using ReadDone = absl::AnyInvocable<void(absl::StatusOr<std::vector<raft::Entry>>)>;
  // Reads a group's entries [first, last]. It returns at least one entry, and stops at max_bytes or
  // before the first entry that is lost or not yet durable. `done` runs on the home executor, never
  // within this call. kNotFound: `first` is not in the log, or entries were overwritten meanwhile.
  // kDataLoss: `first` is lost, or one of the entries is unreadable.
  virtual void ReadEntries(ShardId group, LogIndex first, LogIndex last, size_t max_bytes,
                           ReadDone done) = 0;
  // Like ReadEntries, but blocks and has no size limit. Call it before the first Enqueue.
  virtual absl::StatusOr<std::vector<raft::Entry>> LoadEntries(ShardId group, LogIndex first,
                                                               LogIndex last) = 0;

  // What a restart would recover once all queued records are durable; nullopt if the group has no
  // replica here.
  virtual std::optional<RecalledGroup> Recall(ShardId group) const = 0;
  // The same with the entries, which takes time in proportion to their number but no I/O.
  virtual std::optional<RecoveredGroup> Outline(ShardId group) const = 0;

  // The groups with live records in a segment that is damaged or beyond the budget, worst first.
  virtual std::vector<ShardId> GroupsPinningOldest() const = 0;
  // The same for a budget of zero: for all segments but the newest.
  virtual std::vector<ShardId> GroupsPinningClosed() const = 0;
  // The size of the segments before the group's oldest live record. The group must have one.
  virtual uint64_t BytesBefore(ShardId group) const = 0;
  // Writes the group's live records again as one atomic record, so that old segments can be freed.
  // It holds the entries in memory meanwhile, so use it for groups with few of them. `durable` also
  // runs if there was nothing to rewrite, or if the entries were too large or unreadable. In the
  // latter cases the group still pins its segments. Lost entries are carried along as lost.
  virtual void Rewrite(ShardId group, Task durable) = 0;

  // Sets LogOptions::index_record.
  virtual void BeginIndexRecords() = 0;
  // Sets LogOptions::restatements, and restates all groups.
  virtual void BeginRestatements() = 0;

  // Writes the queued records and a final marker, then runs `done`. Later records are ignored.
  // Records that a full disk has no room for stay unacknowledged.
  virtual void Close(Task done) = 0;

  virtual LogStatus Status() const = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_LOG_H_
