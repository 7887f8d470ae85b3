// Takes the calls of one server and hands each to its method's handler, on the loop:
//
//   calls.Serve(&AsyncService::RequestPut, [](auto call) { call->Finish(status); });
//
// gRPC would read and parse the request of a unary method before it shows the call. So every method
// is registered as a stream, which is the same on the wire.
#ifndef FLOTILLA_SERVER_RPC_CALL_ACCEPTOR_H_
#define FLOTILLA_SERVER_RPC_CALL_ACCEPTOR_H_

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "google/protobuf/descriptor.h"
#include "grpcpp/generic/async_generic_service.h"
#include "grpcpp/impl/service_type.h"
#include "grpcpp/server_builder.h"
#include "grpcpp/support/async_unary_call.h"
#include "server/rpc/rpc_service.h"
#include "server/rpc/server_calls.h"

namespace flotilla::server {

class CallAcceptor : private grpc::Service {
 public:
  CallAcceptor(GrpcLoop& loop, InputWatch& watch) : loop_(loop), watch_(watch) {}

  // Asks the services for their handlers, before the server is built.
  void Register(const std::vector<RpcService*>& services, grpc::ServerBuilder& builder);
  // Begins to take calls, once the server runs.
  void Start();
  // Call it off the loop, after the server's shutdown.
  void WaitForAllCalls() { calls_.WaitForNone(); }

  // The service that is being asked for its handlers.
  const google::protobuf::ServiceDescriptor& service() const { return *service_; }

  // The signature of the generated method tells which method it is, and which kind of call the
  // handler gets.
  template <typename Generated, typename Request, typename Response, typename... Rest>
  void Serve(void (Generated::*)(grpc::ServerContext*, Request*,
                                 grpc::ServerAsyncResponseWriter<Response>*, Rest...),
             auto handle) {
    ServeAs<UnaryRpc<Request, Response>>(MethodTaking(Request::descriptor(), /*streams=*/false),
                                         std::move(handle));
  }
  template <typename Generated, typename Request, typename Response, typename... Rest>
  void Serve(void (Generated::*)(grpc::ServerContext*, Request*, grpc::ServerAsyncWriter<Response>*,
                                 Rest...),
             auto handle) {
    ServeAs<StreamRpc>(MethodTaking(Request::descriptor(), /*streams=*/true), std::move(handle));
  }
  template <typename Generated, typename Request, typename Response, typename... Rest>
  void Serve(void (Generated::*)(grpc::ServerContext*,
                                 grpc::ServerAsyncReaderWriter<Response, Request>*, Rest...),
             auto handle) {
    ServeAs<StreamRpc>(MethodTaking(Request::descriptor(), /*streams=*/true), std::move(handle));
  }

  template <typename Call>
  void ServeAs(const google::protobuf::MethodDescriptor& method, auto handle) {
    starts_.push_back([this, index = Declare(method), handle = std::move(handle)] {
      Accept<Call>(index, handle);
    });
  }

 private:
  const google::protobuf::MethodDescriptor& MethodTaking(
      const google::protobuf::Descriptor* request, bool streams) const;
  // Returns the method's index.
  int Declare(const google::protobuf::MethodDescriptor& method);
  void AcceptUnknown();

  // Asks gRPC for one call. gRPC queues the others until the next is asked for.
  template <typename Call>
  void Accept(int index, auto handle) {
    const auto call = std::make_shared<Call>(calls_, watch_);
    Completion* const end = WatchEnd(call);
    Completion* const begin = Then([this, index, handle, call, end](bool ok) {
      // The server has shut down, and gRPC reports the end only of calls that have begun.
      if (!ok) return delete end;
      // The copy of `call` keeps a shutdown waiting meanwhile.
      loop_.Admit([this, index, handle, call] { Accept<Call>(index, handle); });
      call->Begin();
      handle(call);
    });
    RequestAsyncBidiStreaming(index, &call->context, &call->responder, loop_.queue(), loop_.queue(),
                              begin);
  }

  template <typename Call>
  static Completion* WatchEnd(const std::shared_ptr<Call>& call) {
    Completion* end = nullptr;
    if constexpr (requires { call->on_end; }) {
      end = Then([call](bool) {
        call->has_ended = true;
        if (call->on_end != nullptr) std::exchange(call->on_end, nullptr)();
      });
      call->context.AsyncNotifyWhenDone(end);
    }
    return end;
  }

  GrpcLoop& loop_;
  InputWatch& watch_;
  const google::protobuf::ServiceDescriptor* service_ = nullptr;
  std::deque<std::string> paths_;  // by index; gRPC keeps pointers to them
  std::vector<Task> starts_;
  grpc::AsyncGenericService unknown_methods_;
  Outstanding calls_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_RPC_CALL_ACCEPTOR_H_
