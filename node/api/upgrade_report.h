// The versions that the nodes of a cluster report (docs/upgrades.md).
#ifndef FLOTILLA_NODE_API_UPGRADE_REPORT_H_
#define FLOTILLA_NODE_API_UPGRADE_REPORT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/ids.h"

namespace flotilla::node {

enum class UpgradeMode : uint8_t { kCheck, kRaise };

struct NodeVersions {
  NodeId node;
  // Both are 0 if the node gave no answer.
  uint32_t cluster_version = 0;
  uint32_t supported_version = 0;
  // Why the node cannot move to the reporting node's supported version; empty if it can.
  std::string obstacle;
};

struct UpgradeReport {
  // These two are the reporting node's.
  uint32_t cluster_version = 0;
  uint32_t supported_version = 0;
  std::vector<NodeVersions> nodes;  // all members, ordered by id
};

using UpgradeDone = absl::AnyInvocable<void(absl::StatusOr<UpgradeReport>)>;

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_UPGRADE_REPORT_H_
