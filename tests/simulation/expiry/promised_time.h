// PromisedTime says how quickly keys may age in a run, and how quickly they must (decision 25).
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_PROMISED_TIME_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_PROMISED_TIME_H_

#include <algorithm>
#include <chrono>
#include <optional>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/expiry/key_judge.h"

namespace flotilla::simulation {

class PromisedTime {
 public:
  // The run outlives this object.
  explicit PromisedTime(const ClusterRun& run) : run_(run) {}

  // Every shard has a working leader. From the first call on, all time counts.
  void OnSettled() {
    if (!counts_since_.has_value()) counts_since_ = run_.world.now();
    settled_ = true;
  }
  // Keys may outstay their deadlines until the cluster has settled again.
  void OnDisturbed() { settled_ = false; }
  // This much time has passed at once, while all machines were off.
  void OnSkipped(Duration time) { skipped_ += time; }

  ClockBounds AtSending() const { return {Fast(), settled_ ? Slow() : Duration::zero()}; }
  // Each node may have restarted just before the write, and add its outage behind it.
  ClockBounds AtAnswer() const {
    return {Fast() + GainOfRestart() * run_.options.nodes, Slow() + kLatenessMax};
  }

  bool HasTrueClocks() const { return run_.options.nemesis.clock == Duration::zero(); }
  // Outages count by the majority of the wall clocks. At most one is wrong, and none drifts.
  bool GoesByMajority() const { return !run_.options.node.expiry_outage_max.has_value(); }

 private:
  // This covers the pause between two reaps, and the simulated delays of a commit and a split.
  static constexpr Duration kLatenessMax = std::chrono::milliseconds(300);

  // A true wall clock, or a majority, errs only by rounding.
  Duration GainOfRestart() const {
    constexpr Duration kRounding = std::chrono::milliseconds(1);
    const Duration most = run_.options.node.expiry_outage_max.value_or(kRounding);
    return HasTrueClocks() ? std::min(most, kRounding) : most;
  }

  Duration Fast() const {
    Duration time = run_.world.now();
    if (!HasTrueClocks() && !GoesByMajority())
      time += time * run_.options.nemesis.clock_error_ppm / 1'000'000;
    for (const auto& machine : run_.host->machines())
      time += GainOfRestart() * static_cast<int64_t>(machine->life());
    return time + skipped_;
  }

  Duration Slow() const {
    return run_.world.now() - counts_since_.value_or(run_.world.now()) + skipped_;
  }

  const ClusterRun& run_;
  std::optional<Duration> counts_since_;
  Duration skipped_{0};
  bool settled_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_PROMISED_TIME_H_
