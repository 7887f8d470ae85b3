// Histories of one slot as a correct store gives them, for tests of those who judge them: calls
// overlap, take effect at some moment, and of some nobody hears, whether or not they happened.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_RANDOM_HISTORY_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_RANDOM_HISTORY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/history/history.h"

namespace flotilla::simulation {

struct RandomHistoryOptions {
  size_t calls = 200;
  uint32_t clients = 8;
  uint64_t lost_percent = 5;   // of answers; half of those calls happen, perhaps much later
  uint64_t stale_percent = 5;  // of reads
  size_t value_bytes_max = 200;
};

class RandomHistory {
 public:
  RandomHistory(uint64_t seed, const RandomHistoryOptions& options)
      : options_(options), random_(seed) {}

  History::Calls Make();

 private:
  struct Row {
    std::string value;
    uint64_t version = 0;
    uint64_t created_version = 0;
  };
  using Rows = std::map<std::string, Row>;

  HistoryCall Draw();
  Operation DrawWrite();
  std::string DrawKey();
  RowCondition DrawCondition();
  std::string NewValue();

  void Execute(HistoryCall& call);
  bool Holds(const RowCondition& condition) const;
  Refusal Execute(Operation& op);
  Refusal Write(Operation& op, std::string value, bool keeps_created_version);
  static void Read(const Rows& rows, Operation& op);

  const RandomHistoryOptions options_;
  Random random_;
  uint64_t values_ = 0;
  uint64_t revision_ = 0;
  Rows rows_;
  // For stale reads: what there was at each time.
  std::map<Duration, Rows> past_;
};

// Makes what a client was told a little wrong, in one way or another. False: there is nothing to it
// that could be wrong.
bool Falsify(Operation& op, uint64_t how);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_RANDOM_HISTORY_H_
