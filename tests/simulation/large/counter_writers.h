// Increments one counter in every slot through the client library, and checks each result. A write
// that fails, is lost or takes effect twice counts as a failure.
#ifndef FLOTILLA_TESTS_SIMULATION_LARGE_COUNTER_WRITERS_H_
#define FLOTILLA_TESTS_SIMULATION_LARGE_COUNTER_WRITERS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/random.h"
#include "client/calls/operation.h"
#include "sharding/slot.h"
#include "tests/simulation/cluster/clients/sim_client.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

// Makes one call with the library's default timeout.
void CallThrough(SimClient& client, client::Operation operation,
                 std::function<void(StatusOr<client::Result>)> done);

class CounterWriters {
 public:
  // The client and the record outlive the writers. The first failure fails the record.
  CounterWriters(SimClient& client, RunRecord& record, Random random);

  // A few callers write to random slots, until Pause.
  void Resume();
  void Pause() { paused_ = true; }
  bool resting() const { return callers_ == 0; }

  // Writes to each of these slots once, all at the same time.
  void WriteTo(const std::vector<sharding::Slot>& slots);
  // Scans all counters and compares them with the writes. Precondition: no write is in flight.
  void CheckAll();
  // Whether those two have finished.
  bool done() const { return unfinished_ == 0; }

  uint64_t acknowledged() const { return acknowledged_; }
  uint64_t failures() const { return failures_; }

 private:
  struct Counter {
    std::string key;
    int64_t begun = 0;
    int64_t acknowledged = 0;
  };

  void KeepWriting();
  void Increment(Counter& counter, std::function<void()> done);
  void CheckFrom(std::string page_token, size_t found);
  void Fail(std::string what);

  SimClient& client_;
  RunRecord& record_;
  Random random_;
  std::vector<Counter> counters_;  // by slot
  bool paused_ = true;
  int callers_ = 0;
  size_t unfinished_ = 0;
  uint64_t acknowledged_ = 0;
  uint64_t failures_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_LARGE_COUNTER_WRITERS_H_
