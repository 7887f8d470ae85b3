// A gRPC service whose calls run on the loop.
#ifndef FLOTILLA_SERVER_RPC_RPC_SERVICE_H_
#define FLOTILLA_SERVER_RPC_RPC_SERVICE_H_

namespace grpc {
class Service;
}  // namespace grpc

namespace flotilla::server {

class CallAcceptor;

class RpcService {
 public:
  virtual ~RpcService() = default;
  // The generated AsyncService, for the server to register.
  virtual grpc::Service& methods() = 0;
  // Names a handler for each method, once the server runs.
  virtual void Serve(CallAcceptor& calls) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_RPC_RPC_SERVICE_H_
