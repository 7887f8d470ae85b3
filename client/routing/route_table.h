// Which shard owns a key, and which node leads it, as far as the client knows: a copy of the
// cluster's shard map, corrected by what nodes say when they refuse a call.
#ifndef FLOTILLA_CLIENT_ROUTING_ROUTE_TABLE_H_
#define FLOTILLA_CLIENT_ROUTING_ROUTE_TABLE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/ids.h"
#include "client/calls/server_error.h"
#include "client/routing/kv_channel.h"
#include "sharding/slot.h"

namespace flotilla::client {

class RouteTable {
 public:
  bool empty() const { return shards_.empty(); }

  // Merges a map into the table. The table keeps a shard's newer version, and keeps a known leader
  // where the map names none. A node reports the shards that it has replicas of, so slots missing
  // from the map keep their known owner or stay unknown. Returns false and changes nothing if the
  // map comes from a different cluster than the first map: a node has lost its disk or its address.
  // If several maps in a row are older than the table, the cluster has lost a split, and the table
  // follows them. `on_split` runs for each new shard whose first slot belonged to another shard.
  using OnSplit = absl::FunctionRef<void(ShardId child, ShardId parent)>;
  bool Update(
      const ShardMap& map, OnSplit on_split = [](ShardId, ShardId) {});
  // Whether the map is that of a cluster which was restored from this table's.
  bool IsSucceededBy(const ShardMap& map) const {
    return !cluster_.is_none() && map.restored_from == cluster_;
  }

  // Records a shard's leader, ignoring hints about an unknown shard or an older version. Returns
  // whether the leader changed.
  bool Learn(const RouteHint& hint);
  // Clears the leader of every shard that `endpoint` leads.
  void ForgetLeader(std::string_view endpoint);

  // Null when no known shard owns the slot.
  const ShardRoute* Find(sharding::Slot slot) const;
  const ShardRoute* Find(ShardId shard) const;
  const std::vector<ShardRoute>& shards() const { return shards_; }

 private:
  ShardRoute* FindShard(ShardId shard);

  // By first slot; slot ranges do not overlap.
  std::vector<ShardRoute> shards_;
  ClusterId cluster_;
  uint32_t older_maps_in_a_row_ = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ROUTING_ROUTE_TABLE_H_
