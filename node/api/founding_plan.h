// The initial settings of a new cluster. All founders must use the same plan, because it determines
// their replicas' first state. Afterwards that state holds the settings.
#ifndef FLOTILLA_NODE_API_FOUNDING_PLAN_H_
#define FLOTILLA_NODE_API_FOUNDING_PLAN_H_

#include <cstdint>
#include <string>

#include "base/coding.h"
#include "kv/commands/limits.h"

namespace flotilla::node {

struct FoundingPlan {
  uint32_t shards = 0;
  // The replication factor, at founding and afterwards. 0: one replica on every founder.
  uint32_t replicas = 0;
  kv::Limits limits;
  kv::SessionLimits session_limits;

  friend bool operator==(const FoundingPlan&, const FoundingPlan&) = default;
};

void PutFoundingPlan(std::string& out, const FoundingPlan& plan);
FoundingPlan TakeFoundingPlan(Decoder& in);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_FOUNDING_PLAN_H_
