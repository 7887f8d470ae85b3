// Checks the events of one watch against a list-append history that JudgeLists has accepted.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_EVENT_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_EVENT_JUDGE_H_

#include <string>
#include <vector>

#include "base/clock.h"
#include "tests/simulation/transactions/list_history.h"

namespace flotilla::simulation {

// What a watch has delivered, over all the nodes on which it was resumed.
struct WatchedLists {
  struct Event {
    std::string key;
    Elements list;
    // An earlier response had said that all calls which were answered before this had arrived.
    Duration complete_until{};
  };

  std::string prefix;  // of the watched keys
  Duration synced_at{};
  // With an initial state, every change after `listed` is owed. Otherwise only those of the calls
  // after `synced_at` are.
  bool has_initial_state = false;
  ListsByKey listed{};
  std::vector<Event> events{};
  Duration complete_until{};  // by the lags of all responses
};

// Returns the first wrong event, or an empty text. Every call must have one event for each key, or
// one for each append. Within a slot, no event may precede that of a call which had been answered
// before its own call began. No lag may hide a call that had been answered.
std::string JudgeEvents(const WatchedLists& watch, const ListHistory& history);

// Names a key whose last change the watch is still owed, or returns an empty text.
std::string EventsOwed(const WatchedLists& watch, const ListHistory& history);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_EVENT_JUDGE_H_
