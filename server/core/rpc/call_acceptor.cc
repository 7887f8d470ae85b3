#include "server/core/rpc/call_acceptor.h"

#include "base/check.h"

namespace flotilla::server {

CallAcceptor::CallAcceptor(const std::vector<RpcService*>& services) {
  for (RpcService* const one : services) {
    service_ = google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(one->name());
    FLOTILLA_CHECK(service_ != nullptr);
    one->Serve(*this);
  }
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

}  // namespace flotilla::server
