#include "server/core/watch/change_feeds.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "kv/lock_table.h"
#include "node/api/errors.h"
#include "node/api/request.h"
#include "node/api/retry_policy.h"

namespace flotilla::server {

namespace {

// A pull without news returns after this long at most, and renews the feed's freshness.
FLOTILLA_LIMIT(Duration, kLongestPull, 500ms, 100ms);
// A feed that has not been fresh for this long reads linearizably.
FLOTILLA_LIMIT(Duration, kFreshEnough, 2s, 200ms);
// All feeds together keep about this many bytes, and each at least its last page.
FLOTILLA_LIMIT(size_t, kBytesOfAllFeeds, 16 << 20, 1);

}  // namespace

std::optional<node::Error> FailureStreak::Add(const node::Error& error, MonoTime sent,
                                              MonoTime now) {
  constexpr node::RetryPolicy kPolicy{.is_idempotent = true, .reroutes = true, .backs_off = true};
  if (!since_.has_value()) since_ = sent;
  if (!node::MayRetry(error, kPolicy)) return error;
  if (error.reason == node::Reason::kOverloaded) overloaded_at_ = now;
  if (now - std::max(*since_, overloaded_at_) < kLimit && now - *since_ < kOverloadLimit) {
    return std::nullopt;
  }
  since_ = now;
  if (error.reason == node::Reason::kOverloaded) return error;
  node::Error unavailable = node::NoLeader();
  unavailable.message = "this node cannot reach a shard of the watched keys: " + error.message;
  return unavailable;
}

node::RequestContext ContextOfWatchRequest(MonoTime now) {
  FLOTILLA_LIMIT(Duration, kTimeout, 3s, 1s);
  return node::NodeRequestUntil(now + kTimeout);
}

std::optional<kv::ChangePage> ChangeFeed::Read(const WatchedRange& range,
                                               const CursorPosition& position,
                                               size_t max_bytes) const {
  const uint64_t after = position.revision;
  if (!end_.has_value() || after < begin_) return std::nullopt;
  kv::ChangePager pager(after, max_bytes);
  const auto through = [](const auto& page) { return page->through; };
  for (auto page = std::ranges::upper_bound(pages_, after, {}, through); page != pages_.end();
       ++page) {
    const std::vector<kv::Change>& changes = (*page)->changes;
    for (auto change = std::ranges::upper_bound(changes, after, {}, &kv::Change::revision);
         change != changes.end(); ++change) {
      const bool is_lapse = change->type == kv::Change::Type::kLapse;
      if (is_lapse && range.IsEndedBy(*change)) return std::nullopt;
      const std::string& key = change->row.key;
      const bool is_wanted =
          !is_lapse && range.Contains(key) && position.slots.Contains(sharding::SlotOf(key));
      if (is_wanted && change->outcome == kv::Change::Outcome::kUndecided) return std::nullopt;
      if (!pager.Visit(*change) || (is_wanted && !pager.Take(*change))) {
        return std::move(pager).Finish(*end_);
      }
    }
  }
  return std::move(pager).Finish(*end_);
}

MonoTime ChangeFeed::FreshAsOf(const WatchedRange& range) const {
  const kv::KeyUse watched{kv::Access::kRead, range.from(), &range.to()};
  MonoTime time = fresh_as_of_;
  for (const OpenTxn& txn : open_txns_) {
    if (txn.not_before < time && kv::Overlaps(txn.keys, watched)) time = txn.not_before;
  }
  return time;
}

void ChangeFeed::NoteFreshness(kv::ReadResult& result, MonoTime time) {
  // A replica that is behind does not know the newer transactions.
  if (result.revision < fresh_revision_) return;
  std::vector<OpenTxn> open;
  for (std::optional<kv::Row>& row : result.rows) {
    if (!row.has_value()) continue;
    // A transaction that the last state lacked was acknowledged after that state's time. Any other
    // is in the last list, by its own number or under the row that stands for the rest.
    const auto next = std::ranges::upper_bound(open_txns_, row->version, {}, &OpenTxn::number);
    const bool is_new = row->version > fresh_revision_ || next == open_txns_.begin();
    open.push_back({.number = row->version,
                    .keys = {std::move(row->key), std::move(row->value)},
                    .not_before = is_new ? fresh_as_of_ : std::prev(next)->not_before});
  }
  open_txns_ = std::move(open);
  fresh_revision_ = result.revision;
  fresh_as_of_ = std::max(fresh_as_of_, time);
}

void ChangeFeed::Append(kv::ChangePage page, size_t kept_bytes) {
  FLOTILLA_CHECK_GE(page.through, *end_);
  end_ = page.through;
  if (page.changes.empty()) return;
  bytes_ += page.ByteSize();
  pages_.push_back(std::make_shared<const kv::ChangePage>(std::move(page)));
  for (; bytes_ > kept_bytes && pages_.size() > 1; pages_.pop_front()) {
    bytes_ -= pages_.front()->ByteSize();
    begin_ = pages_.front()->through;
  }
}

void ChangeFeed::RestartAt(std::optional<uint64_t> revision) {
  pages_.clear();
  bytes_ = 0;
  begin_ = revision.value_or(0);
  end_ = revision;
  fresh_as_of_ = MonoTime::min();
}

const ChangeFeed& ChangeFeeds::Of(sharding::Slot slot) {
  const auto next = feeds_.upper_bound(slot);
  const ChangeFeed* const previous = next == feeds_.begin() ? nullptr : &std::prev(next)->second;
  if (previous != nullptr && previous->slots_.Contains(slot)) return *previous;
  shards_.Refresh(clock_.Now());
  sharding::SlotRange slots = shards_.Find(slot).slot_range;
  if (previous != nullptr && slots.first <= previous->slots_.last) {
    slots.first.value = previous->slots_.last.value + 1;
  }
  if (next != feeds_.end() && next->first <= slots.last) slots.last.value = next->first.value - 1;
  ChangeFeed& feed = feeds_[slots.first];
  feed.slots_ = slots;
  PullAt(clock_.Now(), slots.first);
  return feed;
}

size_t ChangeFeeds::KnownShardCount() {
  shards_.Refresh(clock_.Now());
  return shards_.all().size();
}

void ChangeFeeds::PullAt(MonoTime when, sharding::Slot first) {
  executor_.PostAt(when, lifetime_.Guard([this, first] { Pull(first); }));
}

void ChangeFeeds::Pull(sharding::Slot first) {
  const ChangeFeed& feed = feeds_.at(first);
  if (!readers_.HasReadersOf(feed.slots_)) {
    feeds_.erase(first);
    return;
  }
  const MonoTime now = clock_.Now();
  const bool is_fresh = feed.fresh_as_of_ > now - kFreshEnough;
  // The wait counts twice in a lag: in the age of the last answer, and until the next one.
  const Duration wait = std::min(kLongestPull, readers_.shortest_progress_interval() / 2);
  const auto wait_ms = static_cast<uint32_t>(wait / std::chrono::milliseconds(1));
  const kv::ReadChanges changes{.slots = feed.slots_,
                                .after = feed.end_.value_or(kv::ReadChanges::kFromNow),
                                .is_shared = true,
                                .wait_ms = is_fresh ? wait_ms : 0};
  node_.Read({.context = ContextOfWatchRequest(now),
              .level = is_fresh ? node::ReadLevel::kStale : node::ReadLevel::kLinearizable,
              .read = {.operation = changes}},
             lifetime_.Guard([this, first, now, is_fresh](node::ReadReply reply) {
               ChangeFeed& pulled = feeds_.at(first);
               if (!reply.error.ok()) return OnFailure(pulled, reply.error, now);
               if (!is_fresh && reply.result.revision < pulled.end_) return OnLostChanges(first);
               OnPage(pulled, std::move(reply), now);
             }));
}

void ChangeFeeds::OnPage(ChangeFeed& feed, node::ReadReply reply, MonoTime sent) {
  FLOTILLA_CHECK(reply.result.slot_range.has_value() && !reply.result.change_pages.empty());
  const sharding::Slot last_owned = reply.result.slot_range->last;
  if (last_owned < feed.slots_.last) {
    // The page says nothing about the other slots, which go on from the old position.
    ChangeFeed rest = feed;
    rest.slots_.first.value = last_owned.value + 1;
    feed.slots_.last = last_owned;
    const sharding::Slot first = rest.slots_.first;
    feeds_.emplace(first, std::move(rest));
    PullAt(clock_.Now(), first);
  }
  kv::ChangePage& page = reply.result.change_pages.front();
  // The feed never keeps a part of a command. The watches read such a command by themselves.
  const bool has_gap = !feed.end_.has_value() || page.is_compacted || page.is_partial;
  if (has_gap || !feed.is_live()) WakeAllReaders(feed);
  feed.failures_.Reset();
  const bool is_complete = !page.has_more && !page.is_compacted;
  if (has_gap) {
    feed.RestartAt(page.is_compacted ? std::nullopt : std::optional(page.through));
  } else {
    for (const kv::Change& change : page.changes) readers_.WakeReadersOf(change);
    feed.Append(std::move(page), kBytesOfAllFeeds / feeds_.size());
  }
  if (is_complete) feed.NoteFreshness(reply.result, sent - reply.lag);
  // The watches that were woken respond first.
  executor_.Post(lifetime_.Guard([this, first = feed.slots_.first] { Pull(first); }));
}

// A linearizable read is never behind the feed, unless the feed has followed a history that its
// shard has given up (decision 55).
void ChangeFeeds::OnLostChanges(sharding::Slot first) {
  const sharding::SlotRange slots = feeds_.extract(first).mapped().slots_;
  const node::Error error = node::Compacted("the shard has lost changes that were delivered");
  for (FeedReader* const reader : readers_.ReadersOf(slots)) reader->Fail(error);
}

void ChangeFeeds::OnFailure(ChangeFeed& feed, const node::Error& error, MonoTime sent) {
  const MonoTime now = clock_.Now();
  if (const std::optional<node::Error> last = feed.failures_.Add(error, sent, now)) {
    for (FeedReader* const reader : readers_.ReadersOf(feed.slots_)) reader->Fail(*last);
  }
  PullAt(now + FailureStreak::kRetryDelay, feed.slots_.first);
}

void ChangeFeeds::WakeAllReaders(const ChangeFeed& feed) const {
  for (FeedReader* const reader : readers_.ReadersOf(feed.slots_)) reader->Wake();
}

}  // namespace flotilla::server
