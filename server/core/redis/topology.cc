#include "server/core/redis/topology.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace flotilla::server::redis {

namespace {

HostPort SplitHostPort(const std::string& address) {
  const size_t colon = address.rfind(':');
  HostPort parts{address.substr(0, colon), address.substr(colon + 1)};
  std::erase_if(parts.host, [](char c) { return c == '[' || c == ']'; });
  return parts;
}

}  // namespace

std::string Master::Name() const {
  return absl::StrCat(std::string(24, '0'), absl::Hex(node.value(), absl::kZeroPad16));
}

Topology::Topology(const node::Node& node, ShardRanges& ranges, const Clock& clock,
                   const std::string& own_address, const std::string& own_cluster_address)
    : node_(node),
      ranges_(ranges),
      clock_(clock),
      self_{node.Status().self.node, SplitHostPort(own_address),
            SplitHostPort(own_cluster_address)} {}

void Topology::Refresh() {
  const MonoTime now = clock_.Now();
  ranges_.Refresh(now);
  if (now < fresh_until_) return;
  fresh_until_ = now + std::chrono::milliseconds(100);
  const node::NodeStatus status = node_.Status();
  epoch_ = status.metadata.map_version;
  replicas_ = std::max<uint32_t>(
      1, std::min<size_t>(status.metadata.replicas_wanted, status.metadata.nodes.size()));
  masters_ = {{self_.node, self_}};
  has_cluster_ports_ = !self_.cluster_address.port.empty();
  has_other_redis_ports_ = false;
  for (const sharding::NodeRecord& record : status.metadata.nodes) {
    has_other_redis_ports_ |= record.node != self_.node && !record.redis_address.empty();
    if (std::ranges::count(status.connected, record.node) == 0) continue;
    has_cluster_ports_ &= !record.redis_cluster_address.empty();
    if (record.redis_address.empty()) continue;
    masters_.emplace(record.node, Master{record.node, SplitHostPort(record.redis_address),
                                         SplitHostPort(record.redis_cluster_address)});
  }
}

const Master& Topology::MasterOf(const ShardRange& range) const {
  const auto found = masters_.find(range.leader);
  return found == masters_.end() ? self_ : found->second;
}

}  // namespace flotilla::server::redis
