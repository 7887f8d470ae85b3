#include "client/routing/near_replicas.h"

namespace flotilla::client {

void NearReplicas::Update(const ShardMap& map, MonoTime now) {
  // A node that has just started knows no zones yet.
  if (map.zoned_nodes.empty() && !endpoints_.empty()) return;
  refresh_at_ = now + kRefreshInterval;
  endpoints_.clear();
  for (const ZonedNode& node : map.zoned_nodes) {
    if (node.zone != zone_) continue;
    for (const ShardId shard : node.shards) endpoints_[shard].push_back(node.endpoint);
  }
}

void NearReplicas::Forget(ShardId shard, std::string_view endpoint) {
  const auto found = endpoints_.find(shard);
  if (found != endpoints_.end()) std::erase(found->second, endpoint);
}

bool NearReplicas::Serves(const PendingCall& call) const {
  return !zone_.empty() && !call.is_write && call.call.level == ReadLevel::kStale;
}

NodeLink* NearReplicas::Choose(const PendingCall& call, std::string_view leader,
                               NodeSet& nodes) const {
  if (!Serves(call) || call.failures > 0 || call.redirects > 0) return nullptr;
  const auto found = endpoints_.find(call.shard);
  if (found == endpoints_.end()) return nullptr;
  NodeLink* chosen = nullptr;
  for (const std::string& endpoint : found->second) {
    NodeLink* const link = nodes.IfUsable(endpoint);
    if (link != nullptr && (chosen == nullptr || endpoint == leader)) chosen = link;
  }
  return chosen;
}

bool NearReplicas::TakeRefresh(const PendingCall& call, MonoTime now) {
  if (!Serves(call) || now < refresh_at_) return false;
  refresh_at_ = now + kRefreshInterval;
  return true;
}

}  // namespace flotilla::client
