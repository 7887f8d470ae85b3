#include "node/placement/split_reason.h"

#include <algorithm>
#include <cstdint>
#include <variant>

#include "sharding/planner/shard_split.h"

namespace flotilla::node {

namespace {

std::string SizeAboveLimit(uint64_t bytes, uint64_t limit) {
  // The unit is fine enough to show the least excess that causes a split, which is 1%.
  const int shift = limit >= (100 << 20) ? 20 : (limit >= (100 << 10) ? 10 : 0);
  const std::string unit = shift == 20 ? " MiB" : (shift == 10 ? " KiB" : " bytes");
  return std::to_string(bytes >> shift) + unit + ", above the limit of " +
         std::to_string(limit >> shift) + unit;
}

}  // namespace

std::string SplitReason(const sharding::PlannedStep& planned, const sharding::ClusterView& view,
                        const sharding::PlannerOptions& options) {
  if (!std::holds_alternative<sharding::SplitShard>(planned.step)) return "";
  const sharding::ShardView& shard =
      *std::ranges::find(view.shards, ShardOf(planned.step), &sharding::ShardView::shard);
  if (planned.cause == sharding::Cause::kSplit) {
    return SizeAboveLimit(shard.bytes, sharding::SplitSizeFor(view, options));
  }
  if (planned.cause == sharding::Cause::kLoadSplit) {
    return std::to_string(shard.divisible_load) + " requests per second, above the limit of " +
           std::to_string(options.split_load);
  }
  return "fewer shards than the minimum of " + std::to_string(options.min_shards_per_node) +
         " per node";
}

}  // namespace flotilla::node
