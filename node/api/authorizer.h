// Decides who may do what. A node asks it about every request, forwarded ones included.
#ifndef FLOTILLA_NODE_API_AUTHORIZER_H_
#define FLOTILLA_NODE_API_AUTHORIZER_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"

namespace flotilla::node {

// The principal of a node's own requests, which may do everything. No user can have this name.
inline constexpr std::string_view kNodePrincipal = "(node)";

enum class Action { kRead, kWrite, kAdministrate };

// The keys in [from, to). An empty `to` means no upper bound. The single key k is [k, k + '\0').
struct KeyRange {
  std::string_view from;
  std::string_view to;
  uint32_t keyspace = 0;
};

// Lives on the node's executor.
class Authorizer {
 public:
  virtual ~Authorizer() = default;
  // kPermissionDenied, or kUnavailable while the rules are uncertain.
  virtual absl::Status Authorize(std::string_view principal, Action action,
                                 const KeyRange& range) = 0;
  // Whether the principal may read and write every key of database 0. If so, the node need not
  // decode the request.
  virtual bool AllowsAllKeys(std::string_view principal) = 0;
};

class AllowAll : public Authorizer {
 public:
  absl::Status Authorize(std::string_view, Action, const KeyRange&) override {
    return absl::OkStatus();
  }
  bool AllowsAllKeys(std::string_view) override { return true; }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_AUTHORIZER_H_
