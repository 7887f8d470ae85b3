// What nodes tell the directory's leader, and what it answers. Layout: docs/formats.md.
#ifndef FLOTILLA_NODE_PEER_DIRECTORY_MESSAGES_H_
#define FLOTILLA_NODE_PEER_DIRECTORY_MESSAGES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/coding.h"
#include "base/ids.h"
#include "node/api/disk_status.h"
#include "node/api/transfer_meter.h"
#include "node/peer/load_sample.h"
#include "sharding/cluster_settings.h"
#include "sharding/node_record.h"
#include "sharding/shard_map.h"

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
  // The rows of the replicas are known to differ. Reported from kv::kVersionWithDescent on.
  bool divergent = false;

  friend bool operator==(const ShardReport&, const ShardReport&) = default;
};

// A node's report on itself and the shards that it leads. It also requests a directory update.
struct DirectoryReport {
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

  friend bool operator==(const DirectoryReport&, const DirectoryReport&) = default;
};

// The reply to a report. Any node replies with at least the directory's leader, if it knows it.
struct DirectoryUpdate {
  NodeId leader;
  // Only the leader sends this: the changes since the requester's version, and all nodes. It
  // sends no nodes if the requester's digest shows that it has them.
  struct News {
    sharding::ShardMapDelta shards;
    std::vector<sharding::NodeRecord> nodes;
    sharding::ClusterSettings settings{};

    friend bool operator==(const News&, const News&) = default;
  };
  std::optional<News> news;

  friend bool operator==(const DirectoryUpdate&, const DirectoryUpdate&) = default;
};

// Never returns 0.
uint64_t NodesDigest(const std::map<NodeId, sharding::NodeRecord>& nodes);

// Omits the load samples. They follow as a separate list, so a report without samples keeps its
// original encoding.
void PutDirectoryReport(std::string& out, const DirectoryReport& report);
absl::StatusOr<DirectoryReport> TakeDirectoryReport(Decoder& in);
bool HasLoadSamples(const DirectoryReport& report);
void PutLoadSamples(std::string& out, const DirectoryReport& report);
void TakeLoadSamples(Decoder& in, DirectoryReport& report);
// If a shard is divergent or the report has a digest, `disk_low`, one byte for each shard and the
// digest follow the samples.
bool HasAlarmsOrDigest(const DirectoryReport& report);
void PutAlarmsAndDigest(std::string& out, const DirectoryReport& report);
void TakeAlarmsAndDigest(Decoder& in, DirectoryReport& report);
// Omits the settings. They follow if the cluster has any.
void PutDirectoryUpdate(std::string& out, const DirectoryUpdate& update);
absl::StatusOr<DirectoryUpdate> TakeDirectoryUpdate(Decoder& in);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_DIRECTORY_MESSAGES_H_
