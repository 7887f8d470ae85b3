// How many replicas a shard gets when the cluster has too few nodes for the wanted number.
#ifndef FLOTILLA_SHARDING_REPLICA_COUNT_H_
#define FLOTILLA_SHARDING_REPLICA_COUNT_H_

#include <cstdint>

namespace flotilla::sharding {

// `places` is the number of nodes that can take a replica. If it is too small it is rounded down to
// an odd number: the next even number needs a larger majority and tolerates no more failures.
constexpr uint32_t PossibleReplicas(uint32_t wanted, uint32_t places) {
  if (places >= wanted) return wanted;
  return places % 2 == 0 && places > 0 ? places - 1 : places;
}

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_REPLICA_COUNT_H_
