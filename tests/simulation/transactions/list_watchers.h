// ListWatchers follow the keys of the list workload through the nodes' watch hubs. They begin at
// any time, with or without an initial state, and resume from their cursors on any node or begin
// anew.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_WATCHERS_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_WATCHERS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/coordination/coordination_ports.h"
#include "tests/simulation/transactions/event_judge.h"

namespace flotilla::simulation {

class ListWatchers {
 public:
  // Both outlive the watchers.
  ListWatchers(ClusterRun& run, CoordinationPorts& ports)
      : run_(run), ports_(ports), random_(run.world.Stream("list watchers")) {}

  // Half of the runs have no watcher, because watched keys wait for more locks than others.
  void Start();
  // Names an event that a watcher still lacks.
  std::string WhatIsOwed(const ListHistory& history) const;
  // Returns the first wrong event, or an empty text.
  std::string Judge(const ListHistory& history) const;

 private:
  struct Watcher {
    WatchedLists lists;
    bool watches_mortal_keys = false;            // in addition
    std::set<std::string> gone{};                // of those keys
    std::map<std::string, uint64_t> versions{};  // of the last event of each key
    std::string cursor{};
    CoordinationPorts::WatchId watch{};
  };

  void Open(Watcher& watcher);
  void Abandon(Watcher& watcher);
  void Read(Watcher& watcher);
  void OnResponse(Watcher& watcher, const v1::WatchResponse& response);

  ClusterRun& run_;
  CoordinationPorts& ports_;
  Random random_;
  std::deque<Watcher> watchers_;
  std::vector<WatchedLists> abandoned_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_WATCHERS_H_
