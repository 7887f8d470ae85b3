// Watchers follow keys, prefixes and ranges through Watch, WatchMany and HTTP, and show every
// response to a WatchChecker. While there are faults, they also read slowly, pause beyond the
// retention, and resume from old cursors.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_WATCHERS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_WATCHERS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/store/callers/caller.h"
#include "tests/simulation/store/checkers/watch_checker.h"

namespace flotilla::v1 {
class WatchRequest;
class WatchResponse;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

class Watchers {
 public:
  // The context outlives the watchers.
  explicit Watchers(CallerContext& context) : context_(context) {}

  void Start();
  // Adds a watcher of all keys, which begins now and needs no initial state.
  void WatchAllKeys();
  // The healed cluster has had the same nodes and leaders since then.
  void SetStableSince(Duration time) { stable_since_ = time; }
  // Names a watcher that has not reported all changes yet.
  std::string WhatIsOwed() const;
  void Stop();

 private:
  struct Bookmark {
    std::string cursor;  // empty: the watch begins anew
    WatchChecker checker;
  };
  struct Watcher {
    size_t number = 0;
    KeyRange range;
    bool lists = false;
    bool is_slow = false;
    std::optional<Bookmark> position;
    std::vector<Bookmark> earlier;

    // These describe the open stream. Earlier ones have lower generations.
    uint64_t generation = 0;
    std::shared_ptr<SimExchange> stream;
    std::function<void()> give_credit;
    UserCall access;
    Duration opened_at{};
    Duration last_read{};
    bool has_foreign_cursor = false;
  };

  Watcher& Add();
  void Open(Watcher& watcher);
  void OpenOverGrpc(Watcher& watcher, const Endpoint& to, const v1::WatchRequest& request);
  void OpenOverHttp(Watcher& watcher, const Endpoint& to, const v1::WatchRequest& request);
  void Reopen(Watcher& watcher, Duration delay);
  void OnError(Watcher& watcher, const v1::Error& error);
  bool MustKeepUp(const Watcher& watcher) const;
  void OnResponse(Watcher& watcher, const v1::WatchResponse& response);
  WatchReport ReportOf(const Watcher& watcher, const v1::WatchResponse& response) const;
  void GoOn(Watcher& watcher);
  void Require(const Watcher& watcher, const std::string& broken);
  void Trace(const Watcher& watcher, const std::string& what) const;

  CallerContext& context_;
  ClusterRun& run_ = context_.run;
  Random& random_ = context_.random;
  std::deque<Watcher> watchers_;
  Duration stable_since_ = Duration::max();
  bool has_stopped_ = false;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_WATCHERS_H_
