// The cluster version, which ends a rolling upgrade (docs/upgrades.md).
//
// Both calls are for administrators. They block, retry until the timeout, and are thread-safe. They
// fail with FAILED_PRECONDITION if all the endpoints run an older release than another node, or one
// without cluster versions.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_UPGRADE_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_UPGRADE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "flotilla/admin.h"

namespace flotilla {
inline namespace client_v1 {

struct NodeVersions {
  uint64_t node_id = 0;
  // Both are 0 if the node gave no answer.
  uint32_t cluster_version = 0;
  uint32_t supported_version = 0;
  // Why the node cannot move to the report's supported version; empty if it can.
  std::string obstacle;
};

struct VersionReport {
  // The versions of the node that answered.
  uint32_t cluster_version = 0;
  uint32_t supported_version = 0;
  std::vector<NodeVersions> nodes;
};

// Asks every node for its versions, and changes nothing.
FLOTILLA_EXPORT StatusOr<VersionReport> CheckUpgrade(std::string_view endpoints,
                                                     const AdminOptions& options = {});

// Raises the cluster version irreversibly, and reports the state afterwards. It fails with
// FAILED_PRECONDITION while a node has an obstacle.
FLOTILLA_EXPORT StatusOr<VersionReport> UpgradeCluster(std::string_view endpoints,
                                                       const AdminOptions& options = {});

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_UPGRADE_H_
