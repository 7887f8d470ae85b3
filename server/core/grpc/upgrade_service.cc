#include "flotilla/v1/upgrade.grpc.pb.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/services.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::server {

namespace {

void Encode(const node::UpgradeReport& report, v1::VersionReport& out) {
  out.set_cluster_version(report.cluster_version);
  out.set_supported_version(report.supported_version);
  for (const node::NodeVersions& versions : report.nodes) {
    v1::NodeVersions& one = *out.add_nodes();
    one.set_node_id(versions.node.value());
    one.set_cluster_version(versions.cluster_version);
    one.set_supported_version(versions.supported_version);
    one.set_obstacle(versions.obstacle);
  }
}

class UpgradeService final : public RpcService {
 public:
  UpgradeService(node::Node& node, Guard& guard) : node_(node), guard_(guard) {}

  const char* name() const override { return v1::UpgradeService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    const auto administrator = [this](const auto& call) {
      const FinishCall finish = [call](const grpc::Status& status) { call->Finish(status); };
      Admit(call, &guard_, Clearance::kAdministrator, finish,
            [this, call, finish](const auto& auth) {
              this->Handle(auth, call->request, *call->response.mutable_report(), finish);
            });
    };
    calls.Serve(&Methods::RequestCheckUpgrade, administrator);
    calls.Serve(&Methods::RequestUpgradeCluster, administrator);
  }

 private:
  using Methods = v1::UpgradeService::AsyncService;
  using Caller = const std::shared_ptr<AuthContext>&;

  void Handle(Caller, const v1::CheckUpgradeRequest&, v1::VersionReport& out,
              const FinishCall& finish) {
    Run(node::UpgradeMode::kCheck, out, finish);
  }

  void Handle(Caller caller, const v1::UpgradeClusterRequest& request, v1::VersionReport& out,
              const FinishCall& finish) {
    Run(node::UpgradeMode::kRaise, out, Audited(caller, "cluster_change", request, finish));
  }

  void Run(node::UpgradeMode mode, v1::VersionReport& out, const FinishCall& finish) {
    node_.UpgradeCluster(mode, [&out, finish](const absl::StatusOr<node::UpgradeReport>& report) {
      if (report.ok()) Encode(*report, out);
      finish(ToGrpcStatus(report.status()));
    });
  }

  node::Node& node_;
  Guard& guard_;
};

}  // namespace

std::unique_ptr<RpcService> NewUpgradeService(node::Node& node, Guard& guard) {
  return std::make_unique<UpgradeService>(node, guard);
}

}  // namespace flotilla::server
