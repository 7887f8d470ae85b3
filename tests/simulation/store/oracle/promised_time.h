// PromisedTime says how quickly keys may age in a run (decision 25).
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_PROMISED_TIME_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_PROMISED_TIME_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation::store {

class PromisedTime {
 public:
  // The run outlives this object.
  PromisedTime(const ClusterRun& run, bool has_one_wrong_clock)
      : run_(run), has_one_wrong_clock_(has_one_wrong_clock) {}

  // This much time has passed at once, while all machines were off.
  void OnSkipped(Duration time) { skipped_ += time; }

  Duration AtSending() const {
    Duration time = run_.world.now();
    time += time / 1'000'000 * drift_ppm();
    for (const auto& machine : run_.host->machines())
      time += GainOfRestart() * static_cast<int64_t>(machine->life());
    return time + skipped_;
  }
  // Each node may have restarted just before a write, and add its outage behind it. Nothing is
  // promised if a majority of the clocks may be wrong.
  Duration AtTick() const {
    if (GoesByMajority() && drift_ppm() > 0) return Duration::max();
    return AtSending() + GainOfRestart() * run_.options.machines();
  }

  // If this is above 0, all wall clocks may jump too.
  int64_t drift_ppm() const {
    const NemesisOptions& nemesis = run_.options.nemesis;
    return nemesis.clock == Duration::zero() ? 0 : int64_t{nemesis.clock_error_ppm} + 1;
  }
  // The true time in which the slowest clock counts these milliseconds, up to an hour.
  Duration LongestTime(uint64_t ms) const {
    return std::chrono::microseconds(
        std::min<uint64_t>(ms, 3'600'000) * 1'000'000'000 / (1'000'000 - drift_ppm()) + 1);
  }
  bool HasTrueClocks() const { return drift_ppm() == 0 && !has_one_wrong_clock_; }
  // Outages count by the majority of the wall clocks.
  bool GoesByMajority() const { return !run_.options.node.expiry_outage_max.has_value(); }

 private:
  // A true wall clock, or a majority, errs only by rounding.
  Duration GainOfRestart() const {
    constexpr Duration kRounding = std::chrono::milliseconds(1);
    const Duration most = run_.options.node.expiry_outage_max.value_or(kRounding);
    return HasTrueClocks() ? std::min(most, kRounding) : most;
  }

  const ClusterRun& run_;
  const bool has_one_wrong_clock_;
  Duration skipped_{0};
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_ORACLE_PROMISED_TIME_H_
