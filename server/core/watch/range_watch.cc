#include "server/core/watch/range_watch.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "flotilla/v1/watch.pb.h"
#include "node/api/errors.h"
#include "server/core/codec/message_parts.h"

namespace flotilla::server {

namespace {

// A response takes the pages of further shards only while it stays below this size.
FLOTILLA_LIMIT(size_t, kResponseBytes, 1 << 20, 1);
FLOTILLA_LIMIT(Duration, kFreshnessPoll, 250ms, 50ms);

static_assert(static_cast<int>(kv::Change::Type::kPut) == v1::WatchEvent::TYPE_PUT &&
              static_cast<int>(kv::Change::Type::kDelete) == v1::WatchEvent::TYPE_DELETE &&
              static_cast<int>(kv::Change::Type::kExpire) == v1::WatchEvent::TYPE_EXPIRE);

UserQuota* LimitedQuotaOf(Gateway& gateway, const AuthContext& auth) {
  return gateway.guard() == nullptr ? nullptr : gateway.guard()->LimitedQuotaOf(auth.user());
}

// The listing has waited for the transactions that were open at its start, and has their rows.
// Below cluster version 4, such a row can follow the EXPIRE of the row that it has replaced. The
// two go or stay together, or the consumer would lose the key.
void DropListedChanges(std::vector<kv::Change>& changes, uint64_t listed_through,
                       bool continues_command) {
  const auto is_listed = [listed_through](const kv::Change& change) {
    return change.later_revision != 0 && change.row.version <= listed_through;
  };
  if (std::ranges::none_of(changes, is_listed)) return;
  std::vector<kv::Change> kept;
  for (kv::Change& change : changes) {
    if (std::exchange(continues_command, false) || !is_listed(change)) {
      kept.push_back(std::move(change));
    } else if (!kept.empty() && kept.back().row.key == change.row.key) {
      kept.pop_back();
    }
  }
  changes = std::move(kept);
}

// Ends the page with the command that includes the revision. Returns whether that shortened it.
bool EndWithCommandOf(uint64_t revision, kv::ChangePage& page) {
  const auto next = std::ranges::find_if(
      page.changes, [revision](const kv::Change& change) { return change.command >= revision; });
  if (next == page.changes.end()) return false;
  page.through = next->revision() - 1;
  page.is_partial = false;
  page.changes.erase(next, page.changes.end());
  return true;
}

// Returns whether the page, which follows the revision `after`, had to be shortened.
bool ShortenToFit(size_t max_bytes, uint64_t after, kv::ChangePage& page) {
  if (page.changes.size() < 2 || page.ByteSize() <= max_bytes) return false;
  kv::ChangePager pager(after, max_bytes, /*hard_limit=*/max_bytes);
  for (kv::Change& change : page.changes) {
    if (!pager.Visit(change) || !pager.Take(std::move(change))) break;
  }
  page = std::move(pager).Finish(page.through);
  return true;
}

}  // namespace

RangeWatch::Backlog& RangeWatch::Part::EnsureBacklog() {
  if (backlog == nullptr) backlog = std::make_unique<Backlog>();
  return *backlog;
}

RangeWatch::RangeWatch(WatchContext& context, Start start)
    : context_(context),
      range_(std::move(start.range)),
      auth_(std::move(start.auth)),
      progress_interval_(start.progress_interval),
      growth_(start.growth),
      progress_(start.lists ? Progress::kListing : Progress::kBeforeCursor),
      may_respond_(std::move(start.may_respond)),
      account_(context.gateway.budget()) {
  context_.index.Add(*this);
  context_.watches.Add(1);
  parts_.reserve(start.positions.size());
  for (const CursorPosition& position : start.positions) {
    parts_.push_back({.position = position,
                      .stage = Stage::kCatchingUp,
                      .renew_at = context_.renewals.DueAt(range_, position.slots)});
  }
  if (parts_.empty()) Begin();
  if (!start.refusal.ok()) Fail(start.refusal);
}

RangeWatch::~RangeWatch() {
  context_.gateway.executor().Cancel(timer_);
  if (!error_.ok()) return;
  context_.index.Remove(*this);
  context_.open.Remove(number_);
  context_.watches.Add(-1);
}

void RangeWatch::Begin() {
  ++beginnings_;
  parts_.clear();
  parts_.push_back({.position = {range_.slots()}});
  account_.Release(account_.held() - sending_bytes_);
  if (is_listing()) progress_ = Progress::kBeforeListing;
}

void RangeWatch::CheckInvariants() const {
  FLOTILLA_CHECK_EQ(demand_ == Demand::kNone, done_ == nullptr);
  int next_slot = range_.slots().first.value;
  size_t bytes = sending_bytes_;
  for (const Part& part : parts_) {
    // A gap between the parts would lose events, and an overlap would repeat them.
    FLOTILLA_CHECK_EQ(part.position.slots.first.value, next_slot);
    next_slot = part.position.slots.last.value + 1;
    // A part has one source of events at a time.
    FLOTILLA_CHECK(!part.is_reading || (part.is_behind() && !part.has_page()));
    FLOTILLA_CHECK(part.stage != Stage::kIdle || (!is_awake_ && !part.has_page()));
    // A cursor promises that the caller has everything before its positions.
    FLOTILLA_CHECK(part.stage != Stage::kListing || is_listing());
    FLOTILLA_CHECK(part.stage != Stage::kRegistering || progress_ <= Progress::kBeforeCursor);
    if (part.has_page()) bytes += part.backlog->page->bytes;
  }
  FLOTILLA_CHECK_EQ(next_slot, range_.slots().last.value + 1);
  FLOTILLA_CHECK_EQ(bytes, account_.held());
}

void RangeWatch::Next(Done done) {
  FLOTILLA_CHECK(demand_ == Demand::kNone);
  demand_ = Demand::kAsked;
  done_ = std::move(done);
  account_.Release(std::exchange(sending_bytes_, 0));
  PauseUnlessAllowed();
  if (is_asked()) ScheduleStep();
}

void RangeWatch::Resume() {
  if (demand_ != Demand::kPaused) return;
  demand_ = Demand::kAsked;
  ScheduleStep();
}

void RangeWatch::PauseUnlessAllowed() {
  if (is_asked() && error_.ok() && may_respond_ != nullptr && !may_respond_()) {
    demand_ = Demand::kPaused;
  }
}

void RangeWatch::Wake() {
  if (!std::exchange(is_awake_, true)) {
    AlignWithFeeds();
    for (Part& part : parts_) {
      if (part.stage == Stage::kIdle) part.stage = Stage::kFollowing;
    }
  }
  // A caller that is not reading still needs the renewals that waited for a feed.
  if (is_asked() || awaits_feed_) ScheduleStep();
}

void RangeWatch::Fail(const node::Error& error) {
  if (!error_.ok()) return;
  error_ = error;
  if (error.reason == node::Reason::kCompacted) context_.compactions.Add();
  context_.index.Remove(*this);
  context_.open.Remove(number_);
  context_.watches.Add(-1);
  ScheduleStep();
}

void RangeWatch::ScheduleStep() {
  if (std::exchange(is_step_scheduled_, true)) return;
  context_.steps.Post(lifetime_.Guard([this] {
    is_step_scheduled_ = false;
    Step();
  }));
}

void RangeWatch::Step() {
  v1::WatchResponse response;
  bool responds = false;
  step_began_ = Now();
  if (error_.ok() && Admit()) {
    AlignWithFeeds();
    PauseUnlessAllowed();
    if (is_asked()) {
      if (Now() >= throttled_until_) {
        ReadFeeds();
        TakeEvents(response);
      }
      responds = Complete(response);
    }
    if (error_.ok()) SendRequests();
    ArmTimer();
    CheckInvariants();
  }
  if (demand_ == Demand::kNone || (!responds && error_.ok())) return;
  if (may_respond_ != nullptr) account_.Release(std::exchange(sending_bytes_, 0));
  demand_ = Demand::kNone;
  // The callback may destroy the watch.
  const node::Error error = responds ? node::Error() : error_;
  std::exchange(done_, nullptr)(error, response);
}

bool RangeWatch::Admit() {
  if (!auth_->Check()) {
    auth_->Identify(lifetime_.Guard([this] { ScheduleStep(); }));
    return false;
  }
  if (!auth_->refusal().ok()) Fail(auth_->refusal());
  if (Guard* const guard = context_.gateway.guard(); guard != nullptr && error_.ok()) {
    const absl::Status allowed =
        guard->Authorize(auth_->user(), node::Action::kRead, {range_.from(), range_.to()});
    if (!allowed.ok()) Fail(node::NotAuthorized(allowed));
  }
  const bool is_new = !std::exchange(is_admitted_, true);
  if (UserQuota* const quota = LimitedQuotaOf(context_.gateway, *auth_); quota != nullptr) {
    // A user over its rate cannot open a watch, and its open watches slow down.
    const std::optional<node::Error> over = quota->Take(is_new ? 1 : 0, 0, Now());
    if (over.has_value() && is_new) Fail(*over);
    if (over.has_value()) throttled_until_ = Now() + over->retry_after;
  }
  return error_.ok();
}

void RangeWatch::AlignWithFeeds() {
  for (size_t i = 0; i < parts_.size(); ++i) {
    const ChangeFeed& feed = context_.feeds.Of(parts_[i].position.slots.first);
    Cut(i, feed.slots().last);
    Part& part = parts_[i];
    if (part.stage != Stage::kIdle) continue;
    FLOTILLA_CHECK(feed.end().has_value());
    part.position.revision = std::max(part.position.revision, *feed.end());
    part.fresh_as_of = std::max(part.fresh_as_of, feed.FreshAsOf(range_));
  }
}

void RangeWatch::Cut(size_t part, sharding::Slot last) {
  Part& lower = parts_[part];
  if (lower.position.slots.last <= last) return;
  Part upper{.position = lower.position,
             .stage = lower.stage,
             .fresh_as_of = lower.fresh_as_of,
             .renew_at = lower.renew_at,
             .listed_through = lower.listed_through};
  if (lower.stage == Stage::kListing) upper.EnsureBacklog().next_key = lower.next_key();
  upper.position.slots.first.value = last.value + 1;
  lower.position.slots.last = last;
  parts_.insert(parts_.begin() + static_cast<ptrdiff_t>(part) + 1, std::move(upper));
}

void RangeWatch::ReadFeeds() {
  for (Part& part : parts_) {
    if (part.stage != Stage::kFollowing || part.has_page()) continue;
    if (Now() < part.retry_at()) continue;
    std::optional<kv::ChangePage> events =
        context_.feeds.Of(part.position.slots.first).Read(range_, part.position, PageBytes());
    if (!events.has_value()) {
      part.stage = Stage::kCatchingUp;
      continue;
    }
    if (events->has_more) ScheduleStep();
    const Stage next = events->is_partial ? Stage::kCatchingUp : Stage::kFollowing;
    Accept(part, {.events = *std::move(events), .next_stage = next});
  }
}

void RangeWatch::Accept(Part& part, Page page) {
  FLOTILLA_CHECK(!part.has_page());
  // The shard does not know this node's limit on messages. The pages of a listing always fit.
  if (part.stage != Stage::kListing &&
      ShortenToFit(context_.gateway.max_answer_bytes(), part.position.revision, page.events)) {
    page.next_stage = Stage::kCatchingUp;
    page.fresh_as_of = MonoTime::min();
  }
  DropListedChanges(page.events.changes, part.listed_through, part.is_inside_command());
  if (page.events.changes.empty()) return Advance(part, page);
  page.bytes = page.events.ByteSize();
  if (growth_ != nullptr) {
    for (const kv::Change& change : page.events.changes) {
      page.bytes += growth_(change.row.key) + growth_(change.row.value);
    }
  }
  if (!HasRoomFor(part, page.bytes)) {
    return OnFailure(part, node::Overloaded("too many bytes of answers wait to be read"), Now());
  }
  account_.Take(page.bytes);
  part.EnsureBacklog().page = std::move(page);
}

bool RangeWatch::HasRoomFor(const Part& part, size_t bytes) const {
  // Refusing a page this small would save nothing.
  constexpr size_t kSmallPage = 256;
  if (bytes <= std::max(kSmallPage, account_.room())) return true;
  // A command can be larger than any account's share, and must not stop its watch for good.
  const AnswerBudget& budget = context_.gateway.budget();
  const bool is_next = account_.held() == 0 || part.is_inside_command();
  return is_next && budget.used() <= account_.held() + budget.free() / 4;
}

void RangeWatch::Advance(Part& part, Page& page) {
  FLOTILLA_CHECK_GE(page.events.through, part.position.revision);
  part.position.revision = page.events.through;
  part.position.is_inside_command = page.events.is_partial;
  part.stage = page.next_stage;
  part.fresh_as_of = std::max(part.fresh_as_of, page.fresh_as_of);
  part.backlog.reset();
  if (!page.next_key.empty()) part.EnsureBacklog().next_key = std::move(page.next_key);
  if (page.next_read_at != MonoTime()) part.EnsureBacklog().retry_at = page.next_read_at;
}

void RangeWatch::TakeEvents(v1::WatchResponse& response) {
  // Each event needs a cursor, and a cursor needs the positions of all parts.
  const auto is_registering = [](const Part& part) { return part.stage == Stage::kRegistering; };
  if (!is_listing() && std::ranges::any_of(parts_, is_registering)) return;
  const bool continues_command = std::ranges::any_of(parts_, &Part::is_inside_command);
  const size_t first = next_part_;
  for (size_t n = 0; n < parts_.size() && !response.partial(); ++n) {
    const size_t i = (first + n) % parts_.size();
    Part& part = parts_[i];
    if (!part.has_page() || (continues_command && !part.is_inside_command())) continue;
    if (sending_bytes_ > 0 && sending_bytes_ + part.backlog->page->bytes > kResponseBytes) break;
    Page page = *std::move(part.backlog->page);
    // A split can divide a command's events. Both shards must send them before any later event.
    if (continues_command && std::ranges::count_if(parts_, &Part::is_inside_command) > 1 &&
        EndWithCommandOf(part.position.revision, page.events)) {
      page.next_stage = Stage::kCatchingUp;
      page.fresh_as_of = MonoTime::min();
    }
    for (kv::Change& change : page.events.changes) {
      // The part may have been cut since the page was requested.
      if (!part.position.slots.Contains(sharding::SlotOf(change.row.key))) continue;
      v1::WatchEvent* const event = response.add_events();
      event->set_type(static_cast<v1::WatchEvent::Type>(change.type));
      EncodeRow(std::move(change.row), event->mutable_row());
    }
    sending_bytes_ += page.bytes;
    response.set_partial(page.events.is_partial);
    Advance(part, page);
    next_part_ = i + 1;
  }
  if (response.events().empty() && sending_bytes_ > 0) {
    account_.Release(std::exchange(sending_bytes_, 0));
    ScheduleStep();
  }
}

bool RangeWatch::Complete(v1::WatchResponse& response) {
  const MonoTime now = Now();
  bool has_positions = true;
  bool is_following = true;
  MonoTime fresh_as_of = now;
  for (Part& part : parts_) {
    const ChangeFeed& feed = context_.feeds.Of(part.position.slots.first);
    if (part.follows_feed() && !part.has_page() && feed.end().has_value() &&
        part.position.revision >= *feed.end()) {
      part.stage = Stage::kIdle;
      is_awake_ = false;
      part.fresh_as_of = std::max(part.fresh_as_of, feed.FreshAsOf(range_));
    }
    has_positions &= part.stage != Stage::kRegistering;
    is_following &= part.follows_feed();
    fresh_as_of = std::min(fresh_as_of, part.fresh_as_of);
  }
  if (!is_listing() && !has_positions) return false;
  // A caller waits only briefly for its first response, so a blocked watch sends one too.
  const bool starts_blocked =
      progress_ == Progress::kBeforeCursor && std::ranges::any_of(parts_, &Part::is_blocked);
  const bool is_fresh_at_last = fresh_as_of >= opened_ && std::exchange(owes_freshness_, false);
  const bool has_news = !response.events().empty() || (is_following && !has_caught_up()) ||
                        starts_blocked || is_fresh_at_last;
  if (!has_news && now < ProgressDue()) return false;

  response.set_reset(progress_ == Progress::kBeforeListing);
  if (is_following) progress_ = Progress::kCaughtUp;
  if (progress_ == Progress::kBeforeListing) progress_ = Progress::kListing;
  if (progress_ == Progress::kBeforeCursor) progress_ = Progress::kBehind;
  response.set_partial(std::ranges::any_of(parts_, &Part::is_inside_command));
  if (!is_listing()) {
    WatchCursor cursor{.cluster = context_.gateway.cluster()};
    cursor.positions.reserve(parts_.size());
    for (const Part& part : parts_) cursor.positions.push_back(part.position);
    response.set_cursor(range_.EncodeCursor(cursor));
    response.set_synced(true);
  }
  SetTimes(response, fresh_as_of, now);
  last_response_ = now;
  context_.events.Add(response.events_size());
  UserQuota* const quota = LimitedQuotaOf(context_.gateway, *auth_);
  if (quota != nullptr && sending_bytes_ > 0) quota->Add(1, sending_bytes_, now);
  return true;
}

void RangeWatch::SetTimes(v1::WatchResponse& response, MonoTime fresh_as_of, MonoTime now) const {
  response.set_elapsed_ms((now - opened_) / std::chrono::milliseconds(1));
  if (is_listing() || fresh_as_of == MonoTime::min()) return;
  response.set_lag_ms(std::chrono::ceil<std::chrono::milliseconds>(now - fresh_as_of).count());
  // Rounding must not hide that the caller has all changes from before its request.
  if (fresh_as_of >= opened_) {
    response.set_elapsed_ms(std::max(response.elapsed_ms(), response.lag_ms()));
  }
}

// The times are rounded down, so that the responses of many idle watches leave together.
MonoTime RangeWatch::ProgressDue() const {
  const Duration step = progress_interval_ / 16;
  return MonoTime((last_response_ + progress_interval_).time_since_epoch() / step * step);
}

// What is overdue waits for an event: an answer, a feed that comes back, or a call of Next.
void RangeWatch::ArmTimer() {
  const MonoTime now = Now();
  MonoTime next = MonoTime::max();
  const auto consider = [&](MonoTime time) {
    if (time > step_began_) next = std::min(next, std::max(time, now));
  };
  consider(ProgressDue());
  consider(throttled_until_);
  // A feed wakes nobody when it only gets fresher.
  if (owes_freshness_ && is_asked()) consider(now + kFreshnessPoll);
  for (const Part& part : parts_) {
    consider(part.renew_at);
    consider(part.retry_at());
  }
  if (next >= timer_at_) return;
  Executor& executor = context_.gateway.executor();
  executor.Cancel(timer_);
  timer_at_ = next;
  timer_ = executor.PostAt(next, lifetime_.Guard([this] {
    timer_at_ = MonoTime::max();
    Step();
  }));
}

}  // namespace flotilla::server
