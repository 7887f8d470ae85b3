// What nodes tell the metadata leader, and what it answers. Layout: docs/formats.md.
#ifndef FLOTILLA_NODE_PEER_METADATA_MESSAGES_H_
#define FLOTILLA_NODE_PEER_METADATA_MESSAGES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "node/api/disk_status.h"
#include "node/api/transfer_meter.h"
#include "node/peer/load_sample.h"
#include "sharding/cluster_settings.h"
#include "sharding/node_record.h"
#include "sharding/shard_map.h"
#include "sharding/shard_map_codec.h"

namespace flotilla::node {

// A shard, as the node that leads it sees it.
struct ShardReport {
  sharding::ShardClaim claim;
  // Members that are caught up, or nearly: such a learner may be promoted, such a voter may lead.
  std::vector<NodeId> caught_up;
  // The progress of each learner.
  std::vector<LearnerProgress> learners;
  // A sample of the requests in the claim's counters; empty if splitting by load is off.
  LoadSample load_sample;
  // The rows of the replicas are known to differ. Reported from kv::kVersionWithCopyHistory on.
  bool divergent = false;
  // The slots of randomly drawn bytes, if the shard is above the split size. Reported from
  // kv::kVersionWithGrowingShards on.
  std::vector<sharding::Slot> size_sample{};
  // The size of the leader's copy, garbage included. Reported with MetadataReport::room_bytes.
  uint64_t stored_bytes = 0;

  friend bool operator==(const ShardReport&, const ShardReport&) = default;
};

// A node's report on itself and the shards that it leads. It also requests a metadata update.
struct MetadataReport {
  sharding::NodeRecord self;
  // The version of the node's copy of the shard map.
  uint64_t map_version = 0;
  std::vector<ShardReport> shards;
  // The node refuses writes because its disk is nearly full.
  bool disk_low = false;
  // NodesDigest of the node's copy of the node records. 0 below kv::kVersionWithNodesDigest.
  uint64_t nodes_digest = 0;
  // Reported from kv::kVersionWithDiskReports on.
  DiskCondition disk = DiskCondition::kOk;
  // The free space that a snapshot or a split may take. Reported from the same version on.
  std::optional<uint64_t> room_bytes{};

  static constexpr uint8_t kPlain = 17;
  static constexpr uint8_t kWithLoad = 20;
  static constexpr uint8_t kOfLowDisk = 22;
  static constexpr uint8_t kWithAlarms = 33;
  static constexpr uint8_t kOfBadDisk = 39;
  static constexpr uint8_t kWithSizes = 41;
  static constexpr uint8_t kTags[] = {kPlain,      kWithLoad,  kOfLowDisk,
                                      kWithAlarms, kOfBadDisk, kWithSizes};
  // The oldest tag that can carry the report.
  uint8_t tag() const;
  static void Fields(auto& self, auto& codec) {
    codec.Nested(self.self, sharding::EncodeNodeRecord, sharding::DecodeNodeRecord);
    codec(self.map_version);
    codec.List(self.shards,
               [&codec](auto& shard) { codec(shard.claim, shard.caught_up, shard.learners); });
    if (codec.Has(kPlain)) return;
    for (auto& shard : self.shards) codec(shard.load_sample);
    codec.Implied(self.disk_low, codec.Has(kOfLowDisk));
    if (codec.Has(kWithLoad) || codec.Has(kOfLowDisk)) return;
    codec(self.disk_low);
    for (auto& shard : self.shards) codec(shard.divergent);
    codec(self.nodes_digest);
    if (codec.Has(kWithAlarms)) return;
    codec(self.disk);
    codec.Require(self.disk <= DiskCondition::kHung);
    if (codec.Has(kOfBadDisk)) return codec.Require(self.disk != DiskCondition::kOk);
    for (auto& shard : self.shards) codec(shard.size_sample, shard.stored_bytes);
    codec(self.room_bytes);
  }
  friend bool operator==(const MetadataReport&, const MetadataReport&) = default;
};

// The reply to a report. Any node replies with at least the metadata leader, if it knows it.
struct MetadataUpdate {
  NodeId leader;
  // Only the leader sends this: the changes since the requester's version, and all nodes. It
  // sends no nodes if the requester's digest shows that it has them.
  struct News {
    sharding::ShardMapDelta shards;
    std::vector<sharding::NodeRecord> nodes;
    sharding::ClusterSettings settings{};
    // MapDigest of the leader's map if `shards` is empty, from kv::kVersionWithKeptReplicas on.
    // Otherwise 0.
    uint64_t map_digest = 0;

    friend bool operator==(const News&, const News&) = default;
  };
  std::optional<News> news;

  static constexpr uint8_t kPlain = 18;
  static constexpr uint8_t kWithSettings = 34;
  static constexpr uint8_t kWithMapDigest = 63;
  static constexpr uint8_t kTags[] = {kPlain, kWithSettings, kWithMapDigest};
  uint8_t tag() const {
    if (news && news->map_digest != 0) return kWithMapDigest;
    return news && news->settings != sharding::ClusterSettings() ? kWithSettings : kPlain;
  }
  static void Fields(auto& self, auto& codec) {
    codec(self.leader);
    bool has_news = self.news.has_value();
    codec(has_news);
    codec.Implied(self.news, has_news);
    if (!has_news) return;
    codec.Nested(self.news->shards, sharding::EncodeShardMapDelta, sharding::DecodeShardMapDelta);
    codec.List(self.news->nodes, [&codec](auto& node) {
      codec.Nested(node, sharding::EncodeNodeRecord, sharding::DecodeNodeRecord);
    });
    if (codec.Has(kPlain)) return;
    codec.Nested(self.news->settings, sharding::EncodeClusterSettings,
                 sharding::DecodeClusterSettings);
    if (codec.Has(kWithMapDigest)) codec(self.news->map_digest);
  }
  friend bool operator==(const MetadataUpdate&, const MetadataUpdate&) = default;
};

// Neither returns 0.
uint64_t MapDigest(const sharding::ShardMap& map);
uint64_t NodesDigest(const std::map<NodeId, sharding::NodeRecord>& nodes);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_METADATA_MESSAGES_H_
