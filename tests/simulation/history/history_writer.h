// Histories as JSON lines, for checkers that run later or elsewhere (docs/history-format.md).
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_WRITER_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <cstdio>

#include "tests/simulation/history/history.h"

namespace flotilla::simulation {

struct HistoryOrigin {
  uint64_t seed = 0;
  // What the store takes; an append beyond it is refused.
  size_t value_bytes_max = 1 << 20;
};

// With all that was asked and answered, so that it can be judged as strictly as `history` itself.
void WriteHistory(const History& history, const HistoryOrigin& origin, std::FILE* out);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_WRITER_H_
