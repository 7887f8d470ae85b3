// A WatchJudge follows one consumer of a watch through the true history, and treats cursors as
// opaque. A copy stands for the cursor of the last response: a watch that resumes from that cursor
// continues with the copy. Every check returns the broken promise, or an empty text.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_WATCH_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_WATCH_JUDGE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/coordination/change_history.h"

namespace flotilla::simulation {

// A response of a watch.
struct WatchReport {
  std::vector<KeyChange> events;
  bool has_cursor = true;
  bool synced = true;
  bool partial = false;
  bool reset = false;
  // By lag_ms, every change from before this time has been reported.
  std::optional<Duration> complete_until;
};

// The version of each key that exists.
using KeyVersions = std::map<std::string, uint64_t>;

class WatchJudge {
 public:
  // The watch is opened `now`, without a cursor. The history outlives the judge and its copies.
  WatchJudge(const ChangeHistory& history, WatchedRange range, bool initial_state, Duration now);

  std::string OnResponse(const WatchReport& report);
  std::string OnCompacted() const;

  // Names a change from before `time` that the consumer is still owed.
  std::string Owed(Duration time) const;
  // Compares the initial state and the events with the final rows of all ranges.
  std::string CompareWith(const KeyVersions& rows) const;
  Duration complete_until() const { return complete_until_; }

 private:
  struct Position {
    // The indexes of the steps that may come next, in ascending order. There are several until the
    // slot's first event shows where the watch began.
    std::vector<size_t> next{0};
    // What the step before `next` has yet to deliver.
    std::vector<KeyChange> remaining;
    uint64_t version = 0;  // of the last event
    uint64_t command = 0;  // of the last event
  };
  using Steps = std::vector<ChangeHistory::Step>;

  std::string OnListing(const WatchReport& report);
  bool WasWritten(const KeyChange& event) const;
  std::string LocateListing(sharding::Slot slot, const ChangeHistory::OfSlot& of_slot);
  void BeginAnywhere();
  std::string OnEvent(const KeyChange& event);
  std::string BeginStep(const Steps& steps, Position& position, const KeyChange& event) const;
  // Returns the first step from `index` on that changes the range, or the number of steps.
  size_t NextInRange(const Steps& steps, size_t index) const;
  void Store(const KeyChange& event);

  const ChangeHistory* history_;
  WatchedRange range_;
  bool initial_state_;
  Duration opened_;
  // The cursor is known to be behind no change from before this time.
  Duration complete_until_;
  bool has_begun_ = false;
  bool is_synced_ = false;
  std::map<sharding::Slot, Position> positions_;
  uint64_t last_command_ = 0;
  KeyVersions rows_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_WATCH_JUDGE_H_
