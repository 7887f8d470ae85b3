// Names the node that an operator's call is for.
#ifndef FLOTILLA_CLIENT_ADMIN_NODE_ADDRESS_H_
#define FLOTILLA_CLIENT_ADMIN_NODE_ADDRESS_H_

#include <cstdint>
#include <string>

namespace flotilla::client {

// An endpoint alone is too little: a load balancer leads to another node each time.
struct NodeAddress {
  std::string endpoint;  // where to try first
  uint64_t node_id = 0;  // 0: whichever node answers there

  friend auto operator<=>(const NodeAddress&, const NodeAddress&) = default;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ADMIN_NODE_ADDRESS_H_
