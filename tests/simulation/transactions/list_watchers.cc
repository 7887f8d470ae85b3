#include "tests/simulation/transactions/list_watchers.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "flotilla/v1/watch.pb.h"
#include "tests/simulation/transactions/list_workload.h"

namespace flotilla::simulation {

void ListWatchers::Start() {
  for (int left = random_.Pick<int>({0, 0, 1, 2}); left > 0; --left) {
    Watcher& watcher = watchers_.emplace_back(
        Watcher{.lists = {.prefix = kListPrefix, .has_initial_state = random_.Chance(1, 2)},
                .watches_mortal_keys = random_.Chance(2, 3)});
    run_.After(random_.Exponential(std::chrono::milliseconds(500)),
               [this, &watcher] { Open(watcher); });
  }
}

void ListWatchers::Open(Watcher& watcher) {
  v1::WatchRequest request;
  request.set_start_key(kListPrefix);
  request.set_end_key(SpanOfPrefix(watcher.watches_mortal_keys ? kMortalPrefix : kListPrefix).to);
  request.set_cursor(watcher.cursor);
  request.set_initial_state(watcher.lists.has_initial_state);
  request.set_progress_interval_ms(random_.Pick<uint32_t>({0, 200}));
  watcher.watch = ports_.Open(request);
  Read(watcher);
}

void ListWatchers::Abandon(Watcher& watcher) {
  abandoned_.push_back(watcher.lists);
  watcher.lists.events.clear();
  watcher.lists.complete_until = {};
  watcher.versions.clear();
  watcher.cursor.clear();
}

void ListWatchers::Read(Watcher& watcher) {
  ports_.Next(watcher.watch, [this, &watcher](const node::Error& error, const auto& response) {
    if (error.ok()) OnResponse(watcher, response);
    if (error.ok() && !(run_.safety_phase && random_.Chance(1, 8))) {
      return run_.After({}, [this, &watcher] { Read(watcher); });
    }
    if (error.reason == node::Reason::kCompacted) {
      // Only a shard that lacks space trims its history within the time of a run.
      if (!run_.options.HasDiskFaults()) run_.record.Fail("compacted: " + error.message);
      Abandon(watcher);
    } else if (error.ok() && random_.Chance(1, 2)) {
      Abandon(watcher);
    }
    ports_.Close(watcher.watch);
    run_.After(random_.Exponential(std::chrono::milliseconds(50)),
               [this, &watcher] { Open(watcher); });
  });
}

void ListWatchers::OnResponse(Watcher& watcher, const v1::WatchResponse& response) {
  WatchedLists& lists = watcher.lists;
  const bool is_listing = watcher.cursor.empty() && lists.has_initial_state;
  if (watcher.cursor.empty()) lists.synced_at = run_.world.now();
  if (response.reset()) {
    lists.listed.clear();
    watcher.gone.clear();
    watcher.versions.clear();
  }
  for (const v1::WatchEvent& event : response.events()) {
    const std::string& key = event.row().key();
    if (run_.record.tracing()) {
      run_.record.Trace("a watch gets " + v1::WatchEvent::Type_Name(event.type()) + " " + key +
                        " " + event.row().value());
    }
    const uint64_t version = event.row().version();
    if (std::exchange(watcher.versions[key], version) >= version) {
      run_.record.Fail("repeated event: the version of " + key + " has not risen");
    }
    if (key.starts_with(kMortalPrefix)) {
      if (watcher.gone.contains(key)) run_.record.Fail("invented event: " + key + " was gone");
      if (event.type() != v1::WatchEvent::TYPE_PUT) watcher.gone.insert(key);
    } else if (is_listing) {
      lists.listed[key] = ParseList(event.row().value());
    } else {
      lists.events.push_back({key, ParseList(event.row().value()), lists.complete_until});
      run_.record.Mark("txn.event_checked");
    }
  }
  watcher.cursor = response.cursor();
  if (!response.has_lag_ms()) return;
  // A slow clock shows less time than has passed.
  const auto lag_ms = static_cast<int64_t>(std::min<uint64_t>(response.lag_ms(), 1'000'000));
  const std::chrono::microseconds lag(
      lag_ms * 1'000'000'000 / (1'000'000 - run_.options.nemesis.clock_error_ppm) + 1);
  lists.complete_until = std::max(lists.complete_until, run_.world.now() - lag);
}

std::string ListWatchers::WhatIsOwed(const ListHistory& history) const {
  for (const Watcher& watcher : watchers_) {
    if (watcher.cursor.empty()) return "liveness: a watcher lacks its first cursor";
    if (std::string owed = EventsOwed(watcher.lists, history); !owed.empty()) return owed;
  }
  return "";
}

std::string ListWatchers::Judge(const ListHistory& history) const {
  for (const WatchedLists& lists : abandoned_) {
    if (std::string wrong = JudgeEvents(lists, history); !wrong.empty()) return wrong;
  }
  for (const Watcher& watcher : watchers_) {
    if (std::string wrong = JudgeEvents(watcher.lists, history); !wrong.empty()) return wrong;
  }
  return "";
}

}  // namespace flotilla::simulation
