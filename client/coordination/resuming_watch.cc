#include "client/coordination/resuming_watch.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "base/limit.h"
#include "client/coordination/call_runner.h"

namespace flotilla::client {

namespace {

// The node's clock may run faster than ours by one part in this many: NTP slews each by half that.
constexpr int kClockRateParts = 1000;
// That allowance and a slow connection set-up make the lag too high for the rest of a stream. So a
// new stream replaces one whose responses seem older than the progress interval.
FLOTILLA_LIMIT(Duration, kShortestStream, 10s, 1s);
// The patience grows up to this factor: while the node starts other watches, and after silent
// streams, because a response may be large and the network slow.
FLOTILLA_LIMIT(int, kPatienceFactorMax, 8, 2);
// A small response says nothing about the next one, so only a stream of this age resets the factor.
FLOTILLA_LIMIT(Duration, kPatienceFactorLasts, 1min, 1s);

Status WatchTimedOut(const Status& last_error) {
  if (last_error.ok()) {
    return Status(StatusCode::kUnavailable, "no node served the watch in time",
                  reason::kUnreachable);
  }
  return Status(
      last_error.code(),
      "no node served the watch in time; the last attempt failed: " + last_error.message(),
      last_error.reason());
}

}  // namespace

ResumingWatch::ResumingWatch(const Clock& clock, Executor& executor, WatchRouter& router,
                             Options options, Sink sink)
    : clock_(clock),
      executor_(executor),
      router_(router),
      options_(std::move(options)),
      sink_(std::make_shared<const Sink>(std::move(sink))),
      give_up_at_(clock.Now() + options_.timeout) {
  Open();
}

ResumingWatch::~ResumingWatch() { executor_.Cancel(timer_); }

void ResumingWatch::Open() {
  stream_.reset();
  partial_.reset();
  stream_has_responded_ = stream_has_caught_up_ = is_refresh_due_ = false;
  choice_ = router_.choice();
  opened_at_ = clock_.Now();
  stream_ = router_.Open(options_.request, *this);
  SetTimer();
}

void ResumingWatch::Read() {
  reading_ = true;
  if (stream_ == nullptr) return Open();
  ReadStream();
}

void ResumingWatch::ReadStream() {
  read_at_ = clock_.Now();
  stream_->Read();
  SetTimer();
}

void ResumingWatch::Refresh() {
  is_refresh_due_ = true;
  const bool is_idle = reading_ && stream_ != nullptr && stream_has_caught_up_ && !partial_;
  if (is_idle && !options_.request.cursor.empty()) Open();
}

void ResumingWatch::OnResponse(WatchResponse response) {
  // A response that nobody has asked for would overrun the consumer.
  FLOTILLA_CHECK(reading_ && stream_ != nullptr);
  const MonoTime now = clock_.Now();
  if (!std::exchange(stream_has_responded_, true)) router_.Served(choice_);
  has_responded_ = true;
  if (now - opened_at_ > kPatienceFactorLasts) silences_ = 0;
  last_error_ = Status();
  give_up_at_ = MonoTime::max();
  WatchUpdate update{std::move(response.batch), std::nullopt};
  WatchBatch& batch = update.batch;
  if (options_.whole_commands && !JoinPartial(batch)) return ReadStream();

  const MonoTime written_at =
      std::min(now, opened_at_ + response.elapsed - response.elapsed / kClockRateParts);
  if (const auto lag = std::exchange(batch.lag, std::nullopt)) {
    // Both times are on the node's clock, so its rate does not matter here.
    stream_has_caught_up_ |= *lag <= response.elapsed;
    update.complete_at =
        std::max(written_at - *lag, stream_has_caught_up_ ? opened_at_ : MonoTime::min());
  }
  if (batch.synced) {
    options_.request.cursor = batch.cursor;
    const bool is_overstated =
        now - written_at > options_.request.progress_interval && now - opened_at_ > kShortestStream;
    const bool refreshes = is_refresh_due_ && stream_has_caught_up_;
    if ((is_overstated || refreshes) && !batch.partial) stream_.reset();
  } else {
    // The consumer has part of a listing, so the next stream must begin another.
    options_.request.cursor.clear();
    options_.request.initial_state = true;
  }
  reading_ = false;
  const std::shared_ptr<const Sink> sink = sink_;
  (*sink)(std::move(update));
}

bool ResumingWatch::JoinPartial(WatchBatch& batch) {
  if (partial_.has_value() && !batch.reset) {
    std::vector<WatchEvent>& events = partial_->events;
    std::ranges::move(batch.events, std::back_inserter(events));
    batch.events = std::move(events);
    batch.reset = partial_->reset;
  }
  partial_.reset();
  if (!batch.partial) return true;
  partial_ = std::move(batch);
  return false;
}

void ResumingWatch::OnEnd(const Status& why) {
  WatchRequest& request = options_.request;
  if (why.reason() == reason::kCompacted && options_.list_if_compacted && !request.cursor.empty()) {
    request.cursor.clear();
    request.initial_state = true;
    return Open();
  }
  if (MayResumeAfter(why)) return Resume(why);
  if (why.code() != StatusCode::kUnimplemented || !why.reason().empty()) return End(why);
  End(Status(StatusCode::kUnimplemented,
             choice_.endpoint +
                 " runs a release without watches, or is not a client port; once all nodes run "
                 "the new release, run flotilla cluster upgrade",
             "UNSUPPORTED"));
}

bool ResumingWatch::MayResumeAfter(const Status& error) const {
  if (IsWorthRetrying(error)) return true;
  // Errors without a reason come from gRPC or from a proxy, which may have lost its route.
  if (error.reason().empty()) {
    return error.code() == StatusCode::kInternal || error.code() == StatusCode::kUnknown ||
           (error.code() == StatusCode::kUnimplemented && has_responded_);
  }
  // A running watch looks for a node that has room. A new one reports the limit.
  return error.reason() == reason::kQuotaExceeded && has_responded_;
}

void ResumingWatch::Resume(const Status& error) {
  const MonoTime now = clock_.Now();
  stream_.reset();
  last_error_ = error;
  if (give_up_at_ == MonoTime::max() && options_.resume_timeout > Duration(0)) {
    give_up_at_ = now + options_.resume_timeout;
  }
  retry_at_ = std::max(router_.Failed(choice_), now + error.retry_after());
  SetTimer();
}

void ResumingWatch::End(const Status& why) {
  stream_.reset();
  reading_ = false;
  const std::shared_ptr<const Sink> sink = sink_;
  (*sink)(why);
}

MonoTime ResumingWatch::NextDue() const {
  if (!reading_) return MonoTime::max();
  if (stream_ == nullptr) return std::min(give_up_at_, retry_at_);
  const Duration patience = router_.patience();
  const Duration limit = DoubledDelay({patience, kPatienceFactorMax * patience}, silences_);
  if (stream_has_responded_) return read_at_ + options_.request.progress_interval + limit;
  const MonoTime heard_at = std::max(opened_at_, router_.ServedAt(choice_));
  return std::min({give_up_at_, heard_at + limit, opened_at_ + kPatienceFactorMax * patience});
}

void ResumingWatch::SetTimer() {
  const MonoTime due = NextDue();
  if (due >= timer_at_) return;
  executor_.Cancel(timer_);
  timer_at_ = due;
  timer_ = executor_.PostAt(due, [this] { OnTimer(); });
}

void ResumingWatch::OnTimer() {
  timer_ = 0;
  timer_at_ = MonoTime::max();
  const MonoTime now = clock_.Now();
  if (now < NextDue()) return SetTimer();
  if (now >= give_up_at_) {
    // Otherwise watches with short timeouts would all go to the same silent node.
    if (stream_ != nullptr) router_.Failed(choice_);
    return End(WatchTimedOut(last_error_));
  }
  if (stream_ == nullptr) return Open();
  ++silences_;
  Resume(Status(StatusCode::kUnavailable, choice_.endpoint + " does not answer",
                reason::kUnreachable));
}

}  // namespace flotilla::client
