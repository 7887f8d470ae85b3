// Checks that every watcher gets every put exactly once, and measures how long that takes.
#ifndef FLOTILLA_BENCH_LOAD_DELIVERIES_H_
#define FLOTILLA_BENCH_LOAD_DELIVERIES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "bench/latency_histogram.h"

namespace flotilla::bench {

// Thread-safe.
class Deliveries {
 public:
  Deliveries(const Clock& clock, size_t watchers) : clock_(clock), seen_(watchers) {}

  // From now on, records the time from each Stamp to each of its deliveries.
  void RecordInto(LatencyHistogram& latencies);

  // Writes the number of a new put into its value.
  void Stamp(std::string& value);
  void Deliver(size_t watcher, std::string_view value);
  void Fail(const absl::Status& why);

  // Waits until every put so far has reached every watcher. Fails if one was delivered twice, or if
  // nothing arrives for `patience`.
  absl::Status AwaitAll(Duration patience);

 private:
  const Clock& clock_;
  Mutex mu_;
  CondVar settled_;
  std::deque<MonoTime> stamped_ ABSL_GUARDED_BY(mu_);         // by put
  std::vector<std::vector<bool>> seen_ ABSL_GUARDED_BY(mu_);  // by watcher and put
  uint64_t missing_ ABSL_GUARDED_BY(mu_) = 0;
  LatencyHistogram* latencies_ ABSL_GUARDED_BY(mu_) = nullptr;
  absl::Status failure_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_DELIVERIES_H_
