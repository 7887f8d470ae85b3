#include "flotilla/v1/auth.grpc.pb.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/services.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::server {

namespace {

class AuthService final : public RpcService {
 public:
  AuthService(Guard& guard, PolicyEditor& editor, Executor& executor)
      : guard_(guard), editor_(editor), executor_(executor) {}

  const char* name() const override { return v1::AuthService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    const auto user = [this](const auto& call) {
      const FinishCall finish = [call](const grpc::Status& status) { call->Finish(status); };
      Admit(call, &guard_, Clearance::kUser, finish, [this, call, finish](const auto& auth) {
        this->Handle(auth, call->request, call->response, finish);
      });
    };
    calls.Serve(&Methods::RequestWhoAmI, user);
    calls.Serve(&Methods::RequestGetAccess, user);
    calls.Serve(&Methods::RequestChangeAccess, user);
  }

 private:
  using Methods = v1::AuthService::AsyncService;
  using Caller = const std::shared_ptr<AuthContext>&;

  static void Handle(Caller caller, const v1::WhoAmIRequest&, v1::WhoAmIResponse& response,
                     const FinishCall& finish) {
    response.set_user(caller->user());
    finish(grpc::Status::OK);
  }

  void Handle(Caller caller, const v1::GetAccessRequest&, v1::GetAccessResponse& response,
              const FinishCall& finish) {
    editor_.Describe(caller->user(), response,
                     [finish](const absl::Status& status) { finish(ToGrpcStatus(status)); });
  }

  void Handle(Caller caller, const v1::ChangeAccessRequest& request,
              v1::ChangeAccessResponse& response, const FinishCall& finish) {
    v1::ChangeAccessRequest shown = request;
    shown.clear_change_id();
    if (!shown.password().empty()) shown.set_password("***");
    const FinishCall noted = Audited(caller, "access_change", shown, OnceSpread(finish));
    editor_.Change(
        caller->user(), request, response, [this, caller, noted](const absl::Status& status) {
          if (absl::IsPermissionDenied(status)) {
            guard_.audit().Warning("permission_denied",
                                   {{"user", caller->user()}, {"action", "change access"}});
          }
          noted(ToGrpcStatus(status));
        });
  }

  // A script's next command may go to any node, and expects the change there.
  FinishCall OnceSpread(const FinishCall& finish) {
    return [this, finish](const grpc::Status& status) {
      if (!status.ok()) return finish(status);
      executor_.PostAt(guard_.clock().Now() + 2 * PolicyWatch::kInterval,
                       [finish] { finish(grpc::Status::OK); });
    };
  }

  Guard& guard_;
  PolicyEditor& editor_;
  Executor& executor_;
};

}  // namespace

std::unique_ptr<RpcService> NewAuthService(Guard& guard, PolicyEditor& editor, Executor& executor) {
  return std::make_unique<AuthService>(guard, editor, executor);
}

}  // namespace flotilla::server
