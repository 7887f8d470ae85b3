// Which operations the callers of a load send: kinds, keys and values, drawn from a seed.
#ifndef FLOTILLA_BENCH_LOAD_WORKLOAD_H_
#define FLOTILLA_BENCH_LOAD_WORKLOAD_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "bench/load/store.h"
#include "bench/load/value_pool.h"

namespace flotilla::bench {

enum class KeyChoice : uint8_t {
  kUniform,
  kZipfian,  // a few scattered keys get most calls
  kLatest,   // like kZipfian, and the newest keys are the popular ones
  kInOrder,  // each key in turn
  kNew,      // each key once, in an order that is scattered over all keys of that size
};

// A new cluster divides the slots evenly among so many shards.
inline constexpr size_t kDefaultShards = 16;
// From 0.
size_t DefaultShardOf(std::string_view key);

// Whether a batch is of two different keys without a hash tag. The load must have such keys.
enum class Pairs : uint8_t { kNone, kOfAnyShards, kOfTwoShards };

// The kinds of operations in a load.
struct Mix {
  Operation::Kind usual = Operation::Kind::kPut;
  Operation::Kind other = Operation::Kind::kPut;
  uint64_t other_percent = 0;
  KeyChoice keys = KeyChoice::kUniform;
  bool puts_insert = false;  // each put makes a new key
  Pairs pairs = Pairs::kNone;
};

// By name: put, get, replace, batch, txn2, scan, fill, insert, and ycsb-a to ycsb-f (Cooper et al.,
// SoCC 2010).
const std::map<std::string, Mix>& Mixes();

struct WorkloadOptions {
  Mix mix;
  size_t key_bytes = 16;
  size_t value_bytes = 256;
  uint64_t keys = 100'000;
  uint64_t first_key = 0;  // added to the number of each key, which keeps two loads apart
  ValueKind values = ValueKind::kNoise;
  std::chrono::milliseconds ttl{0};  // of all that is written; zero: none
  // Above 1, a fill writes batches of so many keys. They have no slot in common, so only etcd takes
  // them.
  uint64_t fill_batch = 1;
};

// Thread-safe, given a Random per caller.
class Workload {
 public:
  static constexpr uint64_t kBatchKeys = 16;
  static constexpr uint64_t kScanRowsMax = 100;

  explicit Workload(const WorkloadOptions& options);

  Operation Draw(Random& random) const;
  // After so many operations a fill has written every key. Zero for other mixes, which have no end.
  uint64_t Length() const;

 private:
  uint64_t DrawKey(Random& random) const;
  // Rank 0 is the most popular.
  uint64_t DrawRank(Random& random) const;
  std::string DrawPartner(const std::string& key, Random& random) const;
  Operation DrawFillBatch(Random& random) const;
  std::string KeyOf(uint64_t number) const;

  const WorkloadOptions options_;
  const ValuePool values_;
  // For each rank, the summed weight of the ranks up to it.
  std::vector<uint64_t> rank_weights_;
  // Counts the keys that were inserted or drawn in order.
  mutable std::atomic<uint64_t> counter_{0};
};

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_WORKLOAD_H_
