// The port between an operator's operations and the cluster: one call, one answer. Implemented over
// gRPC, and by tests.
#ifndef FLOTILLA_CLIENT_ADMIN_ADMIN_CHANNEL_H_
#define FLOTILLA_CLIENT_ADMIN_ADMIN_CHANNEL_H_

#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"
#include "client/admin/node_address.h"
#include "flotilla/admin.h"

namespace flotilla::client {

// Moves a replica between two nodes. A `from` of 0 adds a replica, and a `to` of 0 removes one.
struct ReplicaChange {
  uint64_t shard = 0;
  uint64_t from = 0;
  uint64_t to = 0;
};

// The new shard gets the slots from `at` on.
struct SplitRequest {
  uint64_t shard = 0;
  uint32_t at = 0;
};

struct DutyRequest {
  uint64_t node = 0;
  NodeDuty duty = NodeDuty::kServe;
  bool force = false;  // even if no other node could take its replicas
};

struct ScrubReply {
  uint64_t after_index = 0;
  bool finished = false;
  ScrubResult so_far;
};

struct AdminReply {
  Status status;
  // The node redirects the caller when another node is the leader.
  NodeAddress leader;
  uint64_t operation_id = 0;  // set if the request began an operation
  std::vector<ClusterOperation> operations;
  ClusterPlan plan;
  ClusterSettings settings;
  ScrubReply scrub;
};

class AdminChannel {
 public:
  virtual ~AdminChannel() = default;

  virtual ClusterStatus Describe() = 0;
  virtual AdminReply TransferLeadership(const NodeAddress& to, uint64_t shard, uint64_t node) = 0;
  virtual AdminReply ScrubShard(const NodeAddress& to, uint64_t shard, uint64_t after_index) = 0;

  virtual AdminReply SetNodeDuty(const NodeAddress& to, const DutyRequest& order) = 0;
  virtual AdminReply BeginOperation(const NodeAddress& to, const ReplicaChange& change) = 0;
  virtual AdminReply BeginSplit(const NodeAddress& to, const SplitRequest& cut) = 0;
  virtual AdminReply ListOperations(const NodeAddress& to) = 0;
  virtual AdminReply CancelOperation(const NodeAddress& to, uint64_t operation) = 0;
  virtual AdminReply PlanChanges(const NodeAddress& to,
                                 const std::vector<NodeDutyChange>& changes) = 0;
  virtual AdminReply GetSettings(const NodeAddress& to) = 0;
  virtual AdminReply UpdateSettings(const NodeAddress& to, const ClusterSettings& changed) = 0;

  virtual MonoTime Now() = 0;
  virtual void Pause(Duration time) = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ADMIN_ADMIN_CHANNEL_H_
