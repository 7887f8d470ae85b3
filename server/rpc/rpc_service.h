// A gRPC service whose calls run on the loop.
#ifndef FLOTILLA_SERVER_RPC_RPC_SERVICE_H_
#define FLOTILLA_SERVER_RPC_RPC_SERVICE_H_

namespace flotilla::server {

class CallAcceptor;

class RpcService {
 public:
  virtual ~RpcService() = default;
  // The full name in the .proto file.
  virtual const char* name() const = 0;
  // Names a handler for each method.
  virtual void Serve(CallAcceptor& calls) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_RPC_RPC_SERVICE_H_
