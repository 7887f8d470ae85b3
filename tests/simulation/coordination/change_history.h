// A ChangeHistory holds every true change of every slot, and what the shards have discarded of
// their own histories. It only grows.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_CHANGE_HISTORY_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_CHANGE_HISTORY_H_

#include <cstdint>
#include <map>
#include <vector>

#include "tests/simulation/coordination/applied_command.h"

namespace flotilla::simulation {

class ChangeHistory {
 public:
  // What one command did in one slot.
  struct Step {
    uint64_t command = 0;  // counts from 1 over all shards
    Duration time{};
    uint64_t revision_before = 0;
    uint64_t revision_after = 0;
    std::vector<KeyChange> changes;
  };
  struct OfSlot {
    std::vector<Step> steps;
    uint64_t clock_ms = 0;  // of the slot's shard, now
  };
  // A shard has trimmed its history of the range, or let the range lapse, up to this time.
  struct Loss {
    WatchedRange range;
    Duration up_to{};
  };

  void Add(const AppliedCommand& command) {
    ++commands_;
    for (const KeyChange& change : command.changes) {
      std::vector<Step>& steps = slots_[sharding::SlotOf(change.key)].steps;
      if (steps.empty() || steps.back().command != commands_) {
        steps.push_back({commands_, command.time, command.revision_before, command.revision_after});
      }
      steps.back().changes.push_back(change);
    }
    for (auto& [slot, of_slot] : slots_) {
      if (command.arc.Contains(slot)) of_slot.clock_ms = command.clock_ms;
    }
  }
  void Add(const Loss& loss) { losses_.push_back(loss); }

  const std::map<sharding::Slot, OfSlot>& slots() const { return slots_; }
  const std::vector<Loss>& losses() const { return losses_; }

 private:
  std::map<sharding::Slot, OfSlot> slots_;
  std::vector<Loss> losses_;
  uint64_t commands_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_CHANGE_HISTORY_H_
