// A gRPC service whose calls run on the node's executor.
#ifndef FLOTILLA_SERVER_CORE_RPC_RPC_SERVICE_H_
#define FLOTILLA_SERVER_CORE_RPC_RPC_SERVICE_H_

#include <cstddef>

#include "absl/functional/any_invocable.h"

namespace flotilla::server {

class CallAcceptor;

// Runs when a read or write of a call has ended.
using Completion = absl::AnyInvocable<void(bool ok)>;

// About the memory that an open call takes in gRPC and in the server.
inline constexpr size_t kOpenCallBytes = 16 << 10;

class RpcService {
 public:
  virtual ~RpcService() = default;
  // The full name in the .proto file.
  virtual const char* name() const = 0;
  // Names a handler for each method.
  virtual void Serve(CallAcceptor& calls) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_RPC_RPC_SERVICE_H_
