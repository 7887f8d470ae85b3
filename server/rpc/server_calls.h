// The server's end of each kind of gRPC call. All of them live on the loop. A pending operation
// keeps its call alive, and a message is serialized when its write begins.
#ifndef FLOTILLA_SERVER_RPC_SERVER_CALLS_H_
#define FLOTILLA_SERVER_RPC_SERVER_CALLS_H_

#include <memory>
#include <utility>

#include "grpcpp/impl/codegen/proto_utils.h"
#include "grpcpp/server_context.h"
#include "grpcpp/support/async_stream.h"
#include "grpcpp/support/async_unary_call.h"
#include "server/rpc/grpc_loop.h"
#include "server/rpc/outstanding.h"

namespace flotilla::server {

class ServerCall : public std::enable_shared_from_this<ServerCall> {
 public:
  explicit ServerCall(Outstanding& calls) : ticket_(calls) {}

 protected:
  Completion* KeepUntil(Completion done = nullptr) {
    return Then([self = shared_from_this(), done = std::move(done)](bool ok) mutable {
      if (done != nullptr) std::exchange(done, nullptr)(ok);
    });
  }

 private:
  const Outstanding::Ticket ticket_;
};

template <typename Request, typename Response>
struct UnaryRpc : ServerCall {
  using ServerCall::ServerCall;

  // Sends `response` if the status is OK.
  void Finish(const grpc::Status& status, Completion sent = nullptr) {
    responder.Finish(response, status, KeepUntil(std::move(sent)));
  }

  grpc::ServerContext context;
  grpc::ServerAsyncResponseWriter<Response> responder{&context};
  Request request;
  Response response;
};

// At most one read and one write may be pending, and Finish counts as a write.
template <typename Responder, typename Context = grpc::ServerContext>
struct StreamRpc : ServerCall {
  using ServerCall::ServerCall;

  void Read(auto* message, Completion done) { responder.Read(message, KeepUntil(std::move(done))); }
  void Write(const auto& message, Completion done) {
    responder.Write(message, KeepUntil(std::move(done)));
  }
  void Finish(const grpc::Status& status) { responder.Finish(status, KeepUntil()); }

  Context context;
  Responder responder{&context};
  // Runs once, if set, when the call is finished or cancelled.
  Task on_end;
};

template <typename Request, typename Response>
using BidiRpc = StreamRpc<grpc::ServerAsyncReaderWriter<Response, Request>>;

template <typename Request, typename Response>
struct WriterRpc : StreamRpc<grpc::ServerAsyncWriter<Response>> {
  using StreamRpc<grpc::ServerAsyncWriter<Response>>::StreamRpc;

  Request request;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_RPC_SERVER_CALLS_H_
