#include "server/redis/key_counter.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "node/api/authorizer.h"

namespace flotilla::server::redis {

namespace {

constexpr int kTimePerWork = 20;
// A counter that has been idle may work this long at once.
constexpr Duration kCountingBurst = std::chrono::milliseconds(200);
// The median of three ignores one shard that a hash tag has filled.
constexpr size_t kLeastShardsCounted = 3;
constexpr uint32_t kFirstRows = 32;
constexpr Duration kWaitWithRecentCounts = std::chrono::milliseconds(250);
constexpr Duration kWaitWithoutRecentCounts = std::chrono::seconds(2);

double WidthOf(sharding::Arc arc) { return arc.last.value - arc.first.value + 1; }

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

std::optional<KeyCounts> KeyCounter::Estimate(sharding::Arc slots) const {
  KeyCounts sum;
  auto shard = std::ranges::lower_bound(shards_, slots.first, {},
                                        [](const Shard& one) { return one.arc.last; });
  for (; shard != shards_.end() && shard->arc.first <= slots.last; ++shard) {
    const std::optional<KeyCounts> counts = EstimateOf(*shard);
    if (!counts.has_value()) return std::nullopt;
    const sharding::Arc common{std::max(slots.first, shard->arc.first),
                               std::min(slots.last, shard->arc.last)};
    sum.Add(*counts, WidthOf(common) / WidthOf(shard->arc));
  }
  return sum;
}

std::optional<KeyCounts> KeyCounter::EstimateOf(const Shard& shard) const {
  if (!shard.is_due || growth_.empty()) return shard.counts;
  KeyCounts counts = shard.counts.value_or(KeyCounts());
  counts.Add(growth_[(growth_.size() - 1) / 2], WidthOf(shard.arc));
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
    const Shard& old = *std::ranges::lower_bound(shards_, range.arc.first, {},
                                                 [](const Shard& one) { return one.arc.last; });
    shards.push_back(old.arc == range.arc ? old : Shard{range.arc, Estimate(range.arc)});
  }
  shards_ = std::move(shards);
  unanswered_ = shards_.size();
  for (Shard& shard : shards_) {
    ReadStale({.max_rows = kFirstRows, .keys_only = true, .slots = shard.arc},
              [this, &shard](const node::ReadReply& reply) { OnFirstRows(shard, reply); });
  }
}

void KeyCounter::OnFirstRows(Shard& shard, const node::ReadReply& reply) {
  ChargeTime(reply.error);
  const kv::ReadResult& page = reply.result;
  shard.applied = page.applied;
  if (reply.error.ok() && !page.resume_key.has_value() && page.arc == shard.arc) {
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
  Walk({.keys_only = true}, {{.slots = due_.back()->arc}});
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
    const KeyCounts growth{(walked_.keys - before.keys) / WidthOf(shard.arc),
                           (walked_.expiring - before.expiring) / WidthOf(shard.arc)};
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
  node_.Read({.context = {.principal = std::string(node::kNodePrincipal),
                          .deadline = clock_.Now() + std::chrono::seconds(5)},
              .level = node::ReadLevel::kStale,
              .read = {.operation = std::move(page)}},
             std::move(done));
}

// Waiting for a shard that does not answer is no work.
void KeyCounter::ChargeTime(const node::Error& error) {
  const MonoTime now = clock_.Now();
  if (error.ok()) rests_until_ += kTimePerWork * (now - charged_until_);
  charged_until_ = now;
}

}  // namespace flotilla::server::redis
