// Evens out bytes or load by exchanges that preserve the counts of replicas and leaders.
#ifndef FLOTILLA_SHARDING_PLANNER_LEVEL_BALANCE_H_
#define FLOTILLA_SHARDING_PLANNER_LEVEL_BALANCE_H_

#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "sharding/plan_step.h"
#include "sharding/planner/placement.h"

namespace flotilla::sharding {

// What a node has of the amount; its level is that over its weight.
struct Vessel {
  NodeIndex node = kNobody;
  uint64_t amount = 0;
  uint64_t weight = 0;
};

// Something that could go from one node to another.
struct Parcel {
  uint64_t amount = 0;
  bool leads = false;  // only like is exchanged for like
  Step step;
};

// How far a level may exceed the mean: by `percent` of the mean, or by `least` if that is more.
struct Tolerance {
  uint32_t percent = 20;
  double least = 0;
};

// What could go from one node to another.
using ListParcels = absl::FunctionRef<std::vector<Parcel>(NodeIndex from, NodeIndex to)>;
// Whether something may go there without anything coming back.
using MayGoAlone = absl::FunctionRef<bool(NodeIndex from, NodeIndex to, const Parcel& parcel)>;

// Returns the exchange that best relieves the fullest node above its tolerance. The other node must
// end within half the tolerance, or a whole tolerance below the fullest node's old level, so that
// smaller noise in the estimates never reverses the exchange (FoundationDB: closing the whole gap
// only moves the hot spot). The gain must be at least a third of the amount moved, which rules out
// swaps of near-equal parcels.
StepGroup Exchange(const std::vector<Vessel>& vessels, const Tolerance& allowed,
                   ListParcels list_parcels, MayGoAlone may_go_alone);

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_PLANNER_LEVEL_BALANCE_H_
