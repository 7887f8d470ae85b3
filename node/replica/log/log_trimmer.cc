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

}  // namespace

LogTrimmer::LogTrimmer(ReplicaShared& shared, SnapshotSender& sender, LogIndex compacted)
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
  ReleaseBacklog();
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
  shared_.space.OnApplied(applied.batch_bytes, applied.tombstone_bytes, applied.stats.bytes);
  MaybeFlush();
}

bool LogTrimmer::OnDurable(storage::DurablePoint point) {
  if (shared_.phase.has_failed() || shared_.phase.is_installing() || point.index < durable_.index) {
    return false;
  }
  durable_ = std::move(point);
  flush_failed_ = false;
  awaits_flush_since_.reset();
  space_.OnTablesChanged();
  MaybeCompact();
  ReleaseBacklog();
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

// Entries wait for the room that this frees, so it also follows each flush and each compaction of
// the log.
void LogTrimmer::ReleaseBacklog() {
  if (!shared_.space.has_backlog()) return;
  shared_.space.OnReleased(EntryBytes(), UnflushedBytes());
  if (!shared_.space.has_backlog() || !context_.space.IsBacklogLarge()) return;
  if (!shared_.phase.is_running() || !shared_.applier.has_state()) return;
  Compact(std::min(durable_.index, SpareableOnLowDisk()));
  // A flush that has failed is retried only after a pause.
  const bool waits = flush_failed_ && shared_.Now() < flush_requested_time_ + context_.options.tick;
  if (!waits) EnsureFlushed(shared_.applied.index);
}

// A follower that misses entries needs a snapshot, for which its own disk may be too full.
LogIndex LogTrimmer::SpareableOnLowDisk() {
  FLOTILLA_LIMIT(Duration, kPatienceWithFollowers, 8s, 2s);
  LogIndex spareable = shared_.applied.index;
  const auto before = std::exchange(laggards_, {});
  if (!shared_.IsLeader()) return spareable;
  for (const raft::PeerProgress& peer : shared_.core.Status().peers) {
    if (peer.match >= shared_.applied.index || peer.match < compacted_) continue;
    const auto known = before.find(peer.member.replica);
    const bool has_moved = known == before.end() || known->second.first != peer.match;
    const MonoTime since = has_moved ? shared_.Now() : known->second.second;
    laggards_[peer.member.replica] = {peer.match, since};
    if (peer.recently_active && shared_.Now() < since + kPatienceWithFollowers)
      spareable = std::min(spareable, peer.match);
  }
  return spareable;
}

void LogTrimmer::AddNeeds(SpaceNeeds& needs) const {
  const storage::EngineStats& stats = shared_.engine_stats;
  needs.unflushed_bytes += UnflushedBytes();
  if (shared_.phase.is_running()) needs.unflushed_bytes += shared_.core.BytesToApply();
  needs.largest_table_bytes =
      std::max({needs.largest_table_bytes, stats.largest_table_bytes, UnflushedBytes()});
  if (shares_tables_ || shared_.applied.sweep_from.has_value()) {
    needs.shared_bytes += stats.bytes / 2;
  } else if (shared_.Now() < split_expected_until_) {
    needs.shared_bytes += stats.bytes;
  }
}

void LogTrimmer::ExpectSplit() {
  FLOTILLA_LIMIT(Duration, kSplitExpectedFor, 2s, 500ms);
  if (shared_.Now() >= split_expected_until_) context_.space.RequestCheck();
  split_expected_until_ = shared_.Now() + kSplitExpectedFor;
}

// A full disk admits deletes, and one of them can write as many bytes of tombstones as a collection
// has. Tombstones that filled the room could never be compacted.
bool LogTrimmer::EnsureRoomToApply() {
  if (!shared_.space.MustAwaitCompaction() || !shared_.phase.is_running()) return true;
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

// A late flush is requested again, because the engine reports a failure only then.
bool LogTrimmer::EnsureFlushed(LogIndex upto) {
  FLOTILLA_LIMIT(Duration, kAskAgain, 1s, 100ms);
  if (durable_.index >= upto) return true;
  if (shared_.phase.is_installing()) return false;  // the engine is being replaced
  const bool is_due = !IsFlushing() || shared_.Now() >= flush_requested_time_ + kAskAgain;
  if (is_due && !AwaitsEarlierFlush()) RequestFlush();
  return false;
}

// A second flush would wait for the first, and applying with it. But the first one never ends if a
// compaction has found damage, which only another request reveals.
bool LogTrimmer::AwaitsEarlierFlush() {
  FLOTILLA_LIMIT(Duration, kLongestFlush, 20s, 100ms);
  if (!shared_.applier.has_state() || !shared_.applier.IsFlushing()) return false;
  if (!awaits_flush_since_.has_value()) awaits_flush_since_ = shared_.Now();
  return shared_.Now() < *awaits_flush_since_ + kLongestFlush;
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
    ReleaseBacklog();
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
  if (context_.space.is_low()) releasing_upto_.reset();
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

// A checkpoint links the old tables, so a rewrite only uses up the room. But so do tombstones. If
// there is no room for both, a snapshot starts over later, and deletes wait for a backup.
bool LogTrimmer::YieldToCheckpoints(bool has_many_tombstones) {
  FLOTILLA_LIMIT(Duration, kSnapshotPostponement, 3s, 500ms);
  const std::optional<uint64_t> room = context_.space.TightRoom();
  if (!room.has_value()) return false;
  if (!has_many_tombstones) return backup_has_checkpoint_ || sender_.OldestIndex().has_value();
  if (!context_.space.is_low() || *room / 2 > shared_.engine_stats.bytes) return false;
  if (!backup_has_checkpoint_) sender_.Postpone(shared_.Now() + kSnapshotPostponement);
  return backup_has_checkpoint_;
}

void LogTrimmer::MaybeReclaimSpace() {
  const std::pair hold(shared_.applier.views().Oldest(), backup_has_checkpoint_);
  if (std::exchange(hold_, hold) != hold) shared_.space.OnHoldEnded();
  const bool is_sweeping = shared_.applied.sweep_from.has_value();
  shares_tables_ = shares_tables_ || is_sweeping;
  const bool has_many = shared_.space.ShouldCompactTombstones();
  if (has_many) space_.RequirePassAt(shared_.Now());
  const bool is_urgent = has_many || context_.space.is_low();
  const bool yields = YieldToCheckpoints(has_many);
  std::optional<GarbageLimit> limit =
      space_.BeginPass(shared_.Now(), shared_.engine_stats.bytes, is_urgent, hold.first);
  if (!limit.has_value()) return;
  limit->is_held = limit->is_held || yields;
  limit->takes_all = has_many && context_.space.is_low();
  const uint64_t tombstones =
      has_many || (is_urgent && !yields) ? shared_.space.tombstone_bytes() : 0;
  context_.reclaimer.Add(
      shared_.applier.StateInUse(), *limit,
      shared_.Alive([this, tombstones, hold, yields, is_sweeping,
                     version = size_.SweptVersion()](const ReclaimResult& result) {
        space_.EndPass(shared_.Now(), result);
        if (shared_.space.MustAwaitCompaction()) shared_.RequestTurn();
        // Also after a pass without success: more tombstones make the next compaction smaller.
        shared_.space.OnCompacted(tombstones, hold == hold_ && (yields || hold.first.has_value()));
        if (!shared_.phase.is_running()) return;
        if (result.use.has_value()) {
          size_.OnMeasured(version, *result.use, result.slots);
          const uint64_t allowed = result.use->bytes / 3 + context_.options.reclaim_slack_bytes;
          if (!is_sweeping && result.use->garbage_bytes <= allowed) shares_tables_ = false;
        }
        // The engine may have failed, which only a write or a flush reports.
        if (result.kind == ReclaimResult::Kind::kInVain) RequestFlush();
        // Operators and the balancer see the space come back without another write.
        RenewStats();
      }));
}

void LogTrimmer::MaybeCompactForReads() {
  // A view keeps the rows that were deleted under it.
  if (is_compacting_for_reads_ || context_.space.is_low() || shared_.applier.views().size() > 0)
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
  return !context_.space.is_low() && context_.log.Status().bytes < shared_.engine_stats.bytes;
}

void LogTrimmer::ShrinkLog() {
  // The snapshot will replace the log, unless the replica has failed.
  if (shared_.phase.holds_snapshot() && !shared_.phase.has_failed()) return;
  // Such a replica has nothing to flush, so its few records move to a new segment.
  if (shared_.phase.has_failed() || !shared_.applier.has_state()) {
    return context_.log.Rewrite(shared_.shard, [] {});
  }
  LogIndex spareable = context_.space.is_low() ? SpareableOnLowDisk() : shared_.applied.index;
  if (IsLogWorthKeeping()) spareable = SpareableByPeers();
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
  return !IsFlushing() && context_.space.TakeRoomToRewrite(bytes);
}

}  // namespace flotilla::node
