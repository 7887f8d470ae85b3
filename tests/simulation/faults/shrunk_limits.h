// While a ShrunkLimits lives, some of the product's limits (base/limit.h) have smaller values. A
// world makes one before its first node, and keeps it until its last has gone. One at a time.
//
// A limit's value depends only on the seed and on its own definition, so a new limit leaves the
// others as they were. Each has a number, by which a run can skip it like a fault (shrink.h).
#ifndef FLOTILLA_TESTS_SIMULATION_FAULTS_SHRUNK_LIMITS_H_
#define FLOTILLA_TESTS_SIMULATION_FAULTS_SHRUNK_LIMITS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "base/limit.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

class ShrunkLimits {
 public:
  struct Choice {
    const LimitEntry* limit = nullptr;
    int64_t value = 0;
    uint64_t number = 0;  // above those of all faults
    std::string text{};
  };
  // In the order of their names. A third of the seeds shrink nothing.
  static std::vector<Choice> ChoicesOf(uint64_t seed);

  // Uses the request's seed, trace and skipped faults.
  explicit ShrunkLimits(const RunRequest& request);
  // Divides every large size by `scale` instead, which keeps the product's proportions.
  explicit ShrunkLimits(int64_t scale);
  ~ShrunkLimits();
  ShrunkLimits(const ShrunkLimits&) = delete;
  ShrunkLimits& operator=(const ShrunkLimits&) = delete;

 private:
  std::vector<Choice> choices_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_FAULTS_SHRUNK_LIMITS_H_
