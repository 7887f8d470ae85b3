// Loads on Flotilla's transactions and snapshot reads. They fill a LoadResult as RunLoad does, and
// each says what it counts as an operation.
#ifndef FLOTILLA_BENCH_LOAD_TXN_LOADS_H_
#define FLOTILLA_BENCH_LOAD_TXN_LOADS_H_

#include <cstddef>

#include "absl/status/status.h"
#include "bench/load/load.h"
#include "flotilla/kv_client.h"

namespace flotilla::bench {

// Each caller is a thread that moves money between two of so many accounts with Transact. An
// operation is a committed transfer. Fails unless each final balance matches the transfers. Adds
// the figures `starved_callers` (those without a commit in the measured span), `slowest_share` (the
// slowest caller's commits divided by the mean) and `attempts` (runs of the function per commit).
absl::Status RunTransferLoad(KvClient& client, size_t accounts, LoadOptions options,
                             LoadResult* result);

// One writer in each shard puts without a pause, while snapshot scans read their keys. An operation
// is a scan, and its latency is that of the slowest put that overlapped it. Adds the figure
// `baseline_p50_ms`, the same median for an equally long time just before each scan.
absl::Status RunSnapshotLoad(KvClient& client, const LoadOptions& options, LoadResult* result);

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_TXN_LOADS_H_
