// What answers without versions say of the order: a value that only one write can have made does
// not come back once it is replaced, so whoever saw it came before.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_AWAITED_VALUES_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_AWAITED_VALUES_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "tests/simulation/history/call_traits.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/history/slot_model.h"

namespace flotilla::simulation {

class AwaitedValues {
 public:
  AwaitedValues(const History::Calls& calls, const std::vector<CallTraits>& traits,
                const SlotModel& model);

  void OnPlaced(size_t call) {
    for (const size_t value : seen_by_[call]) --awaited_by_[value];
  }
  void OnUndone(size_t call) {
    for (const size_t value : seen_by_[call]) ++awaited_by_[value];
  }

  // Whether somebody still has to see what this write replaces.
  bool IsAwaited(const SlotState& before, const SlotState& after) const;

 private:
  // A key, and a hash of its value or what stands for none.
  using Place = std::pair<size_t, uint64_t>;

  // By place: how many writes may have made it so.
  static absl::flat_hash_map<Place, size_t> OriginsIn(const History::Calls& calls,
                                                      const SlotModel& model);

  absl::flat_hash_map<Place, size_t> values_;  // those that do not come back, numbered
  std::vector<size_t> awaited_by_;             // by value: how many calls
  std::vector<std::vector<size_t>> seen_by_;   // by call: values
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_AWAITED_VALUES_H_
