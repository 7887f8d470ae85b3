// Loads on watches, leases and locks. They fill a LoadResult as RunLoad does, and each says what it
// counts as an operation.
#ifndef FLOTILLA_BENCH_LOAD_COORDINATION_LOADS_H_
#define FLOTILLA_BENCH_LOAD_COORDINATION_LOADS_H_

#include <cstddef>
#include <memory>
#include <string>

#include "bench/load/coordinator.h"
#include "bench/load/load.h"

namespace flotilla::bench {

struct WatchLoad {
  std::string key;
  std::string end;  // empty: only `key`
  size_t watchers = 1;
  // The one caller sends a put only when all watchers have the one before.
  bool awaits_events = false;
  bool share_streams = false;
};

// Watches the puts of `workload`. An operation is an event that has reached a watcher, its latency
// counts from the start of its put, and the span ends with the last event. Fails unless every
// watcher gets every put once.
absl::Status RunWatchLoad(Store& store, std::unique_ptr<Coordinator> coordinator,
                          const WatchLoad& watches, const Workload& workload, LoadOptions options,
                          LoadResult* result);

struct IdleWatches {
  size_t watchers = 1;
  bool of_prefixes = false;
  bool share_streams = false;
};

// Opens watches on different keys, or prefixes, and leaves them idle. An operation is the opening
// of one, but the span and the CPU time begin after the warm-up.
absl::Status RunIdleWatches(std::unique_ptr<Coordinator> coordinator, const IdleWatches& watches,
                            const LoadOptions& options, LoadResult* result);

// Renews so many leases in turn.
absl::Status RunRenewalLoad(Coordinator& coordinator, size_t leases, const LoadOptions& options,
                            LoadResult* result);

// All callers compete for one lock. An operation acquires and releases it. Fails unless each token
// is higher than the one before.
absl::Status RunLockLoad(Coordinator& coordinator, const LoadOptions& options, LoadResult* result);

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_COORDINATION_LOADS_H_
