#include "server/grpc/admission.h"

#include <utility>

#include "flotilla/v1/error.pb.h"
#include "server/codec/error_codec.h"
#include "server/codec/grpc_status.h"

namespace flotilla::server {

void Admit(const grpc::ServerContext& context, Guard* guard, Clearance needed,
           const FinishCall& finish, std::function<void(const std::shared_ptr<Visitor>&)> handle) {
  const std::shared_ptr<Visitor> visitor = VisitorOf(context, guard, CallLength::kStream);
  visitor->Identify([visitor, needed, finish, handle = std::move(handle)] {
    const node::Error refusal =
        needed == Clearance::kUser ? visitor->refusal() : visitor->RefuseAdministration();
    if (refusal.ok()) return handle(visitor);
    v1::Error error;
    EncodeError(refusal, Effect::kRead, &error);
    finish(ToGrpcStatus(error));
  });
}

FinishCall Audited(std::shared_ptr<Visitor> visitor, std::string_view event,
                   const google::protobuf::Message& request, FinishCall finish) {
  constexpr size_t kShownBytes = 64 << 10;
  std::string text = request.GetDescriptor()->name();
  text.resize(text.rfind("Request"));
  if (request.ByteSizeLong() <= kShownBytes) text.append(" ").append(request.ShortDebugString());
  return [visitor = std::move(visitor), event, text,
          finish = std::move(finish)](const grpc::Status& status) {
    if (status.error_details().empty() &&
        status.error_code() != grpc::StatusCode::PERMISSION_DENIED) {
      visitor->Audit(event, text, status.ok() ? "ok" : status.error_message());
    }
    finish(status);
  };
}

}  // namespace flotilla::server
