// The implementation of Log: what is known of each group and where its entries lie, on top of the
// write path (LogWriter).
#ifndef FLOTILLA_STORAGE_WAL_LOG_GROUP_COMMIT_H_
#define FLOTILLA_STORAGE_WAL_LOG_GROUP_COMMIT_H_

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "storage/log.h"
#include "storage/wal/log_entry_reader.h"
#include "storage/wal/log_group.h"
#include "storage/wal/log_recovery.h"
#include "storage/wal/log_rewrites.h"
#include "storage/wal/log_segment_map.h"
#include "storage/wal/log_writer.h"

namespace flotilla::storage {

class GroupCommitLog : public Log {
 public:
  GroupCommitLog(const LogOptions& options, Disk& disk, Clock& clock, Executor& home,
                 SequenceSource& sequences, Random random, Logger& logger,
                 absl::AnyInvocable<void(absl::Status)> on_fatal, RecoveredLog recovered);

  void Enqueue(ShardId group, LogRecord record, Task durable) override;
  void Submit() override { writer_.Submit(); }
  void ReadEntries(ShardId group, LogIndex first, LogIndex last, size_t max_bytes,
                   ReadDone done) override;
  absl::StatusOr<std::vector<raft::Entry>> LoadEntries(ShardId group, LogIndex first,
                                                       LogIndex last) override;
  std::optional<RecalledGroup> Recall(ShardId group) const override;
  std::optional<RecoveredGroup> Outline(ShardId group) const override;
  std::vector<ShardId> GroupsPinningOldest() const override {
    return GroupsPinningBeyond(options_.budget_bytes);
  }
  std::vector<ShardId> GroupsPinningClosed() const override { return GroupsPinningBeyond(0); }
  uint64_t BytesBefore(ShardId group) const override;
  void Rewrite(ShardId group, Task durable) override;
  void BeginIndexRecords() override { writes_index_records_ = true; }
  void BeginRestatements() override;
  void Close(Task done) override { writer_.Close(std::move(done)); }
  LogStatus Status() const override;

 private:
  struct Read;
  // The failed rewrites of a group, since its oldest record last changed.
  struct FailedRewrites {
    Lsn oldest;
    MonoTime first;
    uint64_t count = 0;
  };

  void Record(ShardId id, const AppendRecord& record, Task durable);
  void Record(ShardId id, CompactRecord record, Task durable);
  void Record(ShardId id, SnapshotRecord record, Task durable);
  void Record(ShardId id, GenerationRecord record, Task durable);
  void Record(ShardId id, CopyHistoryRecord record, Task durable);
  void Record(ShardId id, const TombstoneRecord& record, Task durable);
  void Record(ShardId id, const SuspectRecord& record, Task durable);
  void Record(ShardId id, RestoreRecord record, Task durable);
  // After a record that replaces the group's state and keeps entries.
  void Compacted(ShardId id, Task durable);
  // After a record that replaces everything of the group.
  void Replaced(ShardId id, Task durable);

  void OnDurable();
  void OnMarker();
  void OnOpened(std::vector<ShardId>& previous);
  void WantIndexRecord();
  void TakeIndexRecord();
  SegmentNumber FirstNeeded();
  // The oldest segment that holds a live record, or else the newest.
  SegmentNumber FirstInUse(Lsn next_batch) const;
  uint64_t ReleasableBytes() const;
  void ReleaseSegments();

  absl::StatusOr<std::vector<EntryRun>> Plan(ShardId id, LogIndex first, LogIndex last,
                                             uint64_t max_bytes);
  void StartRead(ShardId id, std::vector<EntryRun> runs, ReadDone done);
  void FinishRead(Read& read);
  std::vector<ShardId> GroupsPinningBeyond(uint64_t budget_bytes) const;
  void StartReadyRewrites();
  void FinishRewrite(Rewrites::Ready rewrite, absl::StatusOr<std::vector<raft::Entry>> read);
  void OnRewriteFailed(ShardId id, const absl::Status& why);

  const LogOptions options_;
  Disk& disk_;
  Clock& clock_;
  Logger& logger_;
  // Ordered, so that the order in which groups are reported is independent of memory addresses.
  std::map<ShardId, LogGroup> groups_;
  SegmentMap segments_;
  // The newest damaged segment that recovery found. Its groups are rewritten to newer segments.
  const SegmentNumber last_damaged_;
  Rewrites rewrites_;
  std::map<ShardId, FailedRewrites> failed_rewrites_;
  bool writes_index_records_ = options_.index_record;
  bool writes_restatements_ = false;
  // This many of the next batches restate all groups.
  int batches_restating_all_ = 0;
  // A batch from here on is to hold an index record.
  Lsn next_index_record_{1};
  // Something was superseded since the oldest needed segment was last computed.
  bool superseded_ = true;

  LogWriter writer_;
  // Destroyed first, so that its job ends before the members that it uses.
  std::unique_ptr<Sequence> read_sequence_;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_WAL_LOG_GROUP_COMMIT_H_
