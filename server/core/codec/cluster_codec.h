// What a node knows of its cluster, in the public API's messages. Links no gRPC.
#ifndef FLOTILLA_SERVER_CORE_CODEC_CLUSTER_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_CLUSTER_CODEC_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/command.h"
#include "node/node.h"
#include "raft/types.h"
#include "sharding/node_record.h"
#include "sharding/plan_step.h"
#include "sharding/shard_descriptor.h"

namespace flotilla::v1 {
class BeginOperationRequest;
class ChangeMembershipRequest;
class GetClusterStatusResponse;
class GetShardMapResponse;
class ListOperationsResponse;
enum NodeDuty : int;
}  // namespace flotilla::v1

namespace flotilla::server {

// Fills in every field except the server's version and readiness.
void EncodeStatus(const node::NodeStatus& status, v1::GetClusterStatusResponse* out);

void EncodeShardMap(const node::NodeStatus& status,
                    const std::vector<std::pair<sharding::ShardDescriptor, node::Route>>& shards,
                    v1::GetShardMapResponse* out);

// Counts the slots that none of `shards` owns.
uint32_t CountUnknownSlots(
    const std::vector<std::pair<sharding::ShardDescriptor, node::Route>>& shards);

// Removes all that tells of the cluster. What stays is about as much as /readyz tells anybody:
// enough to see what a new node waits for.
void KeepOnlyPublic(v1::GetClusterStatusResponse* status);

void EncodeOperations(const std::vector<node::OperationStatus>& operations,
                      v1::ListOperationsResponse* out);

// kInvalidArgument if the kind of step is unknown, the shard or a node is missing, or the slot is
// outside the ring.
absl::StatusOr<sharding::Step> DecodeStep(const v1::BeginOperationRequest& request);

raft::ConfigurationChange DecodeChange(const v1::ChangeMembershipRequest& request);

// kInvalidArgument if the duty is unknown.
absl::StatusOr<sharding::NodeDuty> DecodeDuty(v1::NodeDuty duty);

// Callers know the metadata shard by its name, and as shard 0, not by the number of its group.
std::string DescribeStep(const std::string& step, ShardId shard);
uint64_t PublicIdOf(ShardId shard);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_CLUSTER_CODEC_H_
