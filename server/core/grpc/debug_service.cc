#include <functional>
#include <utility>

#include "flotilla/v1/debug.grpc.pb.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/hot_keys.h"
#include "server/core/grpc/relay.h"
#include "server/core/grpc/services.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::server {

namespace {

class DebugService final : public RpcService {
 public:
  DebugService(Gateway& gateway, Relay& relay, std::function<Diagnostics()> diagnose)
      : gateway_(gateway), relay_(relay), diagnose_(std::move(diagnose)) {}

  const char* name() const override { return v1::DebugService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    ServeRelayed(calls, &Methods::RequestGetDiagnostics, gateway_.guard(), &relay_,
                 Clearance::kAdministrator,
                 [this](const auto&, const auto&, auto& response, const FinishCall& finish) {
                   this->Describe(response);
                   finish(grpc::Status::OK);
                 });
    ServeRelayed(calls, &Methods::RequestListHotKeys, gateway_.guard(), &relay_, Clearance::kUser,
                 std::bind_front(ListHotKeys, std::ref(gateway_), std::ref(relay_)));
  }

 private:
  using Methods = v1::DebugService::AsyncService;

  void Describe(v1::GetDiagnosticsResponse& response) const {
    Diagnostics diagnostics = diagnose_();
    response.mutable_settings()->insert(diagnostics.settings.begin(), diagnostics.settings.end());
    response.set_metrics(std::move(diagnostics.metrics));
    response.set_log(std::move(diagnostics.log));
  }

  Gateway& gateway_;
  Relay& relay_;
  const std::function<Diagnostics()> diagnose_;
};

}  // namespace

std::unique_ptr<RpcService> NewDebugService(Gateway& gateway, Relay& relay,
                                            std::function<Diagnostics()> diagnose) {
  return std::make_unique<DebugService>(gateway, relay, std::move(diagnose));
}

}  // namespace flotilla::server
