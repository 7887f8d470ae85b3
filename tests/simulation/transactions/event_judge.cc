#include "tests/simulation/transactions/event_judge.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <span>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "sharding/slot.h"

namespace flotilla::simulation {

namespace {

// How far a watch has followed each list.
class ListFollower {
 public:
  ListFollower(const WatchedLists& watch, const ListHistory& history) : watch_(watch) {
    for (const ListCall& call : history.calls) {
      for (const ListStep& step : call.steps) {
        if (step.is_append()) calls_[step.element] = &call;
      }
    }
    for (const auto& [key, list] : watch.listed) seen_[key] = list.size();
  }

  const ListCall& CallOf(uint64_t element) const { return *calls_.at(element); }
  bool Repeats(const std::string& key, const Elements& list) const {
    const auto seen = seen_.find(key);
    return seen != seen_.end() && list.size() <= seen->second;
  }
  // Returns the elements of the list that the watch is owed.
  std::span<const uint64_t> Owed(const std::string& key, const Elements& list) const {
    const auto seen = seen_.find(key);
    if (seen != seen_.end()) return std::span(list).subspan(std::min(seen->second, list.size()));
    const auto is_owed = [this](uint64_t element) {
      return watch_.has_initial_state || CallOf(element).invoked > watch_.synced_at;
    };
    return {std::ranges::find_if(list, is_owed), list.end()};
  }
  void Follow(const WatchedLists::Event& event) { seen_[event.key] = event.list.size(); }

 private:
  const WatchedLists& watch_;
  absl::flat_hash_map<uint64_t, const ListCall*> calls_;  // by element
  std::map<std::string, size_t> seen_;                    // the length of each list
};

bool WasAnsweredBefore(const ListCall& call, Duration time) {
  return call.fate == CallFate::kCommitted && call.completed < time;
}

bool WasWritten(const std::string& key, const Elements& list, const ListHistory& history) {
  const auto all = history.final_lists.find(key);
  return !list.empty() && all != history.final_lists.end() &&
         std::ranges::mismatch(list, all->second).in1 == list.end();
}

}  // namespace

std::string JudgeEvents(const WatchedLists& watch, const ListHistory& history) {
  for (const auto& [key, list] : watch.listed) {
    if (!WasWritten(key, list, history)) return "invented event: the listing of " + key;
  }
  ListFollower follower(watch, history);
  // The latest invocation among the calls that have had an event.
  std::map<sharding::Slot, Duration> latest;
  for (const WatchedLists::Event& event : watch.events) {
    if (!WasWritten(event.key, event.list, history)) return "invented event: " + event.key;
    const auto wrong = [&event](const char* what) {
      return absl::StrCat(what, event.key, " += ", event.list.back());
    };
    if (follower.Repeats(event.key, event.list)) return wrong("repeated event: ");
    const ListCall& call = follower.CallOf(event.list.back());
    for (const uint64_t element : follower.Owed(event.key, event.list)) {
      if (&follower.CallOf(element) != &call) return wrong("missing event: before ");
    }
    if (WasAnsweredBefore(call, event.complete_until)) return wrong("lag: lag_ms hid ");
    follower.Follow(event);
    Duration& invoked = latest[sharding::SlotOf(event.key)];
    if (call.fate == CallFate::kCommitted && std::max(call.completed, watch.synced_at) < invoked) {
      return wrong("overtaken event: ");
    }
    invoked = std::max(invoked, call.invoked);
  }
  for (const auto& [key, list] : history.final_lists) {
    if (!key.starts_with(watch.prefix)) continue;
    for (const uint64_t element : follower.Owed(key, list)) {
      if (!WasAnsweredBefore(follower.CallOf(element), watch.complete_until)) continue;
      return absl::StrCat("lag: lag_ms hides ", key, " += ", element);
    }
  }
  return "";
}

std::string EventsOwed(const WatchedLists& watch, const ListHistory& history) {
  ListFollower follower(watch, history);
  for (const WatchedLists::Event& event : watch.events) follower.Follow(event);
  for (const auto& [key, list] : history.final_lists) {
    if (!key.starts_with(watch.prefix) || follower.Owed(key, list).empty()) continue;
    return absl::StrCat("missing event: ", key, " += ", list.back());
  }
  return "";
}

}  // namespace flotilla::simulation
