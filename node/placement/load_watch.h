// Tracks each shard's load from its leader's reports. The metadata leader smooths the readings,
// because a single window is noisy, and drops them when it loses leadership.
//
// There are two averages. A split is permanent and needed soon, so it uses the mean over one span,
// half a minute. Leadership must not flap when load swings within minutes, so transfers use a slow
// average over ten spans.
#ifndef FLOTILLA_NODE_PLACEMENT_LOAD_WATCH_H_
#define FLOTILLA_NODE_PLACEMENT_LOAD_WATCH_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "node/peer/metadata_messages.h"
#include "sharding/planner/cluster_view.h"

namespace flotilla::node {

class LoadWatch {
 public:
  explicit LoadWatch(Duration span) : span_(span) {}

  // Call on every balancer pass with the current reports. Each window is counted once.
  void Note(const std::map<ShardId, ShardReport>& shards, MonoTime now);
  void Forget() { shards_.clear(); }

  // Requests per second. nullopt until the shard, with the slot range that it has now, was measured
  // for most of the last span.
  std::optional<uint64_t> Recent(ShardId shard) const;
  // The part of Recent that is single-slot requests. Only sampled load counts.
  uint64_t Divisible(ShardId shard) const;
  // The load by slot, in relative units. Ascending.
  std::vector<sharding::SlotSample> Samples(ShardId shard) const;
  // The slow average. nullopt until it covers several spans, and whenever Recent is nullopt.
  std::optional<uint64_t> Steady(ShardId shard) const;

 private:
  struct Reading {
    MonoTime at;
    uint64_t per_second = 0;
    LoadSample sample;
  };
  struct Measured {
    sharding::SlotRange slot_range;
    uint64_t shard_version = 0;
    Term term;
    uint64_t window = 0;         // the last one that was counted, of this term and version
    std::deque<Reading> recent;  // not older than a span
    double steady = 0;
    Duration measured_for{0};
  };

  void Note(const ShardReport& shard, Measured& measured, MonoTime now) const;
  const Measured* Find(ShardId shard) const;

  const Duration span_;
  std::map<ShardId, Measured> shards_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_LOAD_WATCH_H_
