#include "server/peer/callback_threads.h"

#include <memory>

#include "grpcpp/client_context.h"
#include "grpcpp/create_channel.h"
#include "grpcpp/generic/generic_stub.h"
#include "grpcpp/security/credentials.h"

namespace flotilla::server {
namespace {

struct FailingCall {
  grpc::ClientContext context;
  grpc::Slice empty;
  grpc::ByteBuffer request{&empty, 1};
  grpc::ByteBuffer response;
};

// A channel that leads nowhere, and has had a callback. Never destroyed.
std::shared_ptr<grpc::Channel>* NewKeeper() {
  // Without credentials every call fails at once, and nothing is ever dialled.
  auto* const keeper = new std::shared_ptr<grpc::Channel>(grpc::CreateChannel("nowhere", nullptr));
  const auto call = std::make_shared<FailingCall>();
  grpc::GenericStub(*keeper).UnaryCall(&call->context, "/nobody/Listens", {}, &call->request,
                                       &call->response, [call](const grpc::Status&) {});
  return keeper;
}

}  // namespace

void KeepCallbackThreads() {
  // Without gnu::used the compiler would drop the unread pointer, and LeakSanitizer would report a
  // leak.
  [[gnu::used]] static const auto* const kKeeper = NewKeeper();
}

}  // namespace flotilla::server
