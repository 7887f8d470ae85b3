// The initial settings of a new cluster. All initial nodes must use the same plan, because it
// determines their replicas' first state. Afterwards that state holds the settings.
#ifndef FLOTILLA_NODE_API_BOOTSTRAP_PLAN_H_
#define FLOTILLA_NODE_API_BOOTSTRAP_PLAN_H_

#include <cstdint>

#include "kv/commands/limits.h"

namespace flotilla::node {

struct BootstrapPlan {
  uint32_t shards = 0;
  // The replication factor, at bootstrap and afterwards. 0: one replica on every initial node.
  uint32_t replicas = 0;
  kv::Limits limits;
  kv::SessionLimits session_limits;

  static void Fields(auto& self, auto& codec) {
    codec.Truncated(self.shards);
    codec.Truncated(self.replicas);
    codec(self.limits, self.session_limits);
  }
  friend bool operator==(const BootstrapPlan&, const BootstrapPlan&) = default;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_BOOTSTRAP_PLAN_H_
