#include "server/network/peer/grpc_peer_transport.h"

#include <chrono>
#include <utility>

#include "base/net/connect_error.h"
#include "flotilla/internal/v1/peer.grpc.pb.h"
#include "grpcpp/channel.h"
#include "grpcpp/client_context.h"
#include "server/network/peer/peer_dialer.h"
#include "server/network/peer/peer_identity.h"
#include "server/network/peer/peer_service.h"

namespace flotilla::server {
namespace {

namespace peer_wire = internal::v1;

// Lives until its answer.
struct ExchangeCall {
  explicit ExchangeCall(Outstanding& calls) : ticket(calls) {}

  const Outstanding::Ticket ticket;
  DialTarget target;
  std::unique_ptr<peer_wire::PeerService::Stub> stub;
  grpc::ClientContext context;
  peer_wire::ExchangeRequest request;
  peer_wire::ExchangeResponse response;
  grpc::Status status;
  absl::AnyInvocable<void(absl::StatusOr<std::string>)> done;
};

}  // namespace

GrpcPeerTransport::GrpcPeerTransport(const PeerOptions& options, GrpcLoop& loop, Clock& clock,
                                     CredentialsFactory& credentials, NameResolver& names,
                                     Logger& logger, MetricsRegistry& metrics, uint64_t seed)
    : environment_{.options = options,
                   .executor = loop.executor(),
                   .queue = loop.queue(),
                   .clock = clock,
                   .credentials = credentials,
                   .logger = logger,
                   .metrics = metrics,
                   .names = PeerNames(names, logger),
                   .random = Random(seed),
                   .events = nullptr,
                   .pulses = {},
                   .outstanding = {}},
      service_(NewPeerService(environment_)) {}

void GrpcPeerTransport::Close() {
  for (auto& [node, peer] : peers_) {
    for (auto& link : peer.links) {
      if (link != nullptr) link->Close();
    }
  }
}

GrpcPeerTransport::Peer& GrpcPeerTransport::FindOrAdd(NodeId node) {
  const auto [it, is_new] = peers_.try_emplace(node);
  if (!is_new) return it->second;
  MetricsRegistry& registry = environment_.metrics;
  for (int i = 0; i < node::kPeerChannelCount; ++i) {
    const MetricLabels labels = {
        {"peer", flotilla::ToString(node)},
        {"channel", std::string(ToString(static_cast<node::PeerChannel>(i)))}};
    it->second.metrics[i] = {
        .sent_bytes = &registry.AddCounter("flotilla_peer_sent_bytes_total",
                                           "Bytes of messages to a peer.", labels),
        .dropped_messages = &registry.AddCounter(
            "flotilla_peer_dropped_messages_total",
            "Messages to a peer that was not connected or whose queue was full.", labels),
        .connects = &registry.AddCounter("flotilla_peer_connects_total",
                                         "Connections made to a peer.", labels),
        .connected = &registry.AddGauge("flotilla_peer_connected",
                                        "Whether the connection to a peer is up.", labels)};
  }
  return it->second;
}

void GrpcPeerTransport::SetPeer(NodeId node, const std::string& address) {
  Peer& peer = FindOrAdd(node);
  if (peer.address == address) return;
  peer.address = address;
  for (int i = 0; i < node::kPeerChannelCount; ++i) {
    if (peer.links[i] != nullptr) peer.links[i]->Close();
    peer.links[i] = std::make_shared<PeerLink>(
        environment_, node, static_cast<node::PeerChannel>(i), address, peer.metrics[i]);
    peer.links[i]->Start();
  }
}

void GrpcPeerTransport::RemovePeer(NodeId node) {
  const auto peer = peers_.find(node);
  if (peer == peers_.end()) return;
  peer->second.address.clear();
  for (const auto& link : std::exchange(peer->second.links, {})) {
    if (link != nullptr) link->Close();
  }
}

PeerLink* GrpcPeerTransport::LinkTo(NodeId node, node::PeerChannel channel) const {
  const auto it = peers_.find(node);
  return it == peers_.end() ? nullptr : it->second.links[static_cast<int>(channel)].get();
}

std::string GrpcPeerTransport::WhyUnreachable(NodeId node) const {
  const PeerLink* const link = LinkTo(node, node::PeerChannel::kUrgent);
  return link == nullptr ? "" : link->last_complaint();
}

bool GrpcPeerTransport::Send(NodeId to, node::PeerChannel channel, std::string bytes) {
  PeerLink* const link = LinkTo(to, channel);
  return link != nullptr && link->Send(std::move(bytes));
}

void GrpcPeerTransport::Exchange(const std::string& address, std::string hello,
                                 absl::AnyInvocable<void(absl::StatusOr<std::string>)> done) {
  DialTarget target = environment_.names.Find(address);
  if (!target.is_known()) {
    // The caller will retry, and by then the name may be resolved.
    return environment_.executor.Post(
        [done = std::move(done), why = target.DescribeFailure()]() mutable {
          done(absl::UnavailableError(why));
        });
  }
  const auto call = std::make_shared<ExchangeCall>(environment_.outstanding);
  call->stub = peer_wire::PeerService::NewStub(DialPeer(environment_, target, NodeId()));
  call->context.set_deadline(std::chrono::system_clock::now() +
                             environment_.options.connect_timeout);
  call->request.set_hello(std::move(hello));
  call->done = std::move(done);
  call->target = std::move(target);
  Completion* const answered = Then([this, call](bool) {
    const grpc::Status& status = call->status;
    if (status.ok()) {
      const absl::Status genuine =
          CheckPeerIdentity(call->context.auth_context().get(), call->response.hello());
      if (!genuine.ok()) return call->done(genuine);
      return call->done(std::move(*call->response.mutable_hello()));
    }
    if (status.error_code() != grpc::StatusCode::FAILED_PRECONDITION) {
      environment_.names.ReportUnreachable(call->target);
    }
    const bool is_late = status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
    call->done(
        absl::Status(static_cast<absl::StatusCode>(status.error_code()),
                     is_late ? "it does not answer" : ExplainConnectError(status.error_message())));
  });
  call->stub->AsyncExchange(&call->context, call->request, environment_.queue)
      ->Finish(&call->response, &call->status, answered);
}

}  // namespace flotilla::server
