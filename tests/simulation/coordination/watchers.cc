#include "tests/simulation/coordination/watchers.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "flotilla/v1/watch.pb.h"
#include "server/watch/watched_range.h"
#include "tests/simulation/coordination/key_writers.h"

namespace flotilla::simulation {

namespace {

// A recovery gives the cluster a new id, and its revisions may be those of the old one.
std::string CursorOfAnotherCluster(const WatchedRange& range, const std::string& cursor) {
  const server::WatchedRange keys(range.from, range.to);
  server::WatchCursor decoded = keys.DecodeCursor(cursor).value();
  decoded.cluster = ClusterId(decoded.cluster.value() + 1);
  return keys.EncodeCursor(decoded);
}

}  // namespace

Watchers::Watchers(ClusterRun& run, CoordinationPorts& ports, CoordinationOracle& oracle)
    : run_(run), ports_(ports), oracle_(oracle), random_(run.world.Stream("watchers")) {}

void Watchers::Start() {
  for (uint64_t left = random_.Between(1, 6); left > 0; --left) {
    Watcher& watcher = watchers_.emplace_back();
    watcher.number = watchers_.size();
    DrawRange(watcher);
    watcher.lists = random_.Chance(1, 2);
    watcher.is_slow = random_.Chance(1, 3);
    run_.After(random_.Exponential(std::chrono::milliseconds(500)),
               [this, &watcher] { Open(watcher); });
  }
}

void Watchers::DrawRange(Watcher& watcher) {
  const KeyFamily family =
      random_.Pick<KeyFamily>({KeyFamily::kData, KeyFamily::kData, KeyFamily::kHash,
                               KeyFamily::kLock, KeyFamily::kService});
  const std::string key = DrawKey(random_, family, DrawTag(random_, run_));
  const auto prefix = [&key](size_t size) -> WatchedRange {
    const std::string from = key.substr(0, size);
    return {from, from.substr(0, size - 1) + static_cast<char>(from.back() + 1)};
  };
  const std::vector<WatchedRange> ranges = {
      {key, key + '\0'}, prefix(2),        prefix(2), prefix(key.size() - 1),
      {key, ""},         {"a", key + "0"}, {"", ""}};
  const uint64_t choice = random_.Below(ranges.size());
  watcher.range = ranges[choice];
  watcher.is_of_one_key = choice == 0;
}

void Watchers::Open(Watcher& watcher) {
  if (has_finished_) return;
  if (!watcher.position.has_value() || watcher.position->cursor.empty()) {
    watcher.position = {
        "", WatchJudge(oracle_.history(), watcher.range, watcher.lists, run_.world.now())};
  }
  const std::string& cursor = watcher.position->cursor;
  v1::WatchRequest request;
  if (watcher.is_of_one_key) {
    request.set_key(watcher.range.from);
  } else {
    request.set_start_key(watcher.range.from);
    request.set_end_key(watcher.range.to);
  }
  watcher.has_foreign_cursor = !cursor.empty() && run_.safety_phase && random_.Chance(1, 20);
  request.set_cursor(watcher.has_foreign_cursor ? CursorOfAnotherCluster(watcher.range, cursor)
                                                : cursor);
  request.set_initial_state(watcher.lists);
  request.set_progress_interval_ms(static_cast<uint32_t>(random_.Between(100, 1'000)));
  watcher.watch = ports_.Open(request);
  watcher.opened_at = run_.world.now();
  Trace(watcher,
        absl::StrCat(cursor.empty() ? "begins" : "resumes", " at node ", watcher.watch.node));
  Read(watcher);
}

void Watchers::Reopen(Watcher& watcher, Duration delay) {
  ports_.Close(watcher.watch);
  run_.After(delay, [this, &watcher] { Open(watcher); });
}

void Watchers::Read(Watcher& watcher) {
  if (has_finished_) return;
  ports_.Next(watcher.watch, [this, &watcher](const node::Error& error, const auto& response) {
    if (error.ok()) return OnResponse(watcher, response);
    OnError(watcher, error);
  });
}

void Watchers::OnError(Watcher& watcher, const node::Error& error) {
  Trace(watcher, "fails: " + error.message);
  const bool is_compacted = error.reason == node::Reason::kCompacted;
  if (is_compacted && watcher.has_foreign_cursor) {
    run_.record.Mark("watch.foreign_cursor_refused");
  } else if (is_compacted) {
    run_.record.Mark("watch.compacted");
    Require(watcher, watcher.position->judge.OnCompacted());
    if (MustKeepUp(watcher)) Require(watcher, "compacted: the consumer has kept up");
    watcher.position.reset();
  } else if (error.reason == node::Reason::kDiskFull && watcher.position->cursor.empty()) {
    // A new watch must be logged, which a full disk prevents.
    if (!run_.options.HasDiskFaults()) Require(watcher, "final error: " + error.message);
  } else if (error.code != absl::StatusCode::kUnavailable &&
             error.reason != node::Reason::kOverloaded) {
    // The API names only these two as reasons to resume.
    Require(watcher, "final error: " + error.message);
  }
  Reopen(watcher, random_.Exponential(std::chrono::milliseconds(50)));
}

// Its watch has met no fault, and has followed all shards for a while. Until then it may wait for a
// request that a fault has swallowed, which takes longer than the shortest retentions here.
bool Watchers::MustKeepUp(const Watcher& watcher) const {
  const bool trims_by_size = run_.options.node.history_bytes < node::NodeOptions().history_bytes;
  if (watcher.is_slow || trims_by_size || watcher.opened_at < stable_since_) return false;
  return watcher.position->judge.complete_until() >
         watcher.opened_at + std::chrono::milliseconds(200);
}

void Watchers::OnResponse(Watcher& watcher, const v1::WatchResponse& response) {
  if (watcher.has_foreign_cursor) return Require(watcher, "foreign cursor: it is accepted");
  const WatchReport report = ReportOf(response);
  if (run_.record.tracing()) {
    std::string line = absl::StrCat("gets", report.reset ? " reset" : "",
                                    report.synced ? " synced" : "", ", lag ", response.lag_ms());
    for (const KeyChange& event : report.events) line += ", " + Describe(event);
    Trace(watcher, line);
  }
  Bookmark& position = *watcher.position;
  if (!report.synced && !report.events.empty()) run_.record.Mark("watch.listing_paged");
  if (report.complete_until.has_value()) run_.record.Mark("watch.lag_checked");
  Require(watcher, position.judge.OnResponse(report));
  position.cursor = response.cursor();
  if (report.synced && random_.Chance(1, 20)) watcher.earlier.push_back(position);
  GoOn(watcher);
}

WatchReport Watchers::ReportOf(const v1::WatchResponse& response) const {
  WatchReport report{.has_cursor = !response.cursor().empty(),
                     .synced = response.synced(),
                     .partial = response.partial(),
                     .reset = response.reset()};
  for (const v1::WatchEvent& event : response.events()) {
    const v1::KeyValue& row = event.row();
    using Type = KeyChange::Type;
    const Type removal =
        event.type() == v1::WatchEvent::TYPE_DELETE ? Type::kDelete : Type::kExpire;
    report.events.push_back({event.type() == v1::WatchEvent::TYPE_PUT ? Type::kPut : removal,
                             row.key(), row.version(), row.value(), row.created_version(),
                             row.is_hash(), row.is_leased()});
  }
  if (!response.has_lag_ms()) return report;
  // A slow clock shows less time than has passed.
  const int64_t error_ppm = oracle_.has_sound_clocks() ? 0 : run_.options.nemesis.clock_error_ppm;
  const auto lag_ms = static_cast<int64_t>(std::min<uint64_t>(response.lag_ms(), 1'000'000));
  report.complete_until =
      run_.world.now() -
      std::chrono::microseconds(lag_ms * 1'000'000'000 / (1'000'000 - error_ppm) + 1);
  return report;
}

void Watchers::GoOn(Watcher& watcher) {
  const Duration retention =
      std::min<Duration>(run_.options.node.history_retention, std::chrono::seconds(4));
  const Duration pause = retention * static_cast<int64_t>(random_.Between(50, 200)) / 100;
  Duration delay = random_.Exponential(std::chrono::milliseconds(watcher.is_slow ? 300 : 1));
  // A slow watcher has few responses, so it takes a turn at more of them.
  const uint64_t choices = watcher.is_slow ? 40 : 200;
  const uint64_t choice = run_.safety_phase ? random_.Below(choices) : choices;
  if (choice == 0) {
    delay = pause;
  } else if (choice == 1) {
    return Reopen(watcher, pause);
  } else if (choice < 4) {
    watcher.position.reset();
  } else if (choice < 7 && !watcher.earlier.empty()) {
    run_.record.Mark("watch.old_cursor");
    watcher.position = random_.Pick(watcher.earlier);
  }
  if (choice > 1 && choice < 14) return Reopen(watcher, delay);
  // Half of the watchers move once the cluster is stable, so that MustKeepUp applies to them.
  const bool predates_calm = watcher.opened_at < stable_since_ && stable_since_ < run_.world.now();
  if (predates_calm && watcher.number % 2 == 0) return Reopen(watcher, delay);
  run_.After(delay, [this, &watcher] { Read(watcher); });
}

std::string Watchers::WhatIsOwed() const {
  for (const Watcher& watcher : watchers_) {
    const std::string owed = watcher.position.has_value()
                                 ? watcher.position->judge.Owed(Duration::max())
                                 : "its first cursor";
    if (!owed.empty()) return absl::StrCat("liveness: watcher ", watcher.number, " lacks ", owed);
  }
  return "";
}

void Watchers::Finish() {
  has_finished_ = true;
  if (run_.record.failed()) return;
  const KeyVersions rows = oracle_.Rows();
  for (const Watcher& watcher : watchers_) {
    Require(watcher, watcher.position->judge.CompareWith(rows));
    ports_.Close(watcher.watch);
  }
}

void Watchers::Require(const Watcher& watcher, const std::string& broken) {
  if (!broken.empty()) run_.record.Fail(absl::StrCat(broken, " (watcher ", watcher.number, ")"));
}

void Watchers::Trace(const Watcher& watcher, const std::string& what) const {
  if (!run_.record.tracing()) return;
  run_.record.Trace(absl::StrCat("watcher ", watcher.number, " [", watcher.range.from, ", ",
                                 watcher.is_of_one_key ? "" : watcher.range.to, ") ", what));
}

}  // namespace flotilla::simulation
