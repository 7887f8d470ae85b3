#include "tests/simulation/run_record.h"

#include <algorithm>

namespace flotilla::simulation {

void RunRecord::Fail(std::string what) {
  // A key in the message may hold a zero byte, at which printing would stop.
  std::ranges::replace(what, '\0', '?');
  Trace("FAILED: " + what);
  if (failure_.empty()) failure_ = std::move(what);
}

void RunRecord::Trace(std::string_view line) const {
  if (trace_ == nullptr) return;
  const double seconds = static_cast<double>(world_.now().count()) * 1e-9;
  std::fprintf(trace_, "%11.6f  %.*s\n", seconds, static_cast<int>(line.size()), line.data());
}

RunResult ResultOf(const SimWorld& world, const RunRecord& record, uint64_t faults) {
  return {.seed = world.seed(),
          .failure = record.failure(),
          .hash = world.hash(),
          .events = world.events(),
          .faults = faults,
          .virtual_time = world.now(),
          .marks = record.marks()};
}

}  // namespace flotilla::simulation
