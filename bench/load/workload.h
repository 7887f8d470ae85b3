// Which operations the callers of a load send: kinds, keys and values, drawn from a seed.
#ifndef FLOTILLA_BENCH_LOAD_WORKLOAD_H_
#define FLOTILLA_BENCH_LOAD_WORKLOAD_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/random.h"
#include "bench/load/store.h"

namespace flotilla::bench {

enum class KeyChoice : uint8_t {
  kUniform,
  kZipfian,  // a few scattered keys get most calls
  kLatest,   // like kZipfian, and the newest keys are the popular ones
  kInOrder,  // each key in turn
};

// The kinds of operations in a load.
struct Mix {
  Operation::Kind usual = Operation::Kind::kPut;
  Operation::Kind other = Operation::Kind::kPut;
  uint64_t other_percent = 0;
  KeyChoice keys = KeyChoice::kUniform;
  bool puts_insert = false;  // each put makes a new key
};

// By name: put, get, batch, scan, fill, and ycsb-a to ycsb-f (Cooper et al., SoCC 2010).
const std::map<std::string, Mix>& Mixes();

struct WorkloadOptions {
  Mix mix;
  size_t key_bytes = 16;
  size_t value_bytes = 256;
  uint64_t keys = 100'000;
};

// Thread-safe, given a Random per caller.
class Workload {
 public:
  static constexpr uint64_t kBatchKeys = 16;
  static constexpr uint64_t kScanRowsMax = 100;

  explicit Workload(const WorkloadOptions& options);

  Operation Draw(Random& random) const;

 private:
  uint64_t DrawKey(Random& random) const;
  // Rank 0 is the most popular.
  uint64_t DrawRank(Random& random) const;
  std::string Value(Random& random) const;

  const WorkloadOptions options_;
  // Values are cut from this: random, so that no store wins by compressing them.
  std::string noise_;
  // For each rank, the summed weight of the ranks up to it.
  std::vector<uint64_t> rank_weights_;
  // Counts the keys that were inserted or drawn in order.
  mutable std::atomic<uint64_t> counter_{0};
};

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_WORKLOAD_H_
