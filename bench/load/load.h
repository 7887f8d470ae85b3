// Drives a store, and measures what happens between a warm-up and the end. In a closed loop each
// caller waits for its answer. In an open loop operations start at a fixed rate.
#ifndef FLOTILLA_BENCH_LOAD_LOAD_H_
#define FLOTILLA_BENCH_LOAD_LOAD_H_

#include <sys/types.h>

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "bench/latency_histogram.h"
#include "bench/load/store.h"
#include "bench/load/workload.h"

namespace flotilla::bench {

// What a caller is.
enum class CallStyle : uint8_t {
  kThreads,  // a thread that waits in a synchronous call
  kEvents,   // a chain of asynchronous calls, each started by the answer to the one before
};

struct LoadOptions {
  CallStyle style = CallStyle::kThreads;
  int callers = 256;
  // Above zero the loop is open, and `style` and `callers` are unused. Latency then counts from
  // the moment at which an operation was due, so a stall shows in full.
  double per_second = 0;
  // Above zero the load makes so many operations, without a warm-up. Its single seconds are
  // reported up to `measured`.
  uint64_t operations = 0;
  // Loads with the same seed draw the same keys, so the first would warm the caches for the second.
  uint32_t seed = 0;
  Duration warm_up = std::chrono::seconds(2);
  Duration measured = std::chrono::seconds(5);
  std::vector<pid_t> servers;  // whose CPU time is charged to the operations
};

// Of the measured span alone.
struct LoadResult {
  MonoTime begin;
  Duration span{0};
  uint64_t failures = 0;
  uint64_t unmeasured_failures = 0;       // before and after the span
  absl::Status first_failure;             // of either kind
  LatencyHistogram latencies;             // of the operations that succeeded
  std::deque<LatencyHistogram> seconds;   // the same for each whole second
  Duration longest_gap{0};                // between two successes
  uint64_t started = 0;                   // operations, with those of the warm-up
  Duration server_cpu{0};                 // all servers together
  Duration generator_cpu{0};              // this process
  std::map<std::string, double> figures;  // what a special load adds to the report
};

// Returns when every caller has had its last answer. kNotFound when a server is gone.
absl::Status RunLoad(Store& store, const Workload& workload, const LoadOptions& options,
                     LoadResult* result);

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_LOAD_H_
