#include "server/redis/topology.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace flotilla::server::redis {

namespace {

Master MasterAt(NodeId node, const std::string& address) {
  const size_t colon = address.rfind(':');
  Master master{node, address.substr(0, colon), address.substr(colon + 1)};
  std::erase_if(master.host, [](char c) { return c == '[' || c == ']'; });
  return master;
}

}  // namespace

std::string Master::Name() const {
  return absl::StrCat(std::string(24, '0'), absl::Hex(node.value(), absl::kZeroPad16));
}

Topology::Topology(const node::Node& node, const Clock& clock, const std::string& own_address)
    : node_(node), clock_(clock), self_(MasterAt(node.Status().self.node, own_address)) {}

void Topology::Refresh() {
  const MonoTime now = clock_.Now();
  if (now < fresh_until_) return;
  fresh_until_ = now + std::chrono::milliseconds(100);
  const node::NodeStatus status = node_.Status();
  epoch_ = status.directory.map_version;
  replicas_ = std::max<uint32_t>(
      1, std::min<size_t>(status.directory.replicas_wanted, status.directory.nodes.size()));
  masters_ = {{self_.node, self_}};
  for (const sharding::NodeRecord& record : status.directory.nodes) {
    if (record.redis_address.empty() || std::ranges::count(status.connected, record.node) == 0)
      continue;
    masters_.emplace(record.node, MasterAt(record.node, record.redis_address));
  }
  ReadRanges();
}

// The map may know one half of a split and lack the other, so arcs can overlap or leave gaps.
void Topology::ReadRanges() {
  auto shards = node_.ShardMap();
  std::ranges::sort(shards, {}, [](const auto& shard) { return shard.first.arc.first; });
  ranges_.clear();
  uint16_t next = 0;
  const auto fill_up_to = [&](uint16_t end) {
    if (next < end)
      ranges_.push_back({.arc = {{next}, {static_cast<uint16_t>(end - 1)}}, .master = self_.node});
  };
  for (const auto& [descriptor, route] : shards) {
    const uint16_t first = descriptor.arc.first.value;
    fill_up_to(first);
    if (next > first) ranges_.back().arc.last.value = first - 1;
    ranges_.push_back({descriptor.arc, descriptor.shard,
                       masters_.contains(route.leader) ? route.leader : self_.node,
                       !route.leader.is_none()});
    next = descriptor.arc.last.value + 1;
  }
  fill_up_to(sharding::kSlotCount);
}

const SlotRange& Topology::RangeOf(sharding::Slot slot) const {
  return *std::ranges::lower_bound(ranges_, slot, {},
                                   [](const SlotRange& range) { return range.arc.last; });
}

}  // namespace flotilla::server::redis
