#include "server/core/grpc/admission.h"

#include <utility>

#include "flotilla/v1/error.pb.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/grpc_status.h"

namespace flotilla::server {

namespace {

// Returns whether it has finished the call.
bool FinishIfRefused(AuthContext& auth, Clearance needed, const FinishCall& finish) {
  node::Error refusal = auth.refusal();
  if (needed == Clearance::kUser) refusal = auth.RefuseStatus();
  if (needed == Clearance::kAdministrator) refusal = auth.RefuseAdministration();
  if (needed == Clearance::kConfirmedAdministrator) refusal = auth.RefuseBackup();
  if (refusal.ok()) return false;
  v1::Error error;
  EncodeError(refusal, Effect::kRead, &error);
  finish(ToGrpcStatus(error));
  return true;
}

}  // namespace

void Admit(const std::shared_ptr<AuthContext>& auth, Clearance needed, const FinishCall& finish,
           AdmittedCall handle) {
  auth->Identify([auth, needed, finish, handle = std::move(handle)] {
    if (!FinishIfRefused(*auth, needed, finish)) handle(auth);
  });
}

void Admit(ServerCall& call, google::protobuf::Message* request, Guard* guard, Clearance needed,
           const FinishCall& finish, AdmittedCall handle) {
  const std::shared_ptr<AuthContext> auth = AuthContextOf(call, guard, CallLength::kStream);
  // The caller decides when the request arrives, and may have lost its permissions by then.
  Task on_read = [auth, needed, finish, handle = std::move(handle)] {
    Admit(auth, needed, finish, handle);
  };
  auth->Identify([&call, request, auth, needed, finish, on_read = std::move(on_read)]() mutable {
    call.SetLoggedIn(auth->is_logged_in());
    if (!FinishIfRefused(*auth, needed, finish)) call.ReadRequest(request, std::move(on_read));
  });
}

void ReadKeysRequest(const std::shared_ptr<ServerCall>& call, google::protobuf::Message* request,
                     const std::shared_ptr<AuthContext>& auth, Task then) {
  auth->Identify([call, request, auth, then = std::move(then)]() mutable {
    call->SetLoggedIn(auth->is_logged_in());
    call->Receive([call, request, auth, then = std::move(then)](bool ok) mutable {
      if (!ok) return call->End({grpc::StatusCode::INTERNAL, "the call has no request"});
      if (!call->Parse(request)) return call->End(StatusOfUnread(*call, *auth));
      then();
    });
  });
}

grpc::Status StatusOfUnread(const ServerCall& call, const AuthContext& auth) {
  const node::Error refusal = auth.RefuseStatus();
  if (refusal.ok()) return call.read_status();
  return ToGrpcStatus(absl::Status(refusal.code, refusal.message));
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
