// Raises the cluster version once every member has shown that it supports it (decision 29).
//
// A hello names its sender's cluster version and the newest that it supports, and nodes of every
// release answer one. So one round of hellos is the check. After this node has raised its own
// version, a second round tells the others, who answer once they have stored it.
//
// The node owns it, and calls it on its executor.
#ifndef FLOTILLA_NODE_CLUSTER_UPGRADE_H_
#define FLOTILLA_NODE_CLUSTER_UPGRADE_H_

#include <functional>
#include <memory>
#include <utility>

#include "base/lifetime.h"
#include "node/api/status.h"
#include "node/api/upgrade_report.h"
#include "node/cluster_join.h"

namespace flotilla::node {

class ClusterUpgrade {
 public:
  ClusterUpgrade(ClusterJoin& join, PeerTransport& transport, std::function<NodeStatus()> status)
      : join_(join), transport_(transport), status_(std::move(status)) {}

  // Node::UpgradeCluster has the contract.
  void Run(UpgradeMode mode, UpgradeDone done);

 private:
  struct Round;

  void AskMembers(UpgradeDone done);
  void OnAnswer(Round& round, size_t place, const absl::StatusOr<std::string>& answer);
  void RaiseIfAllAgree(UpgradeReport report, UpgradeDone done);

  ClusterJoin& join_;
  PeerTransport& transport_;
  const std::function<NodeStatus()> status_;
  int rounds_ = 0;  // under way
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_CLUSTER_UPGRADE_H_
