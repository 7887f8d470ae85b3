#include "storage/wal/log_group_commit.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "storage/durable_dir.h"
#include "storage/wal/log_records.h"
#include "storage/wal/log_replay.h"

namespace flotilla::storage {

namespace {

// What is rewritten is held in memory; a group with more than this has to be compacted instead.
FLOTILLA_LIMIT(uint64_t, kRewriteBytesMax, 256ull << 20, 4 << 20);
// Entries count as lost once they were unreadable for this long, at this many tries.
FLOTILLA_LIMIT(Duration, kUnreadableFor, 1min, 20s);
FLOTILLA_LIMIT(uint64_t, kUnreadableTries, 10, 3);

void LogRecovery(const RecoveredLog& log, Logger& logger) {
  logger.Info("log_recovered", {{"segments", log.segments.size()},
                                {"bytes", log.segments.bytes()},
                                {"groups", log.recovery.groups.size()},
                                {"last_lsn", log.last_lsn},
                                {"torn_bytes", log.recovery.torn_bytes}});
  if (log.unreadable_blocks > 0) {
    logger.Error("log_unreadable", {{"bytes", log.unreadable_blocks * kLogBlockBytes}});
  }
  for (const RecoveredGroup& group : log.recovery.groups) {
    for (const IndexRange& range : group.lost) {
      logger.Error("log_entries_lost",
                   {{"group", group.group}, {"first", range.first}, {"last", range.last}});
    }
    if (!group.suspect) continue;
    logger.Error("log_group_suspect", {{"group", group.group}, {"replica", group.replica}});
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<Log>> Log::Open(const LogOptions& options, Disk& disk, Clock& clock,
                                               Executor& home, SequenceSource& sequences,
                                               Random random, Logger& logger,
                                               absl::AnyInvocable<void(absl::Status)> on_fatal,
                                               Recovery* recovery) {
  FLOTILLA_CHECK_GE(options.segment_bytes, 3 * kLogBlockBytes);
  FLOTILLA_ASSIGN_OR_RETURN(RecoveredLog recovered, ReadLog(options, disk));
  FLOTILLA_RETURN_IF_ERROR(disk.CreateDir(options.dir));
  FLOTILLA_RETURN_IF_ERROR(SyncDirAndParents(disk, options.dir));
  FLOTILLA_RETURN_IF_ERROR(CloseRecoveredLog(options, disk, recovered));
  LogRecovery(recovered, logger);
  *recovery = std::move(recovered.recovery);
  return std::make_unique<GroupCommitLog>(options, disk, clock, home, sequences, random, logger,
                                          std::move(on_fatal), std::move(recovered));
}

GroupCommitLog::GroupCommitLog(const LogOptions& options, Disk& disk, Clock& clock, Executor& home,
                               SequenceSource& sequences, Random random, Logger& logger,
                               absl::AnyInvocable<void(absl::Status)> on_fatal,
                               RecoveredLog recovered)
    : options_(options),
      disk_(disk),
      clock_(clock),
      logger_(logger),
      groups_(std::move(recovered.groups)),
      segments_(std::move(recovered.segments)),
      last_damaged_(recovered.last_damaged),
      writer_(options, disk, clock, home, sequences, random, logger, recovered, segments_,
              {.first_needed = [this] { return FirstNeeded(); },
               .releasable_bytes = [this] { return ReleasableBytes(); },
               .marker = [this] { OnMarker(); },
               .opened = [this](std::vector<ShardId>& previous) { OnOpened(previous); },
               .durable = [this] { OnDurable(); },
               .fatal = std::move(on_fatal)}),
      read_sequence_(sequences.NewSequence(SequenceSource::Use::kRead, home)) {
  writer_.pool().Distrust(last_damaged_);
  if (options.restatements) GroupCommitLog::BeginRestatements();
  // A suspicion must outlive the damaged segment that caused it, and so must a tombstone that was
  // lost there. It rides along with the first batch, which can release that segment at the
  // earliest.
  for (auto& [id, group] : groups_) {
    const bool only_in_index_record = group.state_lsn().is_none();
    if (group.suspect() || only_in_index_record) WriteRewrite(id, {}, group, writer_.queue());
  }
  // A crash may have come between the record that superseded a segment and the batch that declares
  // it unneeded. An idle node writes no other batch, so one leaves with the first Submit.
  if (!segments_.empty() && FirstInUse(writer_.durable_lsn().next()) > segments_.oldest().number) {
    writer_.queue().Open().must_write = true;
  }
}

void GroupCommitLog::Enqueue(ShardId group, LogRecord record, Task durable) {
  if (writer_.stopped()) return;
  if (!groups_.empty() && writer_.queue().Open().lsn >= next_index_record_) TakeIndexRecord();
  // A new batch restates groups, so it must begin before the record changes one.
  writer_.queue().Open();
  std::visit([&](auto& r) { Record(group, std::move(r), std::move(durable)); }, record);
}

// Earlier items may never have been restated, and recovery needs one restatement of each group to
// build on. Two batches get them, so that either may be lost.
void GroupCommitLog::BeginRestatements() {
  if (std::exchange(writes_restatements_, true) || groups_.empty()) return;
  for (auto& [id, group] : groups_) group.EndPlainItems();
  batches_restating_all_ = 2;
  writer_.RequestMarker();
}

void GroupCommitLog::OnOpened(std::vector<ShardId>& previous) {
  if (!writes_restatements_) return;
  if (batches_restating_all_ > 0) {
    --batches_restating_all_;
    for (auto& [id, group] : groups_) {
      group.RequestRestatement();
      previous.push_back(id);
    }
  }
  WriteSummary(previous, groups_, writer_.queue());
}

// A marker takes a whole block anyway, so an index record of few groups is free.
void GroupCommitLog::OnMarker() {
  FLOTILLA_LIMIT(size_t, kGroupsInABlock, 256, 1);
  if (groups_.size() <= kGroupsInABlock || writer_.queue().Open().lsn >= next_index_record_)
    TakeIndexRecord();
}

// The last item written is its group's only record, so a later batch should list the group too.
void GroupCommitLog::WantIndexRecord() {
  next_index_record_ = std::min(next_index_record_, writer_.queue().back().lsn.next());
}

void GroupCommitLog::TakeIndexRecord() {
  FLOTILLA_LIMIT(uint64_t, kBatchesBetween, 256, 1);
  if (!writes_index_records_) return;
  WriteIndexRecord(groups_, writes_restatements_, writer_.queue());
  next_index_record_ = writer_.queue().back().lsn + kBatchesBetween + groups_.size() / 16;
}

void GroupCommitLog::Record(ShardId id, const AppendRecord& record, Task durable) {
  LogGroup& group = groups_[id];
  const Lsn oldest = group.OldestLsn();
  WriteAppend(id, record, group, writer_.queue());
  // Entries were overwritten, the group's oldest ones among them.
  if (group.OldestLsn() != oldest) superseded_ = true;
  rewrites_.OnAppend(id, record.entries);
  if (record.must_sync) {
    writer_.AddSynced(std::move(durable), std::max<uint64_t>(1, record.entries.size()));
  } else {
    writer_.AddUnsynced(std::move(durable));
  }
}

void GroupCommitLog::Record(ShardId id, CompactRecord record, Task durable) {
  WriteCompact(id, std::move(record), groups_[id], writer_.queue());
  Compacted(id, std::move(durable));
}

void GroupCommitLog::Record(ShardId id, SnapshotRecord record, Task durable) {
  WriteSnapshot(id, std::move(record), groups_[id], writer_.queue());
  Replaced(id, std::move(durable));
}

void GroupCommitLog::Record(ShardId id, GenerationRecord record, Task durable) {
  WriteGeneration(id, std::move(record), groups_[id], writer_.queue());
  Compacted(id, std::move(durable));
}

void GroupCommitLog::Record(ShardId id, CopyHistoryRecord record, Task durable) {
  WriteCopyHistory(id, std::move(record), groups_[id], writer_.queue());
  Compacted(id, std::move(durable));
}

void GroupCommitLog::Record(ShardId id, const TombstoneRecord& record, Task durable) {
  WriteTombstone(id, record, groups_[id], writer_.queue());
  Replaced(id, std::move(durable));
}

void GroupCommitLog::Record(ShardId id, const SuspectRecord& /*record*/, Task durable) {
  WriteSuspect(id, groups_[id], writer_.queue());
  Replaced(id, std::move(durable));
}

void GroupCommitLog::Record(ShardId id, RestoreRecord record, Task durable) {
  const auto found = groups_.find(id);
  std::vector<raft::Entry>& entries = record.entries;
  std::erase_if(entries, [&](const raft::Entry& entry) {
    return !writes_restatements_ || found == groups_.end() || !found->second.Holds(entry);
  });
  if (entries.empty()) return writer_.AddUnsynced(std::move(durable));
  std::ranges::sort(entries, {}, &raft::Entry::index);
  entries.erase(std::ranges::unique(entries, {}, &raft::Entry::index).begin(), entries.end());
  WriteRestore(id, entries, found->second, writer_.queue());
  rewrites_.OnRestore(id, entries);
  superseded_ = true;
  writer_.AddSynced(std::move(durable), entries.size());
}

void GroupCommitLog::Compacted(ShardId id, Task durable) {
  // This batch may release the segments with all earlier restatements, and a crash may prevent the
  // next one. Recovery would then be unable to tell the terms of lost entries.
  if (writes_restatements_) WriteRestatement(id, groups_.at(id), writer_.queue());
  superseded_ = true;
  writer_.AddSynced(std::move(durable), 1);
}

void GroupCommitLog::Replaced(ShardId id, Task durable) {
  WantIndexRecord();
  superseded_ = true;
  for (Task& waiting : rewrites_.Finish(id)) writer_.AddSynced(std::move(waiting), 0);
  writer_.AddSynced(std::move(durable), 1);
}

void GroupCommitLog::OnDurable() {
  ReleaseSegments();
  StartReadyRewrites();
}

SegmentNumber GroupCommitLog::FirstNeeded() {
  if (!std::exchange(superseded_, false)) return writer_.first_needed();
  return FirstInUse(writer_.queue().front().lsn);
}

SegmentNumber GroupCommitLog::FirstInUse(Lsn next_batch) const {
  Lsn oldest = next_batch;
  for (const auto& [id, group] : groups_) {
    const Lsn lsn = group.OldestLsn();
    if (!lsn.is_none()) oldest = std::min(oldest, lsn);
  }
  return segments_.FirstNeeded(oldest);
}

uint64_t GroupCommitLog::ReleasableBytes() const {
  return segments_.empty() ? 0 : segments_.BytesBefore(FirstInUse(writer_.durable_lsn().next()));
}

// Releases segments only after a durable batch has declared them unneeded. Recovery then accepts
// their absence, and whatever superseded them is durable too (clickhouse#112101).
void GroupCommitLog::ReleaseSegments() {
  SegmentNumber end = writer_.durable_first_needed();
  if (segments_.empty() || segments_.oldest().number >= end) return;
  // The declaration may be an earlier process's. What a group of this one refers to stays.
  end = std::min(end, FirstInUse(writer_.durable_lsn().next()));
  std::vector<SegmentNumber> released;
  while (segments_.size() > 1 && segments_.oldest().number < end &&
         segments_.oldest().readers == 0) {
    released.push_back(segments_.oldest().number);
    segments_.PopOldest();
  }
  writer_.pool().Recycle(std::move(released));
}

// --- Reading. ------------------------------------------------------------------------------------

struct GroupCommitLog::Read {
  ShardId group;
  std::vector<EntryRun> runs;
  ReadDone done;
  absl::StatusOr<std::vector<raft::Entry>> entries = std::vector<raft::Entry>();
};

absl::StatusOr<std::vector<EntryRun>> GroupCommitLog::Plan(ShardId id, LogIndex first,
                                                           LogIndex last, uint64_t max_bytes) {
  const auto found = groups_.find(id);
  if (found == groups_.end()) return absl::NotFoundError("the log knows no group " + ToString(id));
  return PlanReads(found->second, segments_, options_.dir, first, last, max_bytes,
                   writer_.durable_lsn());
}

void GroupCommitLog::ReadEntries(ShardId group, LogIndex first, LogIndex last, size_t max_bytes,
                                 ReadDone done) {
  absl::StatusOr<std::vector<EntryRun>> runs = Plan(group, first, last, max_bytes);
  if (!runs.ok()) {
    read_sequence_->Run(
        [] {}, [status = runs.status(), done = std::move(done)]() mutable { done(status); });
    return;
  }
  const LogGroup& log = groups_.at(group);
  StartRead(group, *std::move(runs),
            [&log, truncations = log.truncations(), done = std::move(done)](auto entries) mutable {
              if (log.truncations() != truncations) {
                entries = absl::NotFoundError("entries were overwritten while they were read");
              }
              done(std::move(entries));
            });
}

absl::StatusOr<std::vector<raft::Entry>> GroupCommitLog::LoadEntries(ShardId group, LogIndex first,
                                                                     LogIndex last) {
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<EntryRun> runs, Plan(group, first, last, UINT64_MAX));
  return ReadRuns(disk_, group, runs);
}

std::optional<RecalledGroup> GroupCommitLog::Recall(ShardId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || !found->second.alive()) return std::nullopt;
  const LogGroup& log = found->second;
  return RecalledGroup{.group = ToRecovered(group, log),
                       .last_index = log.last_index(),
                       .entry_bytes = log.entry_bytes()};
}

std::optional<RecoveredGroup> GroupCommitLog::Outline(ShardId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || !found->second.alive()) return std::nullopt;
  return ToRecoveredWithEntries(group, found->second);
}

void GroupCommitLog::StartRead(ShardId id, std::vector<EntryRun> runs, ReadDone done) {
  for (const EntryRun& run : runs) ++segments_.Get(run.segment).readers;
  auto read = std::make_shared<Read>();
  read->group = id;
  read->runs = std::move(runs);
  read->done = std::move(done);
  read_sequence_->Run(
      [read, &disk = disk_] { read->entries = ReadRuns(disk, read->group, read->runs); },
      [this, read] { FinishRead(*read); });
}

void GroupCommitLog::FinishRead(Read& read) {
  for (EntryRun& run : read.runs) {
    --segments_.Get(run.segment).readers;
    if (run.file != nullptr) segments_.KeepForReading(run.segment, std::move(run.file));
  }
  ReleaseSegments();
  read.done(std::move(read.entries));
}

// --- Rewriting. ----------------------------------------------------------------------------------

std::vector<ShardId> GroupCommitLog::GroupsPinningBeyond(uint64_t budget_bytes) const {
  // Find the newest segment that must be released, to meet the budget or because it is damaged.
  // Recovery can handle damage only while there is little of it in one place.
  uint64_t excess = segments_.bytes() - std::min(segments_.bytes(), budget_bytes);
  Lsn pinned;
  for (const Segment& segment : segments_.segments()) {
    if (&segment == &segments_.newest()) break;
    if (excess == 0 && segment.number > last_damaged_) break;
    pinned = segment.NextLsn();
    excess -= std::min(excess, segment.file_bytes);
  }
  if (pinned.is_none()) return {};
  std::vector<std::pair<Lsn, ShardId>> pinning;
  for (const auto& [id, group] : groups_) {
    const Lsn oldest = group.OldestLsn();
    if (!oldest.is_none() && oldest < pinned && !rewrites_.Contains(id)) {
      pinning.emplace_back(oldest, id);
    }
  }
  std::sort(pinning.begin(), pinning.end());
  std::vector<ShardId> groups;
  for (const auto& [oldest, id] : pinning) groups.push_back(id);
  return groups;
}

uint64_t GroupCommitLog::BytesBefore(ShardId group) const {
  return segments_.BytesBefore(segments_.FirstNeeded(groups_.at(group).OldestLsn()));
}

void GroupCommitLog::Rewrite(ShardId group, Task durable) {
  const auto found = groups_.find(group);
  if (writer_.stopped()) return;
  if (found == groups_.end()) return writer_.AddUnsynced(std::move(durable));
  const LogGroup& log = found->second;
  const Lsn last_entry = log.has_entries() ? log.newest_entry_lsn() : Lsn();
  rewrites_.Begin(group, last_entry, std::move(durable));
  StartReadyRewrites();
  Submit();
}

void GroupCommitLog::StartReadyRewrites() {
  for (const Rewrites::Ready& rewrite : rewrites_.TakeReady(writer_.durable_lsn())) {
    const LogGroup& log = groups_.at(rewrite.group);
    if (log.entry_bytes() > kRewriteBytesMax) {
      FinishRewrite(rewrite, absl::FailedPreconditionError("the group is to be compacted first"));
      continue;
    }
    auto runs = PlanRewrite(log, segments_, options_.dir, writer_.durable_lsn());
    if (!runs.ok()) {
      FinishRewrite(rewrite, runs.status());
    } else if (runs->empty()) {
      FinishRewrite(rewrite, std::vector<raft::Entry>());
    } else {
      StartRead(rewrite.group, *std::move(runs),
                [this, rewrite](auto read) { FinishRewrite(rewrite, std::move(read)); });
    }
  }
}

void GroupCommitLog::FinishRewrite(Rewrites::Ready rewrite,
                                   absl::StatusOr<std::vector<raft::Entry>> read) {
  if (writer_.stopped() || !rewrites_.IsCurrent(rewrite)) return;
  LogGroup& group = groups_.at(rewrite.group);
  const bool was_read = read.ok();
  if (was_read) {
    const std::vector<raft::Entry> entries = rewrites_.Merge(rewrite, *std::move(read), group);
    WriteRewrite(rewrite.group, entries, group, writer_.queue());
    WantIndexRecord();
    superseded_ = true;
  } else {
    OnRewriteFailed(rewrite.group, read.status());
    if (writer_.failed()) return;
  }
  for (Task& durable : rewrites_.Finish(rewrite.group)) {
    // A batch for each failed try would make the log grow by itself.
    if (was_read) {
      writer_.AddSynced(std::move(durable), 0);
    } else {
      writer_.AddUnsynced(std::move(durable));
    }
  }
  Submit();
}

// Unreadable entries usually go with the next compaction, or when their replica is replaced. In a
// group without a majority they stay, and hold every later segment until the disk is full. Recovery
// knows how to give them up, and can tell a bad sector from a disk in trouble: so the log ends.
void GroupCommitLog::OnRewriteFailed(ShardId id, const absl::Status& why) {
  FailedRewrites& failed = failed_rewrites_[id];
  if (const Lsn oldest = groups_.at(id).OldestLsn(); failed.oldest != oldest) {
    failed = {.oldest = oldest, .first = clock_.Now()};
    logger_.Error("log_rewrite_failed", {{"group", id}, {"error", StdView(why.message())}});
  }
  if (!absl::IsDataLoss(why)) return;
  const bool lost =
      ++failed.count >= kUnreadableTries && clock_.Now() >= failed.first + kUnreadableFor;
  if (lost && (segments_.bytes() / 2 > options_.budget_bytes || writer_.disk_full())) {
    writer_.Fail(Annotate(why, "unreadable entries keep the log from shrinking until a restart"));
  }
}

LogStatus GroupCommitLog::Status() const {
  const uint64_t queued = writer_.queued_bytes();
  return {.disk_full = writer_.disk_full(),
          .overloaded = queued > options_.max_queued_bytes,
          .bytes = segments_.bytes(),
          .closed_bytes = segments_.empty() ? 0 : segments_.bytes() - segments_.newest().file_bytes,
          .queued_bytes = queued,
          .durable_lsn = writer_.durable_lsn(),
          .writing_since = writer_.writing_since()};
}

}  // namespace flotilla::storage
