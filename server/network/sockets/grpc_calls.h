// Takes the calls of one gRPC server and hands each to its method's handler, on the loop.
//
// gRPC would read and parse the request of a unary method before it shows the call. So every method
// is registered as a stream, which is the same on the wire.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_CALLS_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_CALLS_H_

#include <deque>
#include <string>
#include <vector>

#include "grpcpp/generic/async_generic_service.h"
#include "grpcpp/impl/service_type.h"
#include "grpcpp/server_builder.h"
#include "grpcpp/server_context.h"
#include "server/core/rpc/call_acceptor.h"
#include "server/network/rpc/grpc_loop.h"
#include "server/network/rpc/outstanding.h"

namespace flotilla::server {

class InputWatch;

class GrpcCalls : private grpc::Service {
 public:
  GrpcCalls(GrpcLoop& loop, InputWatch& watch, const std::vector<RpcService*>& services)
      : loop_(loop), watch_(watch), acceptor_(services) {}

  // Declares the methods, before the server is built.
  void Register(grpc::ServerBuilder& builder);
  // Begins to take calls, once the server runs.
  void Start();
  // Call it off the loop, after the server's shutdown.
  void WaitForAllCalls() { calls_.WaitForNone(); }

 private:
  // Asks gRPC for one call. gRPC queues the others until the next is asked for.
  void Accept(size_t index);
  void AcceptUnknown();

  GrpcLoop& loop_;
  InputWatch& watch_;
  const CallAcceptor acceptor_;
  std::deque<std::string> paths_;  // by index; gRPC keeps pointers to them
  grpc::AsyncGenericService unknown_methods_;
  Outstanding calls_;
};

// Precondition: the call has come through a GrpcCalls.
const grpc::ServerContext& GrpcContextOf(const ServerCall& call);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_CALLS_H_
