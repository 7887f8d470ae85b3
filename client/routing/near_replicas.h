// The replicas in the client's own zone, which take its stale reads.
//
// The list is only a hint. A node that has lost a replica forwards the read without telling the
// client, so the list is refreshed at intervals while it is in use.
#ifndef FLOTILLA_CLIENT_ROUTING_NEAR_REPLICAS_H_
#define FLOTILLA_CLIENT_ROUTING_NEAR_REPLICAS_H_

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "base/limit.h"
#include "client/calls/pending_call.h"
#include "client/routing/kv_channel.h"
#include "client/routing/node_link.h"
#include "client/routing/node_set.h"

namespace flotilla::client {

class NearReplicas {
 public:
  FLOTILLA_LIMIT(Duration, kRefreshInterval, 10s, 200ms);

  // With an empty zone no replica is near.
  explicit NearReplicas(std::string zone) : zone_(std::move(zone)) {}

  void Update(const ShardMap& map, MonoTime now);
  // Skips this replica until the next Update.
  void Forget(ShardId shard, std::string_view endpoint);

  // Returns a usable node in the zone with a replica of `call.shard`, preferably `leader`. Returns
  // null if there is none, if the call is not a stale read, or if a node has turned it away.
  NodeLink* Choose(const PendingCall& call, std::string_view leader, NodeSet& nodes) const;
  // Whether the call is a reason to fetch the map now. True at most once in each interval.
  bool TakeRefresh(const PendingCall& call, MonoTime now);

 private:
  bool Serves(const PendingCall& call) const;

  const std::string zone_;
  std::map<ShardId, std::vector<std::string>> endpoints_;
  MonoTime refresh_at_{};
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ROUTING_NEAR_REPLICAS_H_
