// Watches the free space and the speed of the node's disk, for DiskSpace and DiskHealth, and moves
// work away from a disk that has stalled. NodeImpl owns it and calls it on the node's executor.
#ifndef FLOTILLA_NODE_DISK_MONITOR_H_
#define FLOTILLA_NODE_DISK_MONITOR_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "base/lifetime.h"
#include "node/replica/shared/replica_context.h"
#include "node/replica_table.h"
#include "node/shard_locator.h"
#include "node/state/disk_probe.h"

namespace flotilla::node {

class DiskMonitor {
 public:
  // Checks the free space for the first time, which blocks.
  DiskMonitor(ReplicaContext& context, HostState& state, const ReplicaTable& replicas,
              const ShardLocator& locator);

  // Call these two on every tick, the second with the running replicas.
  void CheckSpaceWhenDue();
  void CheckHealth(const std::vector<std::shared_ptr<Replica>>& replicas);
  // Begins a check of the free space, unless one is under way.
  void CheckSpace();

 private:
  SpaceNeeds Needs() const;
  void OnSpaceChecked(const absl::StatusOr<SpaceReading>& reading);

  ReplicaContext& context_;
  NodeEnvironment& env_ = context_.env;
  HostState& state_;
  const ReplicaTable& replicas_;
  const ShardLocator& locator_;
  // The check of the free space has its own sequence, because bulk work may take minutes.
  std::unique_ptr<Sequence> sequence_;
  bool is_checking_space_ = false;
  // DiskSpace::RenewRoomToRewrite is to follow the next check.
  bool is_renewal_due_ = true;
  DiskProbe probe_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_DISK_MONITOR_H_
