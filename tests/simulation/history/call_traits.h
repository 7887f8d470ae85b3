// What a search for the order of calls has to know of each of them.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_CALL_TRAITS_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_CALL_TRAITS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/history/hindsight.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/history/slot_model.h"

namespace flotilla::simulation {

enum class CallRole : uint8_t {
  kIrrelevant,  // it did not happen, or says nothing
  kSees,        // changed nothing, and says what it saw
  kOrdered,     // changed something, and its version is known
  kUnordered,   // changed something perhaps, when is not known
  kOptional,    // nobody knows whether it happened at all
};

struct CallTraits {
  CallRole role = CallRole::kIrrelevant;
  // It consists of reads alone.
  bool only_reads = false;
  // The highest and the lowest that is known of its writes; there may be lower ones.
  uint64_t version = 0;
  uint64_t first_version = 0;
  // When it may have happened.
  Duration from{};
  std::optional<Duration> until;
  // Of an optional one: later it cannot have happened.
  Duration over = Duration::max();

  // The set of its keys, by number; all keys where there are too many for a set.
  uint64_t touched = 0;
  // Rows that it saw.
  struct Seen {
    size_t key = 0;
    uint64_t version = 0;
  };
  std::vector<Seen> seen;
  // Of an optional one, the one before that would do the same, if any: there is no reason to place
  // the later one first.
  std::optional<size_t> earlier_twin;
};

std::vector<CallTraits> TraitsOf(const History::Calls& calls, const Hindsight& hindsight,
                                 const SlotModel& model);

std::string Describe(const HistoryCall& call);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_CALL_TRAITS_H_
