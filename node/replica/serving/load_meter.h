// Measures the load on a shard's leader, window by window: the number of requests, and the slots of
// a random sample of them. A change of leader, term or slot range restarts the measurement, because
// older readings no longer apply.
#ifndef FLOTILLA_NODE_REPLICA_SERVING_LOAD_METER_H_
#define FLOTILLA_NODE_REPLICA_SERVING_LOAD_METER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/ids.h"
#include "base/random.h"
#include "node/peer/load_sample.h"
#include "node/requests/request_rate.h"

namespace flotilla::node {

// One leadership of one version of the shard.
struct LeaderTerm {
  Term term;  // none: it does not lead
  uint64_t shard_version = 0;
  friend bool operator==(const LeaderTerm&, const LeaderTerm&) = default;
};

struct LoadReading {
  uint64_t window = 0;  // counts those of the term, from 1; 0: nothing was measured yet
  uint64_t per_second = 0;
  LoadSample sample;
};

class LoadMeter {
 public:
  // nullopt: the request is for no single slot.
  using SlotOf = absl::FunctionRef<std::optional<sharding::Slot>()>;

  // `samples`: whether to sample the requests' slots.
  LoadMeter(Random random, bool samples, MonoTime now)
      : random_(random), samples_(samples), rate_(now) {}

  void set_samples(bool samples) { samples_ = samples; }
  // A request is served. `slot_of` is called for the few that are picked.
  void Count(SlotOf slot_of);
  // Call more often than once per window, and soon after the term has changed.
  void Tick(MonoTime now, const LeaderTerm& leader_term);
  // The last whole window of this term.
  LoadReading Read(const LeaderTerm& leader_term) const;

 private:
  Random random_;
  bool samples_;
  LeaderTerm leader_term_;
  RequestRate rate_;
  uint64_t counted_ = 0;
  // Every request of the window so far is among these with the same probability (Vitter's algorithm
  // R). Invariant: as many as were counted, or LoadSample::kMaxPicked.
  std::vector<std::optional<sharding::Slot>> picked_;
  LoadReading reading_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_LOAD_METER_H_
