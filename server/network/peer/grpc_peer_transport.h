// node::PeerTransport over gRPC: three outgoing streams to every peer, each on its own TCP
// connection, and a service that accepts the peers' incoming streams.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_GRPC_PEER_TRANSPORT_H_
#define FLOTILLA_SERVER_NETWORK_PEER_GRPC_PEER_TRANSPORT_H_

#include <array>
#include <map>
#include <memory>
#include <string>

#include "base/net/name_resolver.h"
#include "node/api/peer_transport.h"
#include "server/core/rpc/rpc_service.h"
#include "server/network/peer/peer_environment.h"
#include "server/network/peer/peer_link.h"

namespace flotilla::server {

// All methods run on the executor unless their comment says otherwise.
class GrpcPeerTransport : public node::PeerTransport {
 public:
  // All outlive the transport. Call Close and WaitForStreams before the loop stops.
  GrpcPeerTransport(const PeerOptions& options, GrpcLoop& loop, Clock& clock,
                    CredentialsFactory& credentials, NameResolver& names, Logger& logger,
                    MetricsRegistry& metrics, uint64_t seed);

  // What GrpcEndpoint serves to peers. From any thread.
  RpcService& service() { return *service_; }
  // For other calls to peers. WaitForStreams covers those that hold a ticket.
  PeerEnvironment& environment() { return environment_; }

  // Sets the receiver of events. Set it before any SetPeer, and reset it to null before the node is
  // destroyed.
  void SetEvents(node::PeerEvents* events) { environment_.events = events; }
  // Ends all streams to peers.
  void Close();
  // Waits until gRPC has released all streams. Call it after Close, off the executor.
  void WaitForStreams() { environment_.outstanding.WaitForNone(); }
  // Empty if the peer is connected, or has not been dialled yet.
  std::string WhyUnreachable(NodeId node) const;

  void SetPeer(NodeId node, const std::string& address) override;
  void RemovePeer(NodeId node) override;
  bool Send(NodeId to, node::PeerChannel channel, std::string bytes) override;
  void Exchange(const std::string& address, std::string hello,
                absl::AnyInvocable<void(absl::StatusOr<std::string>)> done) override;

 private:
  // A removed peer keeps only its metrics, which the registry never drops.
  struct Peer {
    std::string address;
    std::array<PeerLinkMetrics, node::kPeerChannelCount> metrics;
    std::array<std::shared_ptr<PeerLink>, node::kPeerChannelCount> links;
  };
  Peer& FindOrAdd(NodeId node);
  PeerLink* LinkTo(NodeId node, node::PeerChannel channel) const;

  PeerEnvironment environment_;
  const std::unique_ptr<RpcService> service_;
  std::map<NodeId, Peer> peers_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_GRPC_PEER_TRANSPORT_H_
