#include "node/replica/log/log_trimmer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

// The rest of a shard's log moves to a new segment only below this size, because the move reads it
// into memory.
FLOTILLA_LIMIT(uint64_t, kMovedBytesMax, 4 << 20, 64 << 10);
// Fewer bytes of tombstones are not worth a compaction, however little room is left.
FLOTILLA_LIMIT(uint64_t, kFewBytes, 1 << 20, 256);
// Tombstones are compacted once they take the first of these parts of a tight disk's room. At the
// second, further entries wait for that.
FLOTILLA_LIMIT(uint64_t, kPartsToCompact, 16, 8);
FLOTILLA_LIMIT(uint64_t, kPartsToWait, 8, 2);

}  // namespace

LogTrimmer::LogTrimmer(ReplicaShared& shared, const SnapshotSender& sender, LogIndex compacted)
    : shared_(shared), context_(shared.context), sender_(sender), compacted_(compacted) {
  if (!shared_.applier.has_state()) return;
  durable_ = shared_.applier.durable();
  flush_requested_at_ = durable_.index;
  FLOTILLA_CHECK_GE(shared_.applier.state().index, compacted_);
}

void LogTrimmer::Tick() {
  // A peer that held the log may have been given up since the engine last reported.
  MaybeCompact();
  ForgetDelivered();
  if (!shared_.phase.is_running() || !shared_.applier.has_state()) return;
  if (unreadable_ > compacted_ && EnsureFlushed(unreadable_)) Compact(unreadable_);
  MaybeRest();
  ContinueReleasingLog();
  MaybeConfirmSize();
  MaybeReclaimSpace();
  MaybeCompactForReads();
  // Compactions pay the debt off without another write.
  const storage::EngineStats& stats = shared_.engine_stats;
  const bool has_debt = stats.compaction_debt_bytes > 0 || stats.write_limit > 0;
  if (has_debt &&
      shared_.Now() - std::max(stats_renewed_, shared_.apply_started) > std::chrono::seconds(1))
    RenewStats();
}

void LogTrimmer::OnApplied(const Applier::Applied& applied) {
  context_.pacing.applied_log_bytes += applied.log_bytes;
  recent_bytes_ += applied.log_bytes;
  if (recent_bytes_ >= context_.options.rest_flush_bytes) {
    recent_from_ = shared_.Now();
    recent_bytes_ = 0;
  }
  space_.OnWritten(applied.batch_bytes);
  bytes_since_flush_ += applied.log_bytes;
  SetTombstoneBytes(TightRoom().has_value()
                        ? std::min(tombstone_bytes_ + applied.tombstone_bytes, applied.stats.bytes)
                        : 0);
  MaybeFlush();
}

bool LogTrimmer::OnDurable(storage::DurablePoint point) {
  if (shared_.phase.has_failed() || shared_.phase.is_installing() || point.index < durable_.index) {
    return false;
  }
  durable_ = std::move(point);
  flush_failed_ = false;
  space_.OnTablesChanged();
  MaybeCompact();
  return true;
}

void LogTrimmer::OnStateReplaced() {
  size_.OnMeasured(std::nullopt, {});
  durable_ = shared_.applier.durable();
  space_.OnTablesChanged();
}

void LogTrimmer::OnSnapshotInstalled(LogIndex index) {
  FLOTILLA_CHECK(!compacting_);
  FLOTILLA_CHECK_GT(index, compacted_);
  compacted_ = index;
  flush_requested_at_ = index;
  bytes_since_flush_ = 0;
}

void LogTrimmer::MaybeFlush() {
  if (IsFlushing()) return;
  const bool much = bytes_since_flush_ >= context_.options.flush_log_bytes;
  const bool many = shared_.applied.index >= durable_.index + context_.options.flush_log_entries;
  if (much || many) RequestFlush();
}

std::optional<uint64_t> LogTrimmer::TightRoom() const {
  return RoomOnTightDisk(context_.options, context_.node.free_disk_bytes);
}

bool LogTrimmer::HasManyTombstones(uint64_t parts) const {
  if (tombstone_bytes_ < kFewBytes) return false;
  const uint64_t limit = TightRoom().value_or(UINT64_MAX) / parts;
  const uint64_t share = limit / std::max<size_t>(context_.node.replicas, 1);
  return context_.pacing.tombstone_bytes > limit && tombstone_bytes_ > share;
}

void LogTrimmer::SetTombstoneBytes(uint64_t bytes) {
  context_.pacing.tombstone_bytes -= std::exchange(tombstone_bytes_, bytes);
  context_.pacing.tombstone_bytes += bytes;
}

// A full disk admits deletes, and one of them can write as many bytes of tombstones as a collection
// has. Tombstones that filled the room could never be compacted.
bool LogTrimmer::EnsureRoomToApply() {
  if (!HasManyTombstones(kPartsToWait) || !shared_.phase.is_running()) return true;
  context_.reclaimer.Hurry();
  return false;
}

Unflushed LogTrimmer::Flushable() const {
  if (IsFlushing() || !shared_.phase.is_running()) return {.shard = shared_.shard};
  const storage::EngineStats& stats = shared_.engine_stats;
  return {.shard = shared_.shard,
          // The first misses the engine's own flushes, and the second is as old as the last batch.
          .bytes = std::min(bytes_since_flush_, stats.memtable_bytes),
          .table_bytes = stats.bytes - std::min(stats.bytes, stats.memtable_bytes),
          .is_behind = stats.is_behind};
}

uint64_t LogTrimmer::UnflushedBytes() const {
  const bool has_some = shared_.phase.is_running() && shared_.applied.index > durable_.index;
  return has_some ? shared_.engine_stats.memtable_bytes : 0;
}

void LogTrimmer::RequestFlush() {
  bytes_since_flush_ = 0;
  flush_requested_at_ = shared_.applied.index;
  flush_requested_time_ = shared_.Now();
  shared_.applier.Flush(shared_.Alive([this](const absl::Status& error) {
    if (!absl::IsResourceExhausted(error) && !shared_.phase.is_installing()) {
      shared_.fail(Annotate(error, "cannot flush"));
      return;
    }
    // The next entries will ask again.
    if (!std::exchange(flush_failed_, true)) {
      context_.env.logger.Warning(
          "flush_failed",
          {{"shard", shared_.shard}, {"error", std::string(StdView(error.message()))}});
    }
    flush_requested_at_ = durable_.index;
  }));
}

// Flushes run one at a time: a second one would wait for the first, and applying with it. A late
// flush is requested again all the same, because the engine reports a failure only then.
bool LogTrimmer::EnsureFlushed(LogIndex upto) {
  FLOTILLA_LIMIT(Duration, kAskAgain, 1s, 100ms);
  if (durable_.index >= upto) return true;
  if (shared_.phase.is_installing()) return false;  // the engine is being replaced
  if (!IsFlushing() || shared_.Now() >= flush_requested_time_ + kAskAgain) RequestFlush();
  return false;
}

LogIndex LogTrimmer::SpareableByPeers() const {
  const LogIndex hint = shared_.core.CompactionHint();
  return std::min({hint, sender_.OldestIndex().value_or(hint), backed_up_.value_or(hint)});
}

void LogTrimmer::MaybeCompact() {
  const LogIndex upto = std::min(durable_.index, SpareableByPeers());
  if (upto >= compacted_ + context_.options.compact_log_entries) Compact(upto);
}

void LogTrimmer::Compact(LogIndex upto) {
  upto = std::min(upto, shared_.core.applied());
  if (compacting_ || shared_.phase.holds_snapshot() || upto <= compacted_) return;
  // The log is the only copy of what the engine has yet to make durable.
  FLOTILLA_CHECK_LE(upto, durable_.index);
  compacting_ = true;
  storage::CompactRecord record{.meta = shared_.core.MetaAt(upto), .engine_note = durable_.note};
  context_.log.Enqueue(shared_.shard, std::move(record), shared_.Alive([this, upto] {
    // The installation of a snapshot waits for this record.
    FLOTILLA_CHECK(!shared_.phase.is_installing());
    FLOTILLA_CHECK_GT(upto, compacted_);
    compacting_ = false;
    compacted_ = upto;
    shared_.core.Compacted(upto);
    shared_.RequestTurn();
  }));
}

// Only a lagging peer needs the cache of entries. Memory that is used again soon spares page
// faults.
void LogTrimmer::ForgetDelivered() {
  if (shared_.phase.holds_snapshot()) return;
  // The hint overlooks a peer in the tick that begins a new check of the quorum.
  const LogIndex hint = shared_.core.CompactionHint();
  shared_.core.ForgetApplied(std::min(hint, std::exchange(last_hint_, hint)));
}

// A node has many replicas, of which few are written to much at a time: what the others keep for
// speed would add up to gigabytes. A trickle of entries, as from expiring keys, allows a rest.
void LogTrimmer::MaybeRest() {
  // A load leaves many replicas at the same moment; they flush one after the other.
  FLOTILLA_LIMIT(Duration, kBetweenFlushes, 200ms, 1ms);
  if (shared_.Now() < recent_from_ + context_.options.rest_after) return;
  if (bytes_since_flush_ >= context_.options.rest_flush_bytes) {
    if (IsFlushing() || shared_.Now() < context_.pacing.next_idle_flush) return;
    context_.pacing.next_idle_flush = shared_.Now() + kBetweenFlushes;
    RequestFlush();
  }
  shared_.core.ForgetApplied();
  BeginReleasingLog();
  recent_from_ = shared_.Now();
  recent_bytes_ = 0;
}

uint64_t LogTrimmer::EntryBytes() const {
  const std::optional<storage::RecalledGroup> log = context_.log.Recall(shared_.shard);
  return log.has_value() ? log->entry_bytes : 0;
}

// So few entries of every shard fit into half a segment.
bool LogTrimmer::HasFewEntries() const {
  return EntryBytes() <= context_.options.log.segment_bytes / 8192;
}

// Deleted values also lie in the log, where one old record holds all later segments up to the log's
// budget. Entries stay if they spare a returning peer a snapshot that is larger than they are.
void LogTrimmer::BeginReleasingLog() {
  const uint64_t segment = context_.options.log.segment_bytes;
  const uint64_t applied = context_.pacing.applied_log_bytes;
  // Moved records fill segments too, so only new entries are a reason to move them again.
  if (released_at_bytes_.has_value() && applied < *released_at_bytes_ + segment / 2) return;
  if (context_.log.Status().bytes <= 2 * segment) return;
  if (HasFewEntries()) {
    releasing_upto_ = compacted_;
  } else if (shared_.engine_stats.bytes <= std::max(EntryBytes(), segment / 16)) {
    // A peer that catches up by the log also stays a witness of its own for the scrubber.
    const auto lags = [this](const raft::PeerProgress& peer) {
      return peer.match < shared_.applied.index;
    };
    if (shared_.IsLeader() && std::ranges::any_of(shared_.core.Status().peers, lags)) return;
    releasing_upto_ = shared_.applied.index;
  } else {
    return;
  }
  released_at_bytes_ = applied;
}

void LogTrimmer::ContinueReleasingLog() {
  // On a full disk the node shrinks the whole log.
  if (context_.node.disk_low) releasing_upto_.reset();
  if (!releasing_upto_.has_value()) return;
  const LogIndex upto = std::min(*releasing_upto_, SpareableByPeers());
  if (upto > compacted_) {
    if (durable_.index >= upto) return Compact(upto);
    if (!IsFlushing() && !flush_failed_) RequestFlush();
    return;
  }
  releasing_upto_.reset();
  if (EntryBytes() < kMovedBytesMax / 16) return context_.log.Rewrite(shared_.shard, [] {});
  // A backup or a snapshot holds the entries, so the next rest tries again.
  released_at_bytes_.reset();
}

void LogTrimmer::MaybeConfirmSize() {
  const uint64_t limit = context_.node.settings.split_bytes;
  if (!shared_.IsLeader() || !size_.AwaitsMeasurement(limit)) return;
  space_.RequirePass();
  // A busy shard flushes by itself, and early flushes would multiply its compactions.
  if (bytes_since_flush_ >= context_.options.rest_flush_bytes && !size_.MayBeFarAbove(limit))
    return;
  const bool flushed_lately =
      shared_.Now() < flush_requested_time_ + context_.options.reclaim_interval;
  if (shared_.applied.index > durable_.index && !IsFlushing() && !flushed_lately) RequestFlush();
}

void LogTrimmer::MaybeReclaimSpace() {
  const bool has_many = HasManyTombstones(kPartsToCompact);
  if (has_many) space_.RequirePassAt(shared_.Now());
  const bool is_urgent = has_many || context_.node.disk_low;
  std::optional<GarbageLimit> limit = space_.BeginPass(shared_.Now(), shared_.engine_stats.bytes,
                                                       is_urgent, shared_.applier.views().Oldest());
  if (!limit.has_value()) return;
  // A checkpoint links the old tables, so a rewrite would only use up the room. Tombstones cannot
  // wait, because they use it up too.
  const bool has_checkpoint = backup_has_checkpoint_ || sender_.OldestIndex().has_value();
  const bool waits = has_checkpoint && !has_many && TightRoom().has_value();
  if (waits) limit->is_held = true;
  const uint64_t tombstones = is_urgent && !waits ? tombstone_bytes_ : 0;
  context_.reclaimer.Add(
      shared_.applier.StateInUse(), *limit,
      shared_.Alive(
          [this, tombstones, version = size_.SweptVersion()](const ReclaimResult& result) {
            space_.EndPass(shared_.Now(), result);
            if (HasManyTombstones(kPartsToWait)) shared_.RequestTurn();
            // Also after a pass without success: more tombstones make the next compaction smaller.
            SetTombstoneBytes(tombstone_bytes_ - std::min(tombstone_bytes_, tombstones));
            if (!shared_.phase.is_running()) return;
            if (result.use.has_value()) size_.OnMeasured(version, *result.use, result.slots);
            // The engine may have failed, which only a write or a flush reports.
            if (result.kind == ReclaimResult::Kind::kInVain) RequestFlush();
            // Operators and the balancer see the space come back without another write.
            RenewStats();
          }));
}

void LogTrimmer::MaybeCompactForReads() {
  // A view keeps the rows that were deleted under it.
  if (is_compacting_for_reads_ || context_.node.disk_low || shared_.applier.views().size() > 0)
    return;
  if (!shared_.applier.SkipsManyRows()) return;
  is_compacting_for_reads_ = true;
  context_.reclaimer.AddForReads(
      shared_.applier.StateInUse(),
      shared_.Alive([this](const ReclaimResult&) { is_compacting_for_reads_ = false; }));
}

void LogTrimmer::RenewStats() {
  stats_renewed_ = shared_.Now();
  shared_.applier.RenewStats(
      shared_.Alive([this](storage::EngineStats stats) { shared_.engine_stats = stats; }));
}

// A peer that was sent the state and finds that the log behind it is gone is sent the next state,
// and so on for ever. But one old entry holds what all shards have written since: so the whole log
// counts, and it is kept for a peer while it is smaller than the state that would be sent again.
bool LogTrimmer::IsLogWorthKeeping() const {
  // A quiet shard can keep its few entries by copying them to a new segment, which frees the old
  // segments. The copies of all shards together take at most half of the budget.
  const uint64_t shares = std::max<uint64_t>(16, 2 * context_.node.replicas);
  const uint64_t movable =
      std::min<uint64_t>(kMovedBytesMax, context_.options.log.budget_bytes / shares);
  const bool has_reader = sender_.IsDelivering() || backed_up_.has_value();
  if (has_reader && !context_.LacksSpace() && EntryBytes() < movable) return true;
  return !context_.node.disk_low && context_.log.Status().bytes < shared_.engine_stats.bytes;
}

void LogTrimmer::ShrinkLog() {
  // The snapshot will replace the log, unless the replica has failed.
  if (shared_.phase.holds_snapshot() && !shared_.phase.has_failed()) return;
  // Such a replica has nothing to flush, so its few records move to a new segment.
  if (shared_.phase.has_failed() || !shared_.applier.has_state()) {
    return context_.log.Rewrite(shared_.shard, [] {});
  }
  const LogIndex spareable = IsLogWorthKeeping() ? SpareableByPeers() : shared_.applied.index;
  // The log is compacted as far as possible now, because under load the engine is always behind.
  const LogIndex upto = std::min(durable_.index, spareable);
  // That is usually enough, and an early flush costs compactions. Otherwise the node calls again.
  if (compacted_ >= upto || context_.LacksSpace()) EnsureFlushed(spareable);
  const std::optional<storage::RecalledGroup> log = context_.log.Recall(shared_.shard);
  if (compacted_ < upto) {
    Compact(upto);
  } else if (log.has_value() && TakeRoomToMove(log->entry_bytes)) {
    context_.log.Rewrite(shared_.shard, [] {});
  }
}

// Moved entries take new space before any is freed. If they filled the disk, the log could not
// write the records that release its old segments.
bool LogTrimmer::TakeRoomToMove(uint64_t bytes) {
  if (bytes >= kMovedBytesMax) return false;
  if (!context_.LacksSpace() || bytes < kMovedBytesMax / 64) return true;
  return !IsFlushing() && context_.TakeRoomToRewrite(bytes);
}

}  // namespace flotilla::node
