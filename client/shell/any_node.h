// Makes an operator's call that any node takes, and that is safe to repeat.
#ifndef FLOTILLA_CLIENT_SHELL_ANY_NODE_H_
#define FLOTILLA_CLIENT_SHELL_ANY_NODE_H_

#include <functional>
#include <string>
#include <vector>

#include "client/shell/grpc_connection.h"
#include "flotilla/admin.h"

namespace flotilla::client {

// A value.
struct AnyNode {
  using Try =
      std::function<grpc::Status(const std::shared_ptr<grpc::Channel>&, grpc::ClientContext*)>;

  static StatusOr<AnyNode> Of(std::string_view endpoints, const AdminOptions& options);
  // Tries the endpoints in turn, until one gives a final answer or the timeout has passed.
  Status Call(const Try& call) const;
  // The same for a change. Its failure says whether a try may have taken effect.
  Status Change(const Try& call) const;
  // Call this after a handshake has failed. It returns an error with reason::kHandshakeFailed if
  // retrying cannot help, and otherwise OK.
  Status FindMismatch() const;

  std::vector<std::string> endpoints;
  Login login;
  std::chrono::milliseconds timeout;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_ANY_NODE_H_
