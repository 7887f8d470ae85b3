// The requests that a watch sends to the shards by itself.
#include <algorithm>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/limit.h"
#include "kv/command.h"
#include "kv/read.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"
#include "server/core/watch/range_watch.h"

namespace flotilla::server {

namespace {

// A part that has met an undecided change reads again after this long.
FLOTILLA_LIMIT(Duration, kBlockedReadInterval, 250ms, 20ms);
// A watch that starts waits this long for the open transactions in its range.
FLOTILLA_LIMIT(Duration, kOpenTxnWait, 250ms, 1ms);

Duration OpenTxnPollInterval(Duration waited) {
  return std::max<Duration>(waited / 4, std::chrono::milliseconds(1));
}

}  // namespace

void RangeWatch::SendRequests() {
  const MonoTime now = Now();
  awaits_feed_ = false;
  for (Part& part : parts_) {
    const bool renews = !part.is_renewing && part.renew_at <= now;
    const bool reads = part.is_behind() && !part.is_reading && !part.has_page() && is_asked() &&
                       throttled_until_ <= now;
    if ((!renews && !reads) || now < part.retry_at()) continue;
    // Requests for a shard that is down would fill the queue. Its feed wakes the watch later.
    if (!context_.feeds.Of(part.position.slots.first).is_live()) {
      awaits_feed_ = true;
      continue;
    }
    if (!context_.requests.has_room()) {
      if (std::exchange(awaits_room_, true)) return;
      return context_.requests.Await(lifetime_.Guard([this] {
        awaits_room_ = false;
        if (error_.ok()) SendRequests();
      }));
    }
    // A range that has lapsed takes a new start when it is renewed, so the order does not matter.
    if (reads) ReadShard(part);
    if (renews) Renew(part);
  }
}

// The node may answer before its call returns, so the handler runs in a task of its own.
template <typename Reply>
auto RangeWatch::AnswerTo(const Part& part, size_t weight,
                          void (RangeWatch::*handle)(size_t, Reply, MonoTime)) {
  context_.requests.OnSent(weight);
  auto in_watch = lifetime_.Guard([this, handle, first = part.position.slots.first,
                                   beginning = beginnings_, sent = Now()](Reply reply) {
    if (!error_.ok() || beginning != beginnings_) return;
    const auto first_of = [](const Part& one) { return one.position.slots.first; };
    const auto found = std::ranges::lower_bound(parts_, first, {}, first_of);
    FLOTILLA_CHECK(found != parts_.end() && first_of(*found) == first);
    (this->*handle)(static_cast<size_t>(found - parts_.begin()), std::move(reply), sent);
    ScheduleStep();
  });
  return context_.lifetime.Guard([&context = context_, weight, in_watch](Reply reply) {
    context.gateway.executor().Post(context.lifetime.Guard(
        [&context, weight, then = in_watch, answer = std::move(reply)]() mutable {
          then(std::move(answer));
          context.requests.OnAnswered(weight);
        }));
  });
}

void RangeWatch::Renew(Part& part) {
  part.is_renewing = true;
  const kv::KeepHistory keep{range_.from(), range_.to(), part.position.slots.first};
  node::RequestContext request = ContextOfWatchRequest(Now());
  // A lost renewal must be retried before the range lapses, however short the retention is.
  if (part.stage != Stage::kRegistering) {
    request.deadline = std::min(request.deadline, Now() + 2 * context_.options.renew_interval);
  }
  context_.node.Write(
      {.context = std::move(request),
       .command = MakeBytes(kv::EncodeCommand({.operation = keep, .user = auth_->user()}))},
      AnswerTo(part, RequestQueue::kWrite, &RangeWatch::OnRenewed));
}

void RangeWatch::OnRenewed(size_t index, node::WriteReply reply, MonoTime sent) {
  FLOTILLA_CHECK(parts_[index].is_renewing);
  parts_[index].is_renewing = false;
  if (reply.error.ok() && reply.result.code != kv::ResultCode::kOk) {
    reply.error = node::InvalidRequest(absl::InvalidArgumentError(
        "the range exceeds the cluster's limits; flotilla cluster settings shows them"));
  }
  if (!reply.error.ok()) {
    Part& part = parts_[index];
    if (part.stage == Stage::kRegistering) return OnFailure(part, reply.error, sent);
    // The range stays for several more intervals, and the watch works meanwhile.
    part.renew_at = Now() + context_.options.renew_interval / 32;
    return;
  }
  FLOTILLA_CHECK(reply.result.slot_range.has_value());
  Cut(index, reply.result.slot_range->last);
  Part& part = parts_[index];
  part.renew_at = sent + context_.options.renew_interval;
  context_.renewals.Add(range_, part.position.slots, sent);
  if (part.stage != Stage::kRegistering) return;
  const auto kept = kv::KeepHistoryResult::From(reply.result);
  // A listing waits for the locks of those transactions instead.
  if (kept.delays_new_watch && !is_listing()) return RegisterLater(part);
  const uint64_t recorded_after = kept.recorded_after;
  if (is_listing()) part.listed_through = recorded_after;
  Page start{.events = {.through = recorded_after},
             .next_stage = is_listing() ? Stage::kListing : Stage::kFollowing,
             .next_key = is_listing() ? range_.from() : "",
             // Only a listing waits for the transactions that are open now.
             .fresh_as_of = is_listing() ? sent : MonoTime::min()};
  Advance(part, start);
}

void RangeWatch::RegisterLater(Part& part) {
  if (part.awaited_since == MonoTime()) part.awaited_since = Now();
  const Duration waited = Now() - part.awaited_since;
  if (waited < kOpenTxnWait) {
    part.renew_at = Now() + OpenTxnPollInterval(waited);
    return;
  }
  node::Error stuck = node::LockIsStuck();
  stuck.code = absl::StatusCode::kUnavailable;  // so that the caller tries again
  Fail(stuck);
}

void RangeWatch::ReadShard(Part& part) {
  part.is_reading = true;
  kv::ReadRequest read;
  if (part.stage == Stage::kListing) {
    read.operation = kv::ScanPage{.from = part.next_key(),
                                  .to = range_.to(),
                                  .max_bytes = PageBytes(),
                                  .slots = part.position.slots};
  } else {
    read.operation = kv::ReadChanges{.from = range_.from(),
                                     .to = range_.to(),
                                     .slots = part.position.slots,
                                     .after = part.position.revision,
                                     .max_bytes = PageBytes()};
  }
  context_.node.Read({.context = ContextOfWatchRequest(Now()), .read = std::move(read)},
                     AnswerTo(part, RequestQueue::kRead, &RangeWatch::OnRead));
}

void RangeWatch::OnRead(size_t index, node::ReadReply reply, MonoTime sent) {
  FLOTILLA_CHECK(parts_[index].is_reading);
  parts_[index].is_reading = false;
  if (!reply.error.ok()) return OnFailure(parts_[index], reply.error, sent);
  kv::ReadResult& result = reply.result;
  FLOTILLA_CHECK(result.slot_range.has_value());
  Cut(index, result.slot_range->last);
  Part& part = parts_[index];
  Page page;
  if (part.stage == Stage::kListing) {
    page.events.through = part.position.revision;
    for (std::optional<kv::Row>& row : result.rows) {
      if (!row.has_value() || row->version > part.position.revision) continue;
      page.events.changes.push_back({.row = *std::move(row)});
    }
    page.next_stage = result.resume_key.has_value() ? Stage::kListing : Stage::kCatchingUp;
    page.next_key = std::move(result.resume_key).value_or("");
    return Accept(part, std::move(page));
  }
  FLOTILLA_CHECK(part.stage == Stage::kCatchingUp && !result.change_pages.empty());
  page.events = std::move(result.change_pages.front());
  if (page.events.is_compacted) {
    if (is_listing()) return Begin();
    return Fail(node::Compacted("the changes after the cursor are no longer stored"));
  }
  page.next_stage = page.events.has_more ? Stage::kCatchingUp : Stage::kFollowing;
  part.is_blocked = page.events.has_more && page.events.through == part.position.revision;
  if (part.is_blocked) page.next_read_at = Now() + kBlockedReadInterval;
  if (!page.events.has_more) NoteCaughtUp(part, result, sent, page);
  Accept(part, std::move(page));
}

void RangeWatch::NoteCaughtUp(Part& part, const kv::ReadResult& result, MonoTime sent, Page& page) {
  if (result.rows.empty()) {
    page.fresh_as_of = sent;
    return;
  }
  // A busy range always has open transactions, so the part waits only for those of one moment.
  const uint64_t oldest = result.rows.front().value_or(kv::Row()).version;
  if (part.awaited_txns == 0) {
    part.awaited_txns = result.revision;
    part.awaited_since = sent;
  }
  const Duration waited = Now() - part.awaited_since;
  if (oldest > part.awaited_txns) {
    page.fresh_as_of = part.awaited_since;
    part.awaited_txns = 0;
  } else if (!has_caught_up() && waited < kOpenTxnWait) {
    // The feed would vouch for this moment much later, and Mirror::Sync is waiting.
    page.next_stage = Stage::kCatchingUp;
    page.next_read_at = Now() + OpenTxnPollInterval(waited);
  } else if (!has_caught_up()) {
    owes_freshness_ = true;
  }
}

void RangeWatch::OnFailure(Part& part, const node::Error& error, MonoTime sent) {
  const MonoTime now = Now();
  Backlog& backlog = part.EnsureBacklog();
  backlog.retry_at = now + FailureStreak::kRetryDelay;
  std::optional<node::Error> last = backlog.failures.Add(error, sent, now);
  if (!last.has_value()) return;
  // The shard answers its feed, so it has a leader. A listing may have waited for a locked key.
  if (error.reason == node::Reason::kDeadlineExceeded &&
      context_.feeds.Of(part.position.slots.first).is_live()) {
    last->reason = error.reason;
    last->message = error.message;
  }
  Fail(*last);
}

// Pages shrink while slow callers hold much of the node's memory for answers.
size_t RangeWatch::PageBytes() const {
  FLOTILLA_LIMIT(size_t, kMaxPageBytes, 256 << 10, 1);
  return std::clamp<size_t>(account_.room() / 2 / parts_.size(), 1, kMaxPageBytes);
}

}  // namespace flotilla::server
