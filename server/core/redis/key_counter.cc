#include "server/core/redis/key_counter.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/limit.h"
#include "node/api/request.h"

namespace flotilla::server::redis {

namespace {

constexpr int kTimePerWork = 20;
// A counter that has been idle may work this long at once.
FLOTILLA_LIMIT(Duration, kCountingBurst, 200ms, 1ms);
// The median of three ignores one shard that a hash tag has filled.
constexpr size_t kLeastShardsCounted = 3;
FLOTILLA_LIMIT(uint32_t, kFirstRows, 32, 2);
FLOTILLA_LIMIT(Duration, kWaitWithRecentCounts, 250ms, 50ms);
FLOTILLA_LIMIT(Duration, kWaitWithoutRecentCounts, 2s, 1s);

double WidthOf(sharding::SlotRange slot_range) {
  return slot_range.last.value - slot_range.first.value + 1;
}

}  // namespace

void KeyCounts::Add(const kv::ReadResult& page) {
  for (const std::optional<kv::Row>& row : page.rows) {
    ++keys;
    if (row->expire_unix_ms == 0) continue;
    ++expiring;
    ++expiry_times;
    sum_of_expiry_times += static_cast<double>(row->expire_unix_ms);
  }
}

void KeyCounts::Add(const KeyCounts& other, double factor) {
  keys = std::max(0.0, keys + factor * other.keys);
  expiring = std::clamp(expiring + factor * other.expiring, 0.0, keys);
  expiry_times += factor * other.expiry_times;
  sum_of_expiry_times += factor * other.sum_of_expiry_times;
}

std::optional<KeyCounts> KeyCounter::Estimate(sharding::SlotRange slots) const {
  KeyCounts sum;
  auto shard = std::ranges::lower_bound(shards_, slots.first, {},
                                        [](const Shard& one) { return one.slot_range.last; });
  for (; shard != shards_.end() && shard->slot_range.first <= slots.last; ++shard) {
    const std::optional<KeyCounts> counts = EstimateOf(*shard);
    if (!counts.has_value()) return std::nullopt;
    const sharding::SlotRange common{std::max(slots.first, shard->slot_range.first),
                                     std::min(slots.last, shard->slot_range.last)};
    sum.Add(*counts, WidthOf(common) / WidthOf(shard->slot_range));
  }
  return sum;
}

std::optional<KeyCounts> KeyCounter::EstimateOf(const Shard& shard) const {
  if (!shard.is_due || growth_.empty()) return shard.counts;
  KeyCounts counts = shard.counts.value_or(KeyCounts());
  counts.Add(growth_[(growth_.size() - 1) / 2], WidthOf(shard.slot_range));
  return counts;
}

void KeyCounter::Update(const std::vector<ShardRange>& ranges, Task done) {
  if (is_updating_ ? waiters_.empty() : clock_.Now() < rests_until_) return done();
  waiters_.push_back(std::move(done));
  if (!std::exchange(is_updating_, true)) Begin(ranges);
}

void KeyCounter::Begin(const std::vector<ShardRange>& ranges) {
  const MonoTime now = charged_until_ = clock_.Now();
  rests_until_ = std::max(rests_until_, now - kTimePerWork * kCountingBurst);
  const Duration wait = now < recent_until_ ? kWaitWithRecentCounts : kWaitWithoutRecentCounts;
  timer_ = executor_.PostAt(now + wait, [this] { ReleaseWaiters(); });

  // The halves of a split shard share its count until their turn comes.
  std::vector<Shard> shards;
  for (const ShardRange& range : ranges) {
    const Shard& old = *std::ranges::lower_bound(
        shards_, range.slot_range.first, {}, [](const Shard& one) { return one.slot_range.last; });
    shards.push_back(old.slot_range == range.slot_range
                         ? old
                         : Shard{range.slot_range, Estimate(range.slot_range)});
  }
  shards_ = std::move(shards);
  unanswered_ = shards_.size();
  for (Shard& shard : shards_) {
    ReadStale({.max_rows = kFirstRows, .keys_only = true, .slots = shard.slot_range},
              [this, &shard](const node::ReadReply& reply) { OnFirstRows(shard, reply); });
  }
}

void KeyCounter::OnFirstRows(Shard& shard, const node::ReadReply& reply) {
  ChargeTime(reply.error);
  const kv::ReadResult& page = reply.result;
  shard.applied = page.applied;
  if (reply.error.ok() && !page.resume_key.has_value() && page.slot_range == shard.slot_range) {
    KeyCounts counts;
    counts.Add(page);
    Record(shard, counts);
  } else if (reply.error.ok() && shard.exact_at != page.applied) {
    shard.is_due = true;
    due_.push_back(&shard);
  }
  if (--unanswered_ > 0) return;
  std::ranges::stable_sort(due_, std::greater(), &Shard::counted);
  executor_.Post([this] { CountNext(); });
}

void KeyCounter::CountNext() {
  if (due_.empty() || (growth_.size() >= kLeastShardsCounted && clock_.Now() < rests_until_))
    return Finish();
  walked_ = {};
  Walk({.keys_only = true}, {{.slots = due_.back()->slot_range}});
}

void KeyCounter::Read(kv::ScanPage page) {
  ReadStale(std::move(page), [this](node::ReadReply reply) {
    ChargeTime(reply.error);
    OnReply(std::move(reply));
  });
}

void KeyCounter::OnPage(kv::ReadResult page) {
  walked_.Add(page);
  Continue();
}

void KeyCounter::OnDone(const node::Error& error) {
  Shard& shard = *due_.back();
  due_.pop_back();
  if (error.ok()) {
    const KeyCounts before = shard.counts.value_or(KeyCounts());
    const KeyCounts growth{(walked_.keys - before.keys) / WidthOf(shard.slot_range),
                           (walked_.expiring - before.expiring) / WidthOf(shard.slot_range)};
    growth_.insert(std::ranges::upper_bound(growth_, growth.keys, {}, &KeyCounts::keys), growth);
    Record(shard, walked_);
  }
  executor_.Post([this] { CountNext(); });
}

void KeyCounter::Record(Shard& shard, const KeyCounts& counts) const {
  shard.counts = counts;
  shard.exact_at = shard.applied;
  shard.counted = clock_.Now();
  shard.is_due = false;
}

void KeyCounter::Finish() {
  for (Shard& shard : shards_) {
    shard.counts = EstimateOf(shard);
    shard.is_due = false;
  }
  due_.clear();
  growth_.clear();
  is_updating_ = false;
  recent_until_ = clock_.Now() + std::chrono::minutes(2);
  if (!waiters_.empty()) executor_.Cancel(timer_);
  ReleaseWaiters();
}

void KeyCounter::ReleaseWaiters() {
  for (Task& done : std::exchange(waiters_, {})) done();
}

void KeyCounter::ReadStale(kv::ScanPage page, node::ReadDone done) {
  node_.Read({.context = node::NodeRequestUntil(clock_.Now() + std::chrono::seconds(5)),
              .level = node::ReadLevel::kStale,
              .read = {.keyspace = database_, .operation = std::move(page)}},
             std::move(done));
}

// Waiting for a shard that does not answer is no work.
void KeyCounter::ChargeTime(const node::Error& error) {
  const MonoTime now = clock_.Now();
  if (error.ok()) rests_until_ += kTimePerWork * (now - charged_until_);
  charged_until_ = now;
}

}  // namespace flotilla::server::redis
