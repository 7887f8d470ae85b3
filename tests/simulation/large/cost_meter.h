// Counts the messages, bytes and CPU time of each machine in a simulated world. The CPU time is
// real, and includes the simulator's work for the machine's own calls. Nothing in the world depends
// on it, so a run can still be repeated from its seed.
#ifndef FLOTILLA_TESTS_SIMULATION_LARGE_COST_METER_H_
#define FLOTILLA_TESTS_SIMULATION_LARGE_COST_METER_H_

#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "tests/simulation/machine/sim_network.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::simulation {

// Messages and bytes count at the sender and at the receiver.
struct Cost {
  double messages = 0;
  double bytes = 0;
  double cpu_ms = 0;

  Cost operator+(const Cost& other) const {
    return {messages + other.messages, bytes + other.bytes, cpu_ms + other.cpu_ms};
  }
  Cost operator/(double by) const { return {messages / by, bytes / by, cpu_ms / by}; }
};

// Returns the CPU time that this thread has used.
double ThreadCpuMs();

class CostMeter {
 public:
  // Both outlive the meter.
  CostMeter(SimWorld& world, SimNetwork& network);
  ~CostMeter();
  CostMeter(const CostMeter&) = delete;
  CostMeter& operator=(const CostMeter&) = delete;

  // Returns each machine's cost during `run`.
  std::vector<Cost> Measure(absl::FunctionRef<void()> run);

  // Reading the CPU time is slow, so outside Measure only this machine's events are timed.
  void Follow(NodeIndex machine) { followed_ = machine; }
  // Returns the CPU time of the longest such event since the last call.
  double TakeLongestEventMs() { return std::exchange(longest_event_ms_, 0); }

 private:
  void Run(Event& event);

  SimWorld& world_;
  SimNetwork& network_;
  std::vector<Cost> costs_;  // empty outside Measure
  NodeIndex followed_ = kWorldNode;
  double longest_event_ms_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_LARGE_COST_METER_H_
