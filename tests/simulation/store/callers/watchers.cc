#include "tests/simulation/store/callers/watchers.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/watch.pb.h"
#include "server/core/watch/watched_range.h"
#include "tests/simulation/store/callers/http_messages.h"

namespace flotilla::simulation::store {

namespace {

using std::chrono::milliseconds;

// A second watch on the same stream, which competes for its memory until it is cancelled.
constexpr uint64_t kNeighbourId = 2;

// A recovery gives the cluster a new id, and its revisions may be those of the old one.
std::string CursorOfAnotherCluster(const KeyRange& range, const std::string& cursor) {
  const server::WatchedRange keys(range.from, range.to);
  server::WatchCursor decoded = keys.DecodeCursor(cursor).value();
  decoded.cluster = ClusterId(decoded.cluster.value() + 1);
  return keys.EncodeCursor(decoded);
}

}  // namespace

void Watchers::Start() {
  for (uint64_t left = random_.Between(1, 5); left > 0; --left) {
    Watcher& watcher = Add();
    watcher.range = Caller{context_}.DrawInSlot().Range();
    watcher.lists = random_.Chance(1, 2);
    watcher.is_slow = random_.Chance(1, 3);
    Reopen(watcher, random_.Exponential(milliseconds(1'000)));
  }
}

void Watchers::WatchAllKeys() { Open(Add()); }

Watchers::Watcher& Watchers::Add() {
  Watcher& watcher = watchers_.emplace_back();
  watcher.number = watchers_.size();
  return watcher;
}

void Watchers::Open(Watcher& watcher) {
  if (has_stopped_) return;
  const Duration now = watcher.opened_at = watcher.last_read = run_.world.now();
  if (!watcher.position.has_value() || watcher.position->cursor.empty()) {
    watcher.position = {"", WatchChecker(context_.oracle.history(), context_.oracle.timeline(),
                                         watcher.range, watcher.lists, now)};
  }
  const std::string& cursor = watcher.position->cursor;
  v1::WatchRequest request;
  if (watcher.range.to == watcher.range.from + '\0') {
    request.set_key(watcher.range.from);
  } else {
    request.set_start_key(watcher.range.from);
    request.set_end_key(watcher.range.to);
  }
  watcher.has_foreign_cursor = !cursor.empty() && run_.safety_phase && random_.Chance(1, 20);
  request.set_cursor(watcher.has_foreign_cursor ? CursorOfAnotherCluster(watcher.range, cursor)
                                                : cursor);
  request.set_initial_state(watcher.lists);
  request.set_progress_interval_ms(
      static_cast<uint32_t>(random_.Chance(1, 2) ? 100 : random_.Between(100, 1'000)));
  const Endpoint to{Caller{context_}.AnyNode(),
                    run_.safety_phase ? random_.Pick(context_.logins) : context_.logins[0]};
  watcher.access = {.user = to.login.user,
                    .token = to.login.token,
                    .needs = {{v1::PERMISSION_READ, PrefixOf(watcher.range)}},
                    .begun = now};
  watcher.give_credit = [] {};
  Trace(watcher,
        absl::StrCat(cursor.empty() ? "begins" : "resumes", " as ", to.login.user, "@", to.node));
  if (context_.options.Has(Feature::kHttp) && random_.Chance(1, 2))
    return OpenOverHttp(watcher, to, request);
  OpenOverGrpc(watcher, to, request);
}

void Watchers::OpenOverGrpc(Watcher& watcher, const Endpoint& to, const v1::WatchRequest& request) {
  const bool has_many = random_.Chance(1, 2);
  const auto on_message = [this, &watcher, has_many,
                           generation = watcher.generation](const std::string& bytes) {
    v1::WatchManyResponse response;
    FLOTILLA_CHECK(has_many ? response.ParseFromString(bytes)
                            : response.add_results()->mutable_response()->ParseFromString(bytes));
    for (const v1::WatchResult& result : response.results()) {
      if (watcher.generation != generation) return;
      if (result.watch_id() == kNeighbourId) continue;
      result.has_error() ? OnError(watcher, result.error())
                         : OnResponse(watcher, result.response());
    }
  };
  const auto on_end = [this, &watcher,
                       generation = watcher.generation](const grpc::Status& status) {
    if (watcher.generation == generation) OnError(watcher, ErrorOfStatus(status));
  };
  const std::shared_ptr<SimCall> call = context_.ports.Open(
      to, has_many ? "WatchService/WatchMany" : "WatchService/Watch", {on_message, on_end});
  watcher.stream = call;
  if (call == nullptr) return;
  if (!has_many) return call->Send(request);
  v1::WatchManyRequest many;
  many.add_commands()->set_watch_id(1);
  *many.mutable_commands(0)->mutable_create()->mutable_request() = request;
  call->Send(many);
  many.mutable_commands(0)->set_credit(1);
  watcher.give_credit = [call, many] { call->Send(many); };
  if (random_.Chance(2, 3)) return;
  v1::WatchCommand& neighbour = *many.mutable_commands(0);
  neighbour.set_watch_id(kNeighbourId);
  *neighbour.mutable_create()->mutable_request() = request;
  neighbour.mutable_create()->set_credit(100);
  call->Send(many);
  neighbour.mutable_cancel();
  run_.After(random_.Exponential(milliseconds(500)), [call, many] { call->Send(many); });
}

void Watchers::OpenOverHttp(Watcher& watcher, const Endpoint& to, const v1::WatchRequest& request) {
  std::string target = absl::StrCat("/v1/watch?progress_interval=", request.progress_interval_ms(),
                                    "ms", watcher.lists ? "&initial_state" : "");
  const HttpHeaders parameters{{"key", request.key()},
                               {"start_key", request.start_key()},
                               {"end_key", request.end_key()},
                               {"cursor", absl::WebSafeBase64Escape(request.cursor())}};
  for (const auto& [name, value] : parameters) {
    if (!value.empty()) absl::StrAppend(&target, "&", name, "=", PercentEncoded(value));
  }
  const auto on_end = [this, &watcher, generation = watcher.generation](
                          int status, const HttpHeaders&, const std::string& body) {
    if (watcher.generation == generation) OnError(watcher, ErrorOfHttp(status, body));
  };
  const auto on_part = [this, &watcher, generation = watcher.generation](const std::string& part) {
    if (watcher.generation != generation || part.empty()) return;
    v1::Error error;
    const v1::WatchResponse response = EventsOfHttp(part, error);
    run_.record.Mark("watch.over_http");
    error.code() != 0 ? OnError(watcher, error) : OnResponse(watcher, response);
  };
  watcher.stream = context_.ports.Http(to, "GET", target, {}, "", on_end, on_part);
}

void Watchers::Reopen(Watcher& watcher, Duration delay) {
  ++watcher.generation;
  if (watcher.stream != nullptr) std::exchange(watcher.stream, nullptr)->Cancel();
  run_.After(delay, [this, &watcher] { Open(watcher); });
}

void Watchers::OnError(Watcher& watcher, const v1::Error& error) {
  Trace(watcher, "fails: " + error.message());
  // The API names only these two as reasons to resume.
  bool is_explained =
      error.code() == grpc::StatusCode::UNAVAILABLE || error.reason() == v1::REASON_OVERLOADED;
  if (error.reason() == v1::REASON_COMPACTED) {
    is_explained = true;
    run_.record.Mark(watcher.has_foreign_cursor ? "watch.foreign_cursor_refused"
                                                : "watch.compacted");
    if (!watcher.has_foreign_cursor) {
      Require(watcher, MustKeepUp(watcher) ? "compacted: the consumer has kept up"
                                           : watcher.position->checker.OnCompacted());
      watcher.position.reset();
    }
  } else if (error.reason() == v1::REASON_DISK_FULL) {
    // A new watch must be logged, which a full disk prevents.
    is_explained = watcher.position->cursor.empty() && run_.options.HasDiskFaults();
  } else if (error.reason() == v1::REASON_PERMISSION_DENIED) {
    is_explained = context_.access.MayDeny(watcher.access);
  } else if (error.reason() == v1::REASON_UNAUTHENTICATED) {
    is_explained = context_.options.Has(Feature::kUsers);
  } else if (error.reason() == v1::REASON_RATE_LIMITED ||
             error.reason() == v1::REASON_QUOTA_EXCEEDED) {
    is_explained = context_.options.Has(Feature::kUsers) && watcher.access.user != "root";
  }
  if (!is_explained) Require(watcher, "final error: " + error.ShortDebugString());
  Reopen(watcher, random_.Exponential(milliseconds(50)));
}

// Its watch has met no fault, and has followed all shards for a while. Until then it may wait for a
// request that a fault has swallowed, which takes longer than the shortest retentions here.
bool Watchers::MustKeepUp(const Watcher& watcher) const {
  const bool trims_by_size = run_.options.node.history_bytes < node::NodeOptions().history_bytes;
  if (watcher.is_slow || trims_by_size || watcher.opened_at < stable_since_) return false;
  return watcher.position->checker.complete_until() > watcher.opened_at + milliseconds(200);
}

void Watchers::OnResponse(Watcher& watcher, const v1::WatchResponse& response) {
  if (watcher.has_foreign_cursor) return Require(watcher, "foreign cursor: it is accepted");
  const WatchReport report = ReportOf(watcher, response);
  if (run_.record.tracing()) {
    std::string line = absl::StrCat("gets", report.reset ? " reset" : "",
                                    report.synced ? " synced" : "", ", lag ", response.lag_ms());
    for (const KeyEvent& event : report.events) line += ", " + event.Describe();
    Trace(watcher, line);
  }
  if (!context_.access.MayServe(watcher.access))
    Require(watcher, "access: no policy in force allows the watch");
  // The node makes a response once the one before has been read.
  watcher.access.begun = std::exchange(watcher.last_read, run_.world.now());
  Bookmark& position = *watcher.position;
  if (!report.synced && !report.events.empty()) run_.record.Mark("watch.listing_paged");
  if (response.has_lag_ms()) run_.record.Mark("watch.lag_checked");
  Require(watcher, position.checker.OnResponse(report));
  position.cursor = response.cursor();
  if (report.synced && random_.Chance(1, 20)) watcher.earlier.push_back(position);
  GoOn(watcher);
}

WatchReport Watchers::ReportOf(const Watcher& watcher, const v1::WatchResponse& response) const {
  WatchReport report{.has_cursor = !response.cursor().empty(),
                     .synced = response.synced(),
                     .partial = response.partial(),
                     .reset = response.reset()};
  for (const v1::WatchEvent& event : response.events()) {
    const v1::KeyValue& row = event.row();
    const auto version = static_cast<int64_t>(row.version());
    report.events.push_back({static_cast<KeyEvent::Type>(event.type()),
                             row.key(),
                             {version, version},
                             row.value(),
                             row.created_version(),
                             static_cast<int64_t>(row.expire_time_ms()),
                             static_cast<kv::ValueType>(row.value_type()),
                             row.is_leased()});
  }
  if (!response.has_lag_ms()) return report;
  // A fast clock shows more time than has passed.
  const Duration elapsed = Duration(milliseconds(response.elapsed_ms())) /
                           (1'000'000 + context_.time.drift_ppm()) * 1'000'000;
  report.complete_until =
      watcher.opened_at + elapsed - context_.time.LongestTime(response.lag_ms());
  return report;
}

void Watchers::GoOn(Watcher& watcher) {
  const Duration retention =
      std::min<Duration>(run_.options.node.history_retention, std::chrono::seconds(4));
  const Duration pause = retention * static_cast<int64_t>(random_.Between(50, 200)) / 100;
  // With one event to a page, a watcher that stayed slow would need minutes to catch up.
  const bool dawdles =
      watcher.is_slow && run_.world.now() < run_.options.safety_time + std::chrono::seconds(15);
  Duration delay = random_.Exponential(milliseconds(dawdles ? 300 : 1));
  // A slow watcher has few responses, so it takes a turn at more of them.
  const uint64_t choices = watcher.is_slow ? 40 : 150;
  const uint64_t choice = run_.safety_phase ? random_.Below(choices) : choices;
  if (choice == 0) {
    delay = pause;
  } else if (choice == 1) {
    return Reopen(watcher, pause);
  } else if (choice < 6) {
    // A new range may begin to be recorded in the middle of a commit.
    watcher.range = Caller{context_}.DrawInSlot().Range();
    watcher.earlier.clear();
    watcher.position.reset();
  } else if (choice < 9 && !watcher.earlier.empty()) {
    run_.record.Mark("watch.old_cursor");
    watcher.position = random_.Pick(watcher.earlier);
  }
  if (choice > 1 && choice < 14) return Reopen(watcher, delay);
  // Half of the watchers move once the cluster is stable, so that MustKeepUp applies to them.
  const bool predates_calm = watcher.opened_at < stable_since_ && stable_since_ < run_.world.now();
  if (predates_calm && watcher.number % 2 == 0) return Reopen(watcher, delay);
  watcher.stream->SetReading(false);
  run_.After(delay, [stream = watcher.stream, give_credit = watcher.give_credit] {
    stream->SetReading(true);
    give_credit();
  });
}

std::string Watchers::WhatIsOwed() const {
  for (const Watcher& watcher : watchers_) {
    const std::string owed = watcher.position.has_value()
                                 ? watcher.position->checker.Owed(Duration::max())
                                 : "its first cursor";
    if (!owed.empty()) return absl::StrCat("liveness: watcher ", watcher.number, " lacks ", owed);
  }
  return "";
}

void Watchers::Stop() {
  has_stopped_ = true;
  for (Watcher& watcher : watchers_) Reopen(watcher, {});
}

void Watchers::Require(const Watcher& watcher, const std::string& broken) {
  if (!broken.empty()) run_.record.Fail(absl::StrCat(broken, " (watcher ", watcher.number, ")"));
}

void Watchers::Trace(const Watcher& watcher, const std::string& what) const {
  if (!run_.record.tracing()) return;
  run_.record.Trace(absl::StrCat("watcher ", watcher.number, " [", watcher.range.from, ", ",
                                 absl::CEscape(watcher.range.to), ") ", what));
}

}  // namespace flotilla::simulation::store
