#include "server/network/console/reporter.h"

#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "flotilla/console/v1/report.grpc.pb.h"
#include "server/core/codec/cluster_codec.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/rpc/call_acceptor.h"
#include "server/core/watch/open_watches.h"
#include "server/network/peer/peer_identity.h"
#include "server/network/sockets/grpc_calls.h"

namespace flotilla::server {

namespace {

namespace report_wire = console::v1;

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr size_t kSlowRequestsShown = 20;
constexpr size_t kEndedOperationsShown = 5;

void EncodeSlowRequest(const SlowRequest& slow, report_wire::SlowRequest& out) {
  out.set_answered_unix_ms(slow.answered.time_since_epoch() / milliseconds(1));
  out.set_op(std::string(ToString(slow.kind)));
  if (slow.reason != node::Reason::kNone) out.set_reason(std::string(ToString(slow.reason)));
  for (const StageTime& stage : slow.stages) {
    report_wire::SlowRequest::Stage& one = *out.add_stages();
    one.set_name(std::string(stage.name));
    one.set_micros(static_cast<uint64_t>(stage.time / microseconds(1)));
  }
  out.set_longest_stage(std::string(LongestOf(slow.stages).name));
  out.set_forwarded_to(slow.forwarded_to.value());
  out.set_request_id(slow.request_id);
  out.set_traceparent(slow.traceparent);
}

void DropOldOperations(std::vector<node::OperationStatus>& operations) {
  const auto has_ended = [](const node::OperationStatus& one) { return one.record.has_ended(); };
  auto ended = static_cast<size_t>(std::ranges::count_if(operations, has_ended));
  std::erase_if(operations, [&](const node::OperationStatus& one) {
    return has_ended(one) && ended-- > kEndedOperationsShown;
  });
}

class ReportService final : public Reporter {
 public:
  ReportService(StatusService& status, Gateway& gateway, const WatchHub& hub,
                const CredentialsFactory& credentials, std::string http_address)
      : node_(gateway.node()),
        status_(status),
        gateway_(gateway),
        hub_(hub),
        credentials_(credentials),
        http_address_(std::move(http_address)),
        started_(gateway.clock().Now()) {}

  const char* name() const override { return report_wire::ReportService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    calls.Serve(&Methods::RequestGetReport, [this](const auto& call) {
      // The request has no fields, and is left unread.
      // The CA signs the certificates of clients too.
      const absl::Status allowed = CheckIsNode(GrpcContextOf(*call).auth_context().get());
      if (allowed.ok()) {
        call->SetLoggedIn(true);
        Describe(call->response);
      } else {
        credentials_.NoteRefusal(GrpcContextOf(*call).peer(), StdView(allowed.message()));
      }
      call->Finish(ToGrpcStatus(allowed));
    });
  }

  void Describe(report_wire::NodeReport& report) override {
    status_.Describe(*report.mutable_status());
    report.set_http_address(http_address_);
    if (auto operations = node_.Operations(); operations.ok()) {
      DropOldOperations(*operations);
      EncodeOperations(*operations, report.mutable_operations());
    }
    CountTraffic(*report.mutable_traffic());
    CountCoordination(*report.mutable_coordination());
    ListSlowRequests(kSlowRequestsShown, report);
  }

  void ListSlowRequests(size_t most, report_wire::NodeReport& report) const override {
    const std::deque<SlowRequest>& all = gateway_.slow_requests().newest_first();
    for (size_t i = 0; i < std::min(most, all.size()); ++i)
      EncodeSlowRequest(all[i], *report.add_slow_requests());
  }

 private:
  using Methods = report_wire::ReportService::AsyncService;

  void CountTraffic(report_wire::Traffic& traffic) const {
    const RequestMetrics::Totals totals = gateway_.metrics().Sum();
    const Duration uptime = gateway_.clock().Now() - started_;
    traffic.set_uptime_ms(static_cast<uint64_t>(uptime / milliseconds(1)));
    traffic.mutable_reads()->Add(totals.reads.begin(), totals.reads.end());
    traffic.mutable_writes()->Add(totals.writes.begin(), totals.writes.end());
    traffic.set_failures(totals.failures);
    traffic.set_conflicts(totals.conflicts);
  }

  void CountCoordination(report_wire::Coordination& counts) const {
    const node::NodeStatus status = node_.Status();
    for (const node::ReplicaStatus& replica : status.replicas) {
      if (replica.raft.role != raft::Role::kLeader) continue;
      counts.set_leases(counts.leases() + replica.leases);
      counts.set_lock_waiters(counts.lock_waiters() + replica.lease_lock_waiters);
    }
    counts.set_watches(hub_.open_watches().by_number().size());
  }

  node::Node& node_;
  StatusService& status_;
  Gateway& gateway_;
  const WatchHub& hub_;
  const CredentialsFactory& credentials_;
  const std::string http_address_;
  const MonoTime started_;
};

}  // namespace

std::unique_ptr<Reporter> Reporter::Create(StatusService& status, Gateway& gateway,
                                           const WatchHub& hub,
                                           const CredentialsFactory& credentials,
                                           std::string http_address) {
  return std::make_unique<ReportService>(status, gateway, hub, credentials,
                                         std::move(http_address));
}

}  // namespace flotilla::server
