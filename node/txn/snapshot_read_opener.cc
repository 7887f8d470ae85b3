#include "node/txn/snapshot_read_opener.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/limit.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"
#include "sharding/slot_cover.h"

namespace flotilla::node {

namespace {

constexpr int kRestPerHold = 9;
FLOTILLA_LIMIT(Duration, kRestAfterFailure, 50ms, 5ms);
// Writers look at each range of a hold, and each reader takes one of a replica's views.
FLOTILLA_LIMIT(size_t, kMaxReadersPerAttempt, 16, 1);

// Repeats a step whose leader has changed meanwhile, as those on a slow disk often do.
void SendAcrossLeaders(const TxnContext& context, Lifetime& lifetime, const kv::Operation& step,
                       MonoTime deadline,
                       const std::function<void(const WriteReply&, bool is_repeat)>& done,
                       bool is_repeat = false) {
  context.SendStep(
      step, deadline, lifetime.Guard([=, &context, &lifetime](const WriteReply& reply) {
        if (reply.error.reason == Reason::kLeadershipLost && context.IsLeader()) {
          return SendAcrossLeaders(context, lifetime, step, deadline, done, /*is_repeat=*/true);
        }
        done(reply, is_repeat);
      }));
}

uint64_t NewViewNumber(const PendingRead& read, Random& random) {
  const uint64_t reader = Crc32c(read.request.context.principal);
  return reader << kv::kViewReaderShift | random.Next() >> (64 - kv::kViewReaderShift) | 1;
}

}  // namespace

void SnapshotReadOpener::Add(PendingRead read) {
  readers_.push_back({std::move(read)});
  BeginAttemptIfDue();
}

void SnapshotReadOpener::BeginAttemptIfDue() {
  if (attempt_.has_value() || is_resting_ || readers_.empty()) return;
  attempt_ = Attempt{};
  Probe();
}

bool SnapshotReadOpener::CountReply(const Error& error, bool has_succeeded) {
  FLOTILLA_CHECK(attempt_.has_value() && attempt_->awaited > 0);
  if (!error.ok() || !has_succeeded) {
    attempt_->has_failed = true;
    last_failure_ = error.ok() ? Overloaded("a shard has split or been slow") : error;
  }
  return --attempt_->awaited == 0;
}

// One shard without a leader must not make the writers of all others pause.
void SnapshotReadOpener::Probe() {
  const std::vector<sharding::SlotRange> shards = context_.router.DivideByShard(attempt_->unprobed);
  attempt_->awaited = shards.size();
  const MonoTime now = context_.Now();
  const auto on_reply = [this, now](const ReadReply& reply) {
    times_.Note(now, context_.Now(), reply.error.ok());
    if (const std::optional<sharding::SlotRange>& slot_range = reply.result.slot_range;
        slot_range.has_value()) {
      RemoveSlots(attempt_->unprobed, *slot_range);
      attempt_->shards.push_back({*slot_range});
    }
    if (!CountReply(reply.error, reply.result.slot_range.has_value())) return;
    if (attempt_->has_failed || readers_.empty()) return EndAttempt();
    attempt_->unprobed.empty() ? Hold() : Probe();
  };
  for (const sharding::SlotRange& shard : shards) {
    context_.SendRead(kv::GetTxn{{.home = shard.first}}, now + times_.StepLimit(now),
                      lifetime_.Guard(on_reply));
  }
}

std::vector<kv::KeySpan> SnapshotReadOpener::AdmitReaders() {
  // Once readers time out in the queue, the oldest have too little time left to use a snapshot, so
  // the newest go first.
  if (std::exchange(has_reader_expired_, false) && readers_.size() > kMaxReadersPerAttempt) {
    const auto newest = std::prev(readers_.end(), static_cast<ptrdiff_t>(kMaxReadersPerAttempt));
    readers_.splice(readers_.begin(), readers_, newest, readers_.end());
  }
  std::vector<kv::KeySpan> ranges;
  for (Reader& reader : readers_) {
    if (attempt_->views.size() == kMaxReadersPerAttempt) break;
    reader.view = attempt_->views.emplace_back(NewViewNumber(reader.read, random_));
    for (const kv::KeySpan& range :
         std::get<kv::OpenSnapshot>(reader.read.request.read.operation).ranges) {
      if (std::ranges::find(ranges, range) == ranges.end()) ranges.push_back(range);
    }
  }
  return ranges;
}

void SnapshotReadOpener::Hold() {
  FLOTILLA_CHECK(!attempt_->has_failed && !attempt_->held_since.has_value());
  const std::vector<kv::KeySpan> ranges = AdmitReaders();
  std::ranges::sort(attempt_->shards, {},
                    [](const HeldShard& shard) { return shard.slot_range.first; });
  const MonoTime now = context_.Now();
  attempt_->held_since = now;
  attempt_->hold_limit = std::max(kUsualHoldLimit, times_.LockLimit(now));
  const MonoTime deadline = now + kStepLimitPerHoldLimit * attempt_->hold_limit;
  const size_t count = attempt_->awaited = attempt_->shards.size();
  for (size_t i = 0; i < count; ++i) {
    const auto on_reply = [this, i](const WriteReply& reply, bool /*is_repeat*/) {
      HeldShard& shard = attempt_->shards[i];
      const auto hold = kv::HoldRangesResult::From(reply.result);
      shard.hold_index = hold.hold_index;
      // After a split since the probe, some slots would have no hold.
      if (CountReply(reply.error, hold.held_slots == shard.slot_range)) Release();
    };
    SendAcrossLeaders(context_, lifetime_,
                      kv::HoldRanges{attempt_->shards[i].slot_range.first, ranges}, deadline,
                      on_reply);
  }
}

// All holds are in force at this moment, if each shard later confirms that its own has lasted.
void SnapshotReadOpener::Release() {
  if (attempt_->has_failed) attempt_->views.clear();
  std::vector<kv::ReleaseHold> releases;
  releases.reserve(attempt_->shards.size());
  // A release without a hold has no effect, but shows how long that shard needs.
  for (const auto& [slot_range, hold_index] : attempt_->shards) {
    FLOTILLA_CHECK_MSG(hold_index != 0 || attempt_->views.empty(), "a view without a hold");
    releases.push_back({slot_range.first, hold_index, attempt_->views});
  }
  attempt_->awaited = releases.size();
  const MonoTime now = context_.Now();
  const MonoTime deadline = now + std::max(times_.StepLimit(now), attempt_->hold_limit);
  const auto on_checked = [this](const ReadReply& reply) {
    if (CountReply({}, reply.error.ok())) EndAttempt();
  };
  for (const kv::ReleaseHold& release : releases) {
    const auto on_reply = [=, this, slot = release.slot](const WriteReply& reply, bool is_repeat) {
      times_.Note(now, context_.Now(), reply.error.ok());
      const bool is_settled =
          kv::ReleaseHoldResult::From(reply.result).has_lasted || attempt_->has_failed;
      if (!is_settled && is_repeat && reply.error.ok()) {
        // The first copy may have ended the hold. It has pinned the view if the hold had lasted.
        const kv::ScanPage nothing{
            .from = "-", .to = "-", .slots = sharding::SlotRange{slot, slot}};
        return context_.SendRead(kv::ScanView{attempt_->views.front(), nothing}, deadline,
                                 lifetime_.Guard(on_checked));
      }
      if (CountReply(reply.error, is_settled)) EndAttempt();
    };
    SendAcrossLeaders(context_, lifetime_, release, deadline, on_reply);
  }
}

Duration SnapshotReadOpener::RestAfter(const Attempt& attempt, Duration held) const {
  // The holds were far too short. This cannot go on for long, because their limit has a maximum.
  if (attempt.has_failed && times_.LockLimit(context_.Now()) >= 2 * attempt.hold_limit) {
    return std::max(kRestAfterFailure, std::min(held, attempt.hold_limit));
  }
  // Beside a slow disk, the full rest would outlast the readers' deadlines. A hold that gets no
  // answer has ended by itself long before the step does.
  return std::max({kRestPerHold * std::min<Duration>(held, std::chrono::milliseconds(300)),
                   std::min(held, attempt.hold_limit),
                   attempt.has_failed ? kRestAfterFailure : Duration::zero()});
}

void SnapshotReadOpener::EndAttempt() {
  Attempt attempt = *std::exchange(attempt_, std::nullopt);
  const MonoTime now = context_.Now();
  const Duration held = now - attempt.held_since.value_or(now);
  if (attempt.held_since.has_value()) context_.metrics.snapshot_read_hold.Observe(held);
  if (attempt.has_failed) context_.metrics.snapshot_read_retries.Add();
  FLOTILLA_CHECK(attempt.awaited == 0 && !is_resting_);
  is_resting_ = true;
  context_.env.executor.PostAt(now + RestAfter(attempt, held), lifetime_.Guard([this] {
    is_resting_ = false;
    BeginAttemptIfDue();
  }));

  kv::OpenSnapshotResult opened;
  for (const HeldShard& shard : attempt.shards) opened.shards.push_back(shard.slot_range);
  for (Reader& reader : readers_) {
    if (attempt.has_failed) reader.view = 0;
  }
  while (!readers_.empty() && readers_.front().view != 0) {
    Reader reader = std::move(readers_.front());
    readers_.pop_front();
    std::erase(attempt.views, reader.view);
    opened.view = reader.view;
    context_.metrics.snapshot_reads.Add();
    reader.read.Answer({.error = {}, .result = opened.ToResult()});
  }
  // Nobody will read the remaining views.
  for (const uint64_t view : attempt.views) {
    for (const HeldShard& shard : attempt.shards) {
      context_.SendStep(kv::DropView{shard.slot_range.first, view}, now + times_.StepLimit(now),
                        [](const WriteReply&) {});
    }
  }
  if (!attempt.has_failed) last_failure_ = {};
}

void SnapshotReadOpener::Tick() {
  // The next tick may be too late to tell the caller what has failed.
  const MonoTime now = context_.Now() + std::chrono::milliseconds(last_failure_.ok() ? 0 : 60);
  std::list<Reader> expired;
  for (auto next = readers_.begin(); next != readers_.end();) {
    const auto reader = next++;
    if (reader->read.request.context.deadline <= now)
      expired.splice(expired.end(), readers_, reader);
  }
  for (Reader& reader : expired) {
    has_reader_expired_ = true;
    std::string why =
        attempt_.has_value() ? "a shard is slow or unreachable" : "other snapshot reads came first";
    if (!last_failure_.ok()) why = "no snapshot could be taken: " + last_failure_.message;
    Error error = DeadlineExceeded(Outcome::kNotApplied, why);
    if (last_failure_.reason == Reason::kTxnConflict) error.reason = Reason::kTxnConflict;
    reader.read.Answer({.error = std::move(error)});
  }
}

void SnapshotReadOpener::Fail(const Error& error) {
  for (Reader& reader : std::exchange(readers_, {})) reader.read.Answer({.error = error});
}

}  // namespace flotilla::node
