// What the callers of a list-append workload did and saw. Every element is appended once, so the
// final lists tell the order of all writes, and a read tells which of them it follows.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_HISTORY_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_HISTORY_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"

namespace flotilla::simulation {

// What a caller knows about the effect of its call.
enum class CallFate { kCommitted, kAborted, kUnknown };

using Elements = std::vector<uint64_t>;
// The list of each key. A key that is missing has the empty list.
using ListsByKey = std::map<std::string, Elements>;

struct ListStep {
  static ListStep Append(std::string key, uint64_t element) { return {std::move(key), element}; }
  static ListStep Read(std::string key, Elements list) {
    return {std::move(key), 0, std::move(list)};
  }
  bool is_append() const { return element != 0; }

  std::string key;
  uint64_t element = 0;
  Elements list{};
};

// A transaction, or a plain call. One of unknown fate has only the reads that its conditions imply.
struct ListCall {
  Duration invoked{};
  Duration completed{};  // of a committed call
  CallFate fate = CallFate::kCommitted;
  std::vector<ListStep> steps{};
};

struct ListHistory {
  std::vector<ListCall> calls;
  ListsByKey final_lists;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_LIST_HISTORY_H_
