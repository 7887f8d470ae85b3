// Which shard owns each slot and which node leads it. This is a copy of the node's shard map, at
// most a tenth of a second old.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_SHARD_RANGES_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_SHARD_RANGES_H_

#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "node/node.h"
#include "sharding/slot.h"

namespace flotilla::server {

struct ShardRange {
  sharding::SlotRange slot_range;
  ShardId shard;  // none: this node has yet to hear of it
  NodeId leader;  // none: unknown
};

// Lives on the node's executor.
class ShardRanges {
 public:
  explicit ShardRanges(const node::Node& node) : node_(node) {}

  // Call this before a series of lookups. It invalidates all references.
  void Refresh(MonoTime now);

  // The ranges ascend and cover every slot.
  const std::vector<ShardRange>& all() const { return ranges_; }
  const ShardRange& Find(sharding::Slot slot) const;

 private:
  const node::Node& node_;
  MonoTime fresh_until_ = MonoTime::min();
  std::vector<ShardRange> ranges_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_SHARD_RANGES_H_
