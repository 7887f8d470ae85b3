#include "server/rpc/call_acceptor.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "grpcpp/impl/rpc_service_method.h"

namespace flotilla::server {
namespace {

struct UnknownCall {
  explicit UnknownCall(Outstanding& calls) : ticket(calls) {}

  const Outstanding::Ticket ticket;
  grpc::GenericServerContext context;
  grpc::GenericServerAsyncReaderWriter responder{&context};
};

// A client of another version of the API should learn more than "unimplemented".
grpc::Status UnknownMethod(const std::string& method, const auto& served_paths) {
  const bool serves_keys = std::ranges::any_of(served_paths, [](const std::string& path) {
    return path.starts_with("/flotilla.v1.KvService/");
  });
  if (!serves_keys && method.starts_with("/flotilla.v1.")) {
    return {grpc::StatusCode::UNIMPLEMENTED,
            absl::StrCat("this server has no ", method,
                         "; this is not a node's client port, but probably its peer port: check "
                         "the address, and use the port of --listen-client (6170 by default)")};
  }
  return {
      grpc::StatusCode::UNIMPLEMENTED,
      absl::StrCat("this server has no ", method,
                   "; it serves flotilla.v1 to clients, and peers on a port of their own: check "
                   "the address and the version of the client")};
}

}  // namespace

void CallAcceptor::Register(const std::vector<RpcService*>& services,
                            grpc::ServerBuilder& builder) {
  for (RpcService* const one : services) {
    service_ = google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(one->name());
    FLOTILLA_CHECK(service_ != nullptr);
    one->Serve(*this);
  }
  builder.RegisterService(this);
  builder.RegisterAsyncGenericService(&unknown_methods_);
}

void CallAcceptor::Start() {
  for (Task& start : std::exchange(starts_, {})) start();
  AcceptUnknown();
}

const google::protobuf::MethodDescriptor& CallAcceptor::MethodTaking(
    const google::protobuf::Descriptor* request, bool streams) const {
  const google::protobuf::MethodDescriptor* found = nullptr;
  for (int i = 0; i < service_->method_count(); ++i) {
    const google::protobuf::MethodDescriptor* const method = service_->method(i);
    if (method->input_type() != request || method->server_streaming() != streams) continue;
    FLOTILLA_CHECK_MSG(found == nullptr, "two methods take " + request->name());
    found = method;
  }
  FLOTILLA_CHECK(found != nullptr);
  return *found;
}

int CallAcceptor::Declare(const google::protobuf::MethodDescriptor& method) {
  const int index = static_cast<int>(paths_.size());
  paths_.push_back(absl::StrCat("/", service_->full_name(), "/", method.name()));
  AddMethod(new grpc::internal::RpcServiceMethod(
      paths_.back().c_str(), grpc::internal::RpcMethod::BIDI_STREAMING, nullptr));
  MarkMethodAsync(index);
  return index;
}

void CallAcceptor::AcceptUnknown() {
  const auto call = std::make_shared<UnknownCall>(calls_);
  Completion* const begin = Then([this, call](bool ok) {
    if (!ok) return;
    loop_.Admit([this, call] { AcceptUnknown(); });
    call->responder.Finish(UnknownMethod(call->context.method(), paths_), Then([call](bool) {}));
  });
  unknown_methods_.RequestCall(&call->context, &call->responder, loop_.queue(), loop_.queue(),
                               begin);
}

}  // namespace flotilla::server
