// Watchers follow keys, prefixes and ranges, and show every response to a WatchJudge. While there
// are faults, they also read slowly, pause beyond the retention, and resume from old cursors.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_WATCHERS_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_WATCHERS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/coordination/coordination_oracle.h"
#include "tests/simulation/coordination/coordination_ports.h"
#include "tests/simulation/coordination/watch_judge.h"

namespace flotilla::simulation {

class Watchers {
 public:
  // All three outlive the watchers.
  Watchers(ClusterRun& run, CoordinationPorts& ports, CoordinationOracle& oracle);

  void Start();
  // The healed cluster has had the same nodes and leaders since then.
  void SetStableSince(Duration time) { stable_since_ = time; }
  // Names a watcher that has not reported all changes yet.
  std::string WhatIsOwed() const;
  // Compares what each watcher knows with the final rows, and closes the watches.
  void Finish();

 private:
  struct Bookmark {
    std::string cursor;  // empty: the watch begins anew
    WatchJudge judge;
  };
  struct Watcher {
    size_t number = 0;
    WatchedRange range;
    bool is_of_one_key = false;
    bool lists = false;
    bool is_slow = false;
    std::optional<Bookmark> position;
    std::vector<Bookmark> earlier;
    CoordinationPorts::WatchId watch;
    Duration opened_at{};
    bool has_foreign_cursor = false;
  };

  void DrawRange(Watcher& watcher);
  void Open(Watcher& watcher);
  void Reopen(Watcher& watcher, Duration delay);
  void Read(Watcher& watcher);
  void OnError(Watcher& watcher, const node::Error& error);
  bool MustKeepUp(const Watcher& watcher) const;
  void OnResponse(Watcher& watcher, const v1::WatchResponse& response);
  WatchReport ReportOf(const v1::WatchResponse& response) const;
  void GoOn(Watcher& watcher);
  void Require(const Watcher& watcher, const std::string& broken);
  void Trace(const Watcher& watcher, const std::string& what) const;

  ClusterRun& run_;
  CoordinationPorts& ports_;
  CoordinationOracle& oracle_;
  Random random_;
  std::deque<Watcher> watchers_;
  Duration stable_since_ = Duration::max();
  bool has_finished_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_WATCHERS_H_
