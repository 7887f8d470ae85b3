#include "node/peer/metadata_messages.h"

#include <algorithm>

#include "base/crc32c.h"

namespace flotilla::node {

uint64_t MapDigest(const sharding::ShardMap& map) {
  return uint64_t{1} << 32 | Crc32c(sharding::EncodeShardMapDelta(map.Since(0)));
}

uint64_t NodesDigest(const std::map<NodeId, sharding::NodeRecord>& nodes) {
  uint32_t crc = 0;
  for (const auto& [id, node] : nodes) crc = ExtendCrc32c(crc, sharding::EncodeNodeRecord(node));
  return (uint64_t{nodes.size()} + 1) << 32 | crc;
}

uint8_t MetadataReport::tag() const {
  const auto has_sizes = [](const ShardReport& shard) { return !shard.size_sample.empty(); };
  if (room_bytes.has_value() || std::ranges::any_of(shards, has_sizes)) return kWithSizes;
  if (disk != DiskCondition::kOk) return kOfBadDisk;
  if (nodes_digest != 0 || std::ranges::any_of(shards, &ShardReport::divergent)) return kWithAlarms;
  if (disk_low) return kOfLowDisk;
  const auto has_load = [](const ShardReport& shard) { return shard.load_sample.picked > 0; };
  return std::ranges::any_of(shards, has_load) ? kWithLoad : kPlain;
}

}  // namespace flotilla::node
