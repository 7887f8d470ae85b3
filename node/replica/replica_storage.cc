// How a replica keeps its log short: what the engine has proven durable, the log may forget.
#include <algorithm>
#include <utility>

#include "base/status_macros.h"
#include "node/replica/replica.h"
#include "node/replica/replica_alive.h"

namespace flotilla::node {

namespace {

// What is left of a shard's log moves on when it is less: it is read into memory for that.
constexpr uint64_t kMovedBytesMax = 4 << 20;

}  // namespace

void Replica::OnDurable(storage::DurablePoint point) {
  if (failure_.has_value() || installing_ || point.index < durable_.index) return;
  durable_ = std::move(point);
  flush_failed_ = false;
  MaybeCompact();
  const bool waited_for =
      applied_.StandsAtSplit() || preparing_split_.has_value() || child_.AwaitsFlush().has_value();
  if (waited_for) RequestTurn();
}

void Replica::MaybeFlush() {
  if (IsFlushing()) return;
  const bool much = bytes_since_flush_ >= context_.options.flush_log_bytes;
  const bool many = applied_.index >= durable_.index + context_.options.flush_log_entries;
  if (much || many) RequestFlush();
}

void Replica::RequestFlush() {
  bytes_since_flush_ = 0;
  flush_requested_at_ = applied_.index;
  flush_requested_time_ = Now();
  applier_.Flush(Alive([this](const absl::Status& error) {
    if (!absl::IsResourceExhausted(error) && !installing_) {
      Fail(Annotate(error, "cannot flush"));
      return;
    }
    // The next entries will ask again.
    if (!std::exchange(flush_failed_, true)) {
      context_.env.logger.Warning(
          "flush_failed", {{"shard", shard_}, {"error", std::string(StdView(error.message()))}});
    }
    flush_requested_at_ = durable_.index;
  }));
}

// One at a time: an engine that is told to begin another waits for the first to end, and with it
// all that is to be applied. But one whose flush has failed says so only when it is asked again.
bool Replica::EnsureFlushed(LogIndex upto) {
  constexpr Duration kAskAgain = std::chrono::seconds(1);
  if (durable_.index >= upto) return true;
  if (installing_) return false;  // the engine is being replaced
  if (!IsFlushing() || Now() >= flush_requested_time_ + kAskAgain) RequestFlush();
  return false;
}

LogIndex Replica::SpareableByPeers() const {
  const LogIndex hint = core_.CompactionHint();
  return std::min(hint, sender_.OldestIndex().value_or(hint));
}

void Replica::MaybeCompact() {
  const LogIndex upto = std::min(durable_.index, SpareableByPeers());
  if (upto >= compacted_ + context_.options.compact_log_entries) Compact(upto);
}

void Replica::Compact(LogIndex upto) {
  upto = std::min(upto, core_.applied());
  if (compacting_ || install_.has_value() || upto <= compacted_) return;
  compacting_ = true;
  storage::CompactRecord record{.meta = core_.MetaAt(upto), .engine_note = durable_.note};
  context_.log.Enqueue(shard_, std::move(record), Alive([this, upto] {
                         compacting_ = false;
                         // A snapshot may have gone further meanwhile.
                         if (installing_ || upto <= compacted_) return;
                         compacted_ = upto;
                         core_.Compacted(upto);
                         RequestTurn();
                       }));
}

// A node has many replicas, of which few are written to at a time: what the others keep for speed
// would add up to gigabytes.
void Replica::ReleaseMemoryIfIdle() {
  // Flushes of many, which a load has left at the same moment, go one after the other.
  constexpr Duration kBetweenFlushes = std::chrono::milliseconds(200);
  if (rests_ || applying_ || install_.has_value() || !applier_.has_state()) return;
  if (Now() < apply_started_ + context_.options.rest_after) return;
  if (bytes_since_flush_ >= context_.options.rest_flush_bytes) {
    if (IsFlushing() || Now() < context_.next_rest_flush) return;
    context_.next_rest_flush = Now() + kBetweenFlushes;
    RequestFlush();
  }
  core_.ForgetApplied();
  rests_ = true;
}

// Deletes free nothing before the engine writes its tables anew, for which it takes its time; and
// where the disk is full nothing else is written that would cause it.
void Replica::ReclaimDeleted() {
  constexpr Duration kMoreMayCome = std::chrono::seconds(1);
  constexpr Duration kBetween = std::chrono::seconds(10);
  if (!context_.disk_low) deleted_rows_ = 0;
  if (deleted_rows_ == 0 || applying_ || !applier_.has_state()) return;
  if (Now() < std::max(apply_started_ + kMoreMayCome, next_reclaim_)) return;
  deleted_rows_ = 0;
  next_reclaim_ = Now() + kBetween;
  context_.reclaimer.Add(applier_.StateInUse());
}

// A peer that was sent the state and finds that the log behind it is gone is sent the next state,
// and so on for ever. But one old entry holds what all shards have written since: so the whole log
// counts, and it is kept for a peer while it is smaller than the state that would be sent again.
bool Replica::IsLogWorthKeeping() const {
  return !context_.disk_low && context_.log.Status().bytes < engine_stats_.bytes;
}

void Replica::ShrinkLog() {
  if (install_.has_value()) return;
  // There is nothing to flush: the little that the log has of such a replica moves on.
  if (failure_.has_value() || !applier_.has_state()) return context_.log.Rewrite(shard_, [] {});
  const LogIndex spareable = IsLogWorthKeeping() ? SpareableByPeers() : applied_.index;
  EnsureFlushed(spareable);
  // Although the engine is behind, which under load it always is.
  const LogIndex upto = std::min(durable_.index, spareable);
  const std::optional<storage::RecalledGroup> log = context_.log.Recall(shard_);
  if (compacted_ < upto) {
    Compact(upto);
  } else if (log.has_value() && log->entry_bytes < kMovedBytesMax) {
    context_.log.Rewrite(shard_, [] {});
  }
}

}  // namespace flotilla::node
