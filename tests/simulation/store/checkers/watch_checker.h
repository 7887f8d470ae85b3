// A WatchChecker follows one consumer of a watch through the true history, and treats cursors as
// opaque. A copy stands for the cursor of the last response: a watch that resumes from that cursor
// continues with the copy. Every check returns the broken promise, or an empty text.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_WATCH_CHECKER_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_WATCH_CHECKER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/store/model/change_history.h"

namespace flotilla::simulation::store {

// A response of a watch.
struct WatchReport {
  std::vector<KeyEvent> events;
  bool has_cursor = true;
  bool synced = true;
  bool partial = false;
  bool reset = false;
  // By lag_ms, every change from before this time has been reported.
  Duration complete_until = Duration::min();
};

class WatchChecker {
 public:
  // The watch is opened `now`, without a cursor. Both references outlive the checker's copies.
  WatchChecker(const ChangeHistory& history, const Timeline& timeline, KeyRange range,
               bool initial_state, Duration now)
      : history_(&history),
        timeline_(&timeline),
        range_(std::move(range)),
        initial_state_(initial_state),
        opened_(now) {}

  std::string OnResponse(const WatchReport& report);
  std::string OnCompacted() const;
  // Names a change from before `time` that the consumer is still owed.
  std::string Owed(Duration time) const;
  Duration complete_until() const { return complete_until_; }

 private:
  using Changes = std::vector<ChangeHistory::Change>;
  using Keys = std::map<std::string, Changes>;
  struct Position {
    // The indexes of the changes that may come next, in ascending order. There are several until
    // the key's first event shows where the watch began.
    std::vector<size_t> next{0};
    int64_t version = 0;  // of the last event
  };

  std::string OnListing(const WatchReport& report);
  std::string LocateListing(const Keys& keys);
  bool IsListed(const std::string& key, const Changes& changes, size_t next) const;
  void BeginAnywhere();
  std::string OnEvent(const KeyEvent& event);
  std::string CheckOrder(const ChangeHistory::Change& change);
  std::string CheckLag() const;
  const Changes& ChangesOf(const std::string& key) const;
  // Returns the first change of the key that is certainly owed, or null.
  const ChangeHistory::Change* Due(const std::string& key, const Changes& changes) const;

  const ChangeHistory* history_;
  const Timeline* timeline_;
  KeyRange range_;
  bool initial_state_;
  Duration opened_;
  Duration complete_until_ = Duration::min();
  bool has_begun_ = false;
  bool is_synced_ = false;
  std::map<std::string, KeyEvent> listed_;
  std::map<std::string, Position> positions_;
  std::map<sharding::Slot, uint64_t> last_prepared_;
  uint64_t open_command_ = 0;  // it has further events in the slot of the last one
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_WATCH_CHECKER_H_
