// Estimates how often the clients of this node use each key, from a sample of their requests.
//
// A request passes one gateway, whichever replicas serve it. So the estimates of all nodes add up,
// and splits and elections do not disturb them. A window begins by sampling every request, and
// halves that rate whenever it has done a fixed amount of work. The cost therefore grows with the
// logarithm of the load, and there is no timer.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_KEY_SAMPLER_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_KEY_SAMPLER_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/clock.h"
#include "base/random.h"
#include "server/core/access/guard.h"
#include "server/core/codec/client_operation.h"

namespace flotilla::server {

struct KeyRate {
  std::string key;
  double reads_per_second = 0;
  double writes_per_second = 0;
  uint32_t database = 0;

  friend bool operator==(const KeyRate&, const KeyRate&) = default;
};

// Lives on the node's executor.
class KeySampler {
 public:
  // The rates cover the current window and the one before it.
  static constexpr Duration kWindow = std::chrono::seconds(5);
  // A window that exceeds one of these forgets the rarer half of its keys.
  static constexpr size_t kMaxKeys = 2048;
  static constexpr size_t kMaxBytes = 1 << 20;

  // The guard may be null. A use that it would deny is not counted, because it reaches no shard.
  explicit KeySampler(const Guard* guard) : guard_(guard) {}

  // Precondition: the operation has a read or a write.
  void Count(const ClientOperation& operation) {
    if (Picks(operation.answer.received)) Sample(operation);
  }
  // Counts a read of each key. Scripts share their reads or skip them, so Count leaves those out.
  void CountScript(std::span<const std::string> keys, uint32_t database, std::string_view user,
                   MonoTime now);

  // Returns the keys with enough samples for an estimate, in key order.
  std::vector<KeyRate> Rates(MonoTime now) const;

 private:
  struct Tally {
    double reads = 0;
    double writes = 0;
    double variance = 0;  // of their sum
    uint64_t last_sample = 0;
    double uses_in_last_sample = 0;

    double total() const { return reads + writes; }
  };
  struct Window {
    void ForgetRareKeys();

    MonoTime end = MonoTime::min();
    uint64_t stride = 1;  // each sample stands for this many requests
    size_t work = 0;      // since the stride has last doubled
    size_t key_bytes = 0;
    absl::flat_hash_map<std::pair<std::string, uint32_t>, Tally> tallies{};  // by key and database
  };

  bool Picks(MonoTime now) {
    if (now >= current_.end) BeginWindow(now);
    return --until_sample_ == 0;
  }
  void BeginWindow(MonoTime now);
  void Sample(const ClientOperation& operation);
  void Add(const kv::KeyUse& use, uint32_t database, std::string_view user);
  void EndSample(size_t decoded_bytes);

  const Guard* const guard_;
  // It only keeps the samples out of step with periodic loads, so a fixed seed will do.
  Random random_{1};
  uint64_t until_sample_ = 1;
  uint64_t sample_number_ = 1;
  Window current_;
  Window previous_;  // ends where the current one begins, or is empty
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_KEY_SAMPLER_H_
