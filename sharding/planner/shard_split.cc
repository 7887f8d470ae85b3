#include "sharding/planner/shard_split.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <set>
#include <tuple>
#include <vector>

#include "sharding/planner/planner_phases.h"

namespace flotilla::sharding {

namespace {

// A split that leaves more than this on one side relieves nobody: the rest is one hot slot, which
// further splits would only cut free of its neighbours.
constexpr uint64_t kLargestSidePercent = 90;

uint64_t Distance(uint64_t a, uint64_t b) { return a < b ? b - a : a - b; }

struct Cut {
  uint64_t difference = 0;   // between the two sides
  uint64_t from_middle = 0;  // of the slot range: between two samples any slot would do
  uint32_t at = 0;
  friend auto operator<=>(const Cut&, const Cut&) = default;
};

// How far a shard is over its limits, in percent; 100 or less: not at all.
uint64_t Excess(uint64_t value, uint64_t limit) {
  return limit == 0 ? 0 : value / limit * 100 + value % limit * 100 / limit;
}

// The metadata shard has a number of replicas of its own, and no slots.
bool HoldsKeys(const PlacedShard& shard) { return !shard.view->wanted.has_value(); }

// Counts the shards that there will be once the pending splits are done.
uint64_t CountShards(const Placement& placement) {
  uint64_t shards = 0;
  for (const PlacedShard& shard : placement.shards()) {
    if (HoldsKeys(shard)) shards += shard.splitting ? 2 : 1;
  }
  return shards;
}

uint64_t CountServingNodes(const Placement& placement) {
  return static_cast<uint64_t>(std::ranges::count_if(placement.nodes(), &PlacedNode::Accepts));
}

// Counts the halves of unfinished splits on a node. Those without a majority do no work.
uint64_t CountHalves(const Placement& placement, const PlacedNode& node) {
  uint64_t halves = 0;
  for (const ShardIndex index : node.shards) {
    const PlacedShard& shard = placement.shards()[index];
    if (shard.splitting) {
      halves += 2;
    } else if (shard.view->sweeping && placement.Margin(shard) >= 0) {
      ++halves;
    }
  }
  return halves;
}

uint64_t SplitsAllowedFor(const PlacedShard& shard, const PlannerOptions& options, SplitBy by) {
  const uint64_t most = options.max_splits_per_node;
  if (by == SplitBy::kLoad) return most;
  const uint64_t multiples = std::min(shard.bytes / options.split_bytes, most);
  return std::min(multiples * options.max_size_splits_per_node, most);
}

bool MayBeSplit(const Placement& placement, const PlacedShard& shard, uint64_t splits_per_node) {
  if (!placement.CanChange(shard) || shard.view->kept_whole || shard.view->divergent) return false;
  return std::ranges::none_of(shard.replicas, [&](const PlacedReplica& replica) {
    const PlacedNode& node = placement.nodes()[replica.node];
    // Both halves rewrite their tables before the disk gets any space back.
    return node.disk_low || CountHalves(placement, node) / 2 >= splits_per_node;
  });
}

bool HasAllShards(const Placement& placement, const PlannerOptions& options) {
  return placement.shards().size() + placement.splits() >= options.max_shards;
}

}  // namespace

uint64_t SplitSizeFor(const ClusterView& view, const PlannerOptions& options) {
  uint64_t replicas = 0;
  std::set<NodeId> nodes;
  for (const ShardView& shard : view.shards) {
    if (shard.wanted.has_value()) continue;
    replicas += shard.replicas.size();
    for (const ReplicaView& replica : shard.replicas) nodes.insert(replica.node);
  }
  uint64_t size = options.split_bytes;
  for (replicas /= std::max<size_t>(nodes.size(), 1); replicas >= 32; replicas /= 2) {
    size = size > options.max_split_bytes / 4 ? std::max(size, options.max_split_bytes) : 4 * size;
  }
  return size;
}

std::optional<Slot> SplitPoint(const ShardView& shard, SplitBy by) {
  const uint32_t first = shard.slot_range.first.value;
  const uint32_t last = shard.slot_range.last.value;
  if (first == last) return std::nullopt;
  const uint32_t middle = first + (last - first + 1) / 2;
  const auto amount = [by](const SlotSample& s) {
    return by == SplitBy::kBytes ? s.bytes : s.load;
  };
  uint64_t total = 0;
  for (const SlotSample& sample : shard.samples) total += amount(sample);
  uint64_t below_middle = 0;
  for (const SlotSample& sample : shard.samples)
    below_middle += sample.slot.value < middle ? amount(sample) : 0;
  // Hashing spreads most data evenly. A sample of such data stays within three standard deviations.
  const bool seems_even =
      by == SplitBy::kBytes &&
      static_cast<double>(Distance(2 * below_middle, total)) <= 3 * std::sqrt(total);
  if (total == 0 || seems_even) return Slot{static_cast<uint16_t>(middle)};

  std::optional<Cut> best;
  uint64_t left = 0;
  // All cuts between one sample and the next one are alike: take the one nearest to the middle.
  const auto consider = [&](uint32_t lowest, uint32_t highest) {
    if (lowest > highest) return;
    const uint32_t at = std::clamp(middle, lowest, highest);
    const Cut cut{Distance(left, total - left), Distance(at, middle), at};
    if (!best.has_value() || cut < *best) best = cut;
  };
  uint32_t lowest = first + 1;
  for (const SlotSample& sample : shard.samples) {
    consider(lowest, sample.slot.value);
    left += amount(sample);
    lowest = std::max(first, uint32_t{sample.slot.value}) + 1;
  }
  consider(lowest, last);
  // The larger side is half of the total and half of the difference.
  const bool helps = best.has_value() &&
                     (total + best->difference) / 2 <= total / 100 * kLargestSidePercent +
                                                           total % 100 * kLargestSidePercent / 100;
  if (!helps) return std::nullopt;
  return Slot{static_cast<uint16_t>(best->at)};
}

StepGroup NextSplit(const Placement& placement, const PlannerOptions& options, SplitBy by) {
  if (HasAllShards(placement, options)) return {};
  if (by == SplitBy::kLoad && options.max_shards_per_node > 0 &&
      CountShards(placement) >= options.max_shards_per_node * CountServingNodes(placement)) {
    return {};
  }
  uint64_t worst = 100;
  StepGroup split;
  for (const PlacedShard& shard : placement.shards()) {
    const uint64_t excess = by == SplitBy::kBytes
                                ? Excess(shard.bytes, options.split_bytes)
                                : Excess(shard.view->divisible_load, options.split_load);
    if (excess <= worst) continue;
    if (!MayBeSplit(placement, shard, SplitsAllowedFor(shard, options, by))) continue;
    const std::optional<Slot> at = SplitPoint(*shard.view, by);
    if (!at.has_value()) continue;
    worst = excess;
    split = {SplitShard{shard.id, *at}};
  }
  return split;
}

StepGroup NextSplitForNodes(const Placement& placement, const PlannerOptions& options) {
  if (HasAllShards(placement, options) ||
      CountShards(placement) >= options.min_shards_per_node * CountServingNodes(placement)) {
    return {};
  }
  // A narrower shard is no substitute for a wide one that must wait, because splits are permanent.
  const auto width = [](const PlacedShard& shard) {
    const int slots = shard.slot_range.last.value - shard.slot_range.first.value + 1;
    return HoldsKeys(shard) ? slots / (shard.splitting ? 2 : 1) : 0;
  };
  int widest = 0;
  for (const PlacedShard& shard : placement.shards()) widest = std::max(widest, width(shard));
  for (const PlacedShard& shard : placement.shards()) {
    if (2 * width(shard) <= widest + 1) continue;
    if (!MayBeSplit(placement, shard, options.max_splits_per_node)) continue;
    if (const auto at = SplitPoint({.slot_range = shard.view->slot_range}, SplitBy::kBytes))
      return {SplitShard{shard.id, *at}};
  }
  return {};
}

}  // namespace flotilla::sharding
