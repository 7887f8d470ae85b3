// Takes the calls of one server and hands each to its method's handler, on the loop:
//
//   calls.Serve(service, &AsyncService::RequestPut, [](auto call) { call->Finish(status); });
#ifndef FLOTILLA_SERVER_RPC_CALL_ACCEPTOR_H_
#define FLOTILLA_SERVER_RPC_CALL_ACCEPTOR_H_

#include <memory>
#include <utility>

#include "server/rpc/server_calls.h"

namespace flotilla::server {

class CallAcceptor {
 public:
  explicit CallAcceptor(GrpcLoop& loop) : loop_(loop), queue_(loop.queue()) {}

  // The signature of the generated method tells which kind of call the handler gets.
  template <typename Service, typename Request, typename Response, typename... Rest>
  void Serve(auto& service,
             void (Service::*request)(grpc::ServerContext*, Request*,
                                      grpc::ServerAsyncResponseWriter<Response>*, Rest...),
             auto handle) {
    ServeAs<UnaryRpc<Request, Response>, Service>(service, request, std::move(handle));
  }
  template <typename Service, typename Request, typename Response, typename... Rest>
  void Serve(auto& service,
             void (Service::*request)(grpc::ServerContext*, Request*,
                                      grpc::ServerAsyncWriter<Response>*, Rest...),
             auto handle) {
    ServeAs<WriterRpc<Request, Response>, Service>(service, request, std::move(handle));
  }
  template <typename Service, typename Context, typename Request, typename Response,
            typename... Rest>
  void Serve(auto& service,
             void (Service::*request)(Context*, grpc::ServerAsyncReaderWriter<Response, Request>*,
                                      Rest...),
             auto handle) {
    using Call = StreamRpc<grpc::ServerAsyncReaderWriter<Response, Request>, Context>;
    ServeAs<Call, Service>(service, request, std::move(handle));
  }

  // Serves a method that is chosen at run time. `ask(call, queue, tag)` asks gRPC for one call, and
  // gRPC queues the others until the next is asked for.
  template <typename Call>
  void ServeWith(auto ask, auto handle) {
    const auto call = std::make_shared<Call>(calls_);
    Completion* const end = WatchEnd(call);
    Completion* const begin = Then([this, ask, handle, call, end](bool ok) {
      // The server has shut down, and gRPC reports the end only of calls that have begun.
      if (!ok) return delete end;
      // The copy of `call` keeps a shutdown waiting meanwhile.
      loop_.Admit([this, ask, handle, call] { ServeWith<Call>(ask, handle); });
      handle(call);
    });
    ask(*call, queue_, begin);
  }

  // Call it off the loop, after the server's shutdown.
  void WaitForAllCalls() { calls_.WaitForNone(); }

 private:
  template <typename Call, typename Service>
  void ServeAs(Service& service, auto request, auto handle) {
    const auto ask = [&service, request](auto& call, grpc::ServerCompletionQueue* queue,
                                         void* tag) {
      if constexpr (requires { call.request; }) {
        (service.*request)(&call.context, &call.request, &call.responder, queue, queue, tag);
      } else {
        (service.*request)(&call.context, &call.responder, queue, queue, tag);
      }
    };
    ServeWith<Call>(ask, std::move(handle));
  }

  template <typename Call>
  static Completion* WatchEnd(const std::shared_ptr<Call>& call) {
    Completion* end = nullptr;
    if constexpr (requires { call->on_end; }) {
      end = Then([call](bool) {
        if (call->on_end != nullptr) std::exchange(call->on_end, nullptr)();
      });
      call->context.AsyncNotifyWhenDone(end);
    }
    return end;
  }

  GrpcLoop& loop_;
  grpc::ServerCompletionQueue* const queue_;
  Outstanding calls_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_RPC_CALL_ACCEPTOR_H_
