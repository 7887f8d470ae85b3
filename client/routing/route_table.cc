#include "client/routing/route_table.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "base/limit.h"

namespace flotilla::client {

namespace {

// Taking the map of a node that merely lags costs one more refusal.
FLOTILLA_LIMIT(uint32_t, kOlderMapsIgnored, 8, 1);

bool ByFirstSlot(const ShardRoute& a, const ShardRoute& b) {
  return a.descriptor.slot_range.first < b.descriptor.slot_range.first;
}

// `routes` are disjoint and sorted.
bool OverlapsAny(const std::vector<ShardRoute>& routes, const sharding::SlotRange& slot_range) {
  const auto next = std::ranges::partition_point(routes, [&](const ShardRoute& route) {
    return route.descriptor.slot_range.last < slot_range.first;
  });
  return next != routes.end() && next->descriptor.slot_range.first <= slot_range.last;
}

}  // namespace

bool RouteTable::Update(const ShardMap& map, OnSplit on_split) {
  if (cluster_.is_none()) cluster_ = map.cluster;
  if (!map.cluster.is_none() && map.cluster != cluster_) return false;
  std::map<ShardId, const ShardRoute*> by_id;
  for (const ShardRoute& route : shards_) by_id.emplace(route.descriptor.shard, &route);
  const auto is_older = [&by_id](const ShardRoute& route) {
    const ShardRoute* const known = by_id[route.descriptor.shard];
    return known != nullptr && known->descriptor.version > route.descriptor.version;
  };
  older_maps_in_a_row_ = std::ranges::any_of(map.shards, is_older) ? older_maps_in_a_row_ + 1 : 0;
  const bool takes_older = older_maps_in_a_row_ > kOlderMapsIgnored;
  if (takes_older) older_maps_in_a_row_ = 0;
  std::vector<ShardRoute> fresh;
  fresh.reserve(map.shards.size());
  for (const ShardRoute& route : map.shards) {
    const ShardRoute* known = by_id[route.descriptor.shard];
    if (known == nullptr) {
      const ShardRoute* parent = Find(route.descriptor.slot_range.first);
      if (parent != nullptr) on_split(route.descriptor.shard, parent->descriptor.shard);
    }
    fresh.push_back(is_older(route) && !takes_older ? *known : route);
    // A map that names no leader leaves the known leader in place.
    std::string& leader = fresh.back().leader_endpoint;
    if (leader.empty() && known != nullptr) leader = known->leader_endpoint;
  }
  std::sort(fresh.begin(), fresh.end(), ByFirstSlot);
  // Halves of one split seen at different versions may overlap: the newer claim holds.
  std::vector<ShardRoute> disjoint;
  for (ShardRoute& route : fresh) {
    if (!disjoint.empty() &&
        disjoint.back().descriptor.slot_range.last >= route.descriptor.slot_range.first) {
      if (disjoint.back().descriptor.version >= route.descriptor.version) continue;
      disjoint.pop_back();
    }
    disjoint.push_back(std::move(route));
  }
  for (const ShardRoute& route : disjoint) by_id.erase(route.descriptor.shard);
  std::erase_if(shards_, [&](const ShardRoute& known) {
    return !by_id.contains(known.descriptor.shard) ||
           OverlapsAny(disjoint, known.descriptor.slot_range);
  });
  std::ranges::move(shards_, std::back_inserter(disjoint));
  std::sort(disjoint.begin(), disjoint.end(), ByFirstSlot);
  shards_ = std::move(disjoint);
  return true;
}

bool RouteTable::Learn(const RouteHint& hint) {
  ShardRoute* route = FindShard(hint.shard);
  if (route == nullptr || route->descriptor.version > hint.shard_version) return false;
  if (hint.leader_endpoint.empty() || route->leader_endpoint == hint.leader_endpoint) return false;
  route->leader_endpoint = hint.leader_endpoint;
  return true;
}

void RouteTable::ForgetLeader(std::string_view endpoint) {
  for (ShardRoute& route : shards_) {
    if (route.leader_endpoint == endpoint) route.leader_endpoint.clear();
  }
}

const ShardRoute* RouteTable::Find(sharding::Slot slot) const {
  auto behind = std::upper_bound(shards_.begin(), shards_.end(), slot,
                                 [](sharding::Slot s, const ShardRoute& route) {
                                   return s < route.descriptor.slot_range.first;
                                 });
  if (behind == shards_.begin()) return nullptr;
  const ShardRoute& candidate = *std::prev(behind);
  return candidate.descriptor.slot_range.Contains(slot) ? &candidate : nullptr;
}

const ShardRoute* RouteTable::Find(ShardId shard) const {
  return const_cast<RouteTable*>(this)->FindShard(shard);
}

ShardRoute* RouteTable::FindShard(ShardId shard) {
  for (ShardRoute& route : shards_) {
    if (route.descriptor.shard == shard) return &route;
  }
  return nullptr;
}

}  // namespace flotilla::client
