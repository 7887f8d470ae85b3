#include "server/grpc/admission.h"

#include <utility>

#include "flotilla/v1/error.pb.h"
#include "server/codec/error_codec.h"
#include "server/codec/grpc_status.h"

namespace flotilla::server {

void Admit(const grpc::ServerContext& context, Guard* guard, Clearance needed,
           const FinishCall& finish,
           std::function<void(const std::shared_ptr<AuthContext>&)> handle) {
  Admit(AuthContextOf(context, guard, CallLength::kStream), needed, finish, std::move(handle));
}

void Admit(const std::shared_ptr<AuthContext>& auth, Clearance needed, const FinishCall& finish,
           std::function<void(const std::shared_ptr<AuthContext>&)> handle) {
  auth->Identify([auth, needed, finish, handle = std::move(handle)] {
    node::Error refusal = auth->refusal();
    if (needed == Clearance::kAdministrator) refusal = auth->RefuseAdministration();
    if (needed == Clearance::kConfirmedAdministrator) refusal = auth->RefuseBackup();
    if (refusal.ok()) return handle(auth);
    v1::Error error;
    EncodeError(refusal, Effect::kRead, &error);
    finish(ToGrpcStatus(error));
  });
}

FinishCall Audited(std::shared_ptr<AuthContext> auth, std::string_view event,
                   const google::protobuf::Message& request, FinishCall finish) {
  constexpr size_t kShownBytes = 64 << 10;
  std::string text = request.GetDescriptor()->name();
  text.resize(text.rfind("Request"));
  if (request.ByteSizeLong() <= kShownBytes) text.append(" ").append(request.ShortDebugString());
  return [auth = std::move(auth), event, text,
          finish = std::move(finish)](const grpc::Status& status) {
    if (status.error_details().empty() &&
        status.error_code() != grpc::StatusCode::PERMISSION_DENIED) {
      auth->Audit(event, text, status.ok() ? "ok" : status.error_message());
    }
    finish(status);
  };
}

}  // namespace flotilla::server
