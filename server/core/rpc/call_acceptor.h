// Collects the methods of a port's services, so that the port can hand each call to its handler:
//
//   calls.Serve(&AsyncService::RequestPut, [](auto call) { call->Finish(status); });
#ifndef FLOTILLA_SERVER_CORE_RPC_CALL_ACCEPTOR_H_
#define FLOTILLA_SERVER_CORE_RPC_CALL_ACCEPTOR_H_

#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "google/protobuf/descriptor.h"
#include "grpcpp/support/async_stream.h"
#include "grpcpp/support/async_unary_call.h"
#include "server/core/rpc/rpc_service.h"
#include "server/core/rpc/server_calls.h"

namespace flotilla::server {

class CallAcceptor {
 public:
  struct Method {
    std::string name;        // such as "flotilla.v1.KvService/Put"
    bool is_stream = false;  // its calls are StreamRpcs
    std::function<std::shared_ptr<ServerCall>(std::unique_ptr<CallTransport>)> new_call;
    std::function<void(const std::shared_ptr<ServerCall>&)> handle;
  };

  // Asks the services for their handlers.
  explicit CallAcceptor(const std::vector<RpcService*>& services);

  const std::vector<Method>& methods() const { return methods_; }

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
    methods_.push_back(
        {.name = service_->full_name() + "/" + method.name(),
         .is_stream = std::is_same_v<Call, StreamRpc>,
         .new_call = [](auto transport) { return std::make_shared<Call>(std::move(transport)); },
         .handle = [handle](const auto& call) { handle(std::static_pointer_cast<Call>(call)); }});
  }

 private:
  const google::protobuf::MethodDescriptor& MethodTaking(
      const google::protobuf::Descriptor* request, bool streams) const;

  const google::protobuf::ServiceDescriptor* service_ = nullptr;
  std::vector<Method> methods_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_RPC_CALL_ACCEPTOR_H_
