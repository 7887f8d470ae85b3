#include "server/network/peer_relay.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "base/status_macros.h"
#include "flotilla/internal/v1/relay.grpc.pb.h"
#include "google/protobuf/io/zero_copy_stream_impl_lite.h"
#include "grpcpp/channel.h"
#include "grpcpp/client_context.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/rpc/field_count.h"
#include "server/network/peer/peer_dialer.h"
#include "server/network/peer/peer_identity.h"
#include "server/network/sockets/grpc_calls.h"

namespace flotilla::server {

namespace {

namespace relay_wire = flotilla::internal::v1;

// Limits a call whose caller has set no deadline. A split may take this long to begin.
constexpr std::chrono::seconds kLongestRelayedCall{90};
constexpr std::chrono::seconds kLongestOwnCall{2};

class PeerRelay final : public Relay {
 public:
  PeerRelay(node::Node& node, Guard& guard, PeerEnvironment& peers)
      : node_(node), guard_(guard), peers_(peers) {}

  const char* name() const override { return relay_wire::RelayService::service_full_name(); }

  void Add(Method method) override { by_type_[method.request->GetTypeName()] = method; }

  void Serve(CallAcceptor& calls) override {
    calls.Serve(&AsyncService::RequestRelay, [this](const auto& call) {
      // The CA signs the certificates of clients too, and only a node may name the caller.
      const absl::Status allowed = CheckIsNode(GrpcContextOf(*call).auth_context().get());
      if (!allowed.ok()) {
        peers_.credentials.NoteRefusal(GrpcContextOf(*call).peer(), StdView(allowed.message()));
        return call->Finish(ToGrpcStatus(allowed));
      }
      call->SetLoggedIn(true);
      call->ReadRequest(&call->request, [this, call] {
        const absl::Status status = this->Run(call);
        if (!status.ok()) call->Finish(ToGrpcStatus(status));
      });
    });
  }

  bool Forward(const ServerCall& rpc, const AuthContext& caller, const Message& request,
               Message& response, const FinishCall& finish) override {
    const std::optional<std::string> named = rpc.transport().Header("flotilla-node-id");
    if (!named.has_value()) return false;
    uint64_t id = 0;
    if (!absl::SimpleAtoi(*named, &id)) {
      finish({grpc::StatusCode::INVALID_ARGUMENT, "the metadata flotilla-node-id is not a number"});
      return true;
    }
    if (NodeId(id) == peers_.options.self) return false;
    PassOn(NodeId(id), caller, request, GrpcContextOf(rpc).deadline(), response, finish);
    return true;
  }

  void Call(NodeId target, const Caller& caller, const Message& request, Message& response,
            const FinishCall& finish) override {
    if (!target.is_none() && target != peers_.options.self) {
      const auto deadline = std::chrono::system_clock::now() + kLongestOwnCall;
      return PassOn(target, *caller, request, deadline, response, finish);
    }
    const Method& method = by_type_.at(request.GetTypeName());
    Admit(caller, method.needed, finish,
          [&method, &request, &response, finish](const Caller& admitted) {
            method.handle(admitted, request, response, finish);
          });
  }

  // The metadata shard lacks a node that has only just come.
  std::set<NodeId> Nodes() const override {
    const node::NodeStatus status = node_.Status();
    std::set<NodeId> nodes(status.connected.begin(), status.connected.end());
    nodes.insert(peers_.options.self);
    for (const sharding::NodeRecord& record : status.metadata.nodes) nodes.insert(record.node);
    if (status.metadata.nodes.empty()) {
      for (const node::NodeAddress& peer : status.peers) nodes.insert(peer.node);
    }
    return nodes;
  }

  void Stop() override {
    stopped_ = true;
    for (Outgoing* call : outgoing_) call->context.TryCancel();
  }

 private:
  using AsyncService = relay_wire::RelayService::AsyncService;
  using Incoming = UnaryRpc<relay_wire::RelayRequest, relay_wire::RelayResponse>;

  struct Outgoing {
    explicit Outgoing(Outstanding& calls) : ticket(calls) {}

    const Outstanding::Ticket ticket;
    grpc::ClientContext context;
    relay_wire::RelayResponse answer;
    grpc::Status status;
  };

  void PassOn(NodeId peer, const AuthContext& caller, const Message& request,
              std::chrono::system_clock::time_point deadline, Message& response,
              const FinishCall& finish) {
    const node::NodeStatus status = node_.Status();
    if (const std::string obstacle = Connect(peer, status); !obstacle.empty())
      return finish(Unreachable(peer, obstacle));
    relay_wire::RelayRequest wrapped;
    wrapped.set_cluster_id(status.cluster.value());
    wrapped.set_node_id(peer.value());
    wrapped.set_type(request.GetTypeName());
    wrapped.set_request(request.SerializeAsString());
    wrapped.set_user(caller.user());
    wrapped.set_address(caller.credentials().address);
    Send(wrapped, deadline, response, finish);
  }

  // Returns why no call can go to the peer, or "" once it has a channel. A peer without a
  // connection is refused at once, so that the caller has time to try through another node.
  std::string Connect(NodeId peer, const node::NodeStatus& status) {
    if (stopped_) return "this node is stopping";
    const auto known = std::ranges::find(status.peers, peer, &node::NodeAddress::node);
    if (known == status.peers.end() || std::ranges::count(status.connected, peer) == 0) {
      channels_.erase(peer);
      return "they are not connected";
    }
    if (channels_.contains(peer)) return "";
    const DialTarget target = peers_.names.Find(known->peer_address);
    if (!target.is_known()) return target.DescribeFailure();
    channels_[peer] = DialPeer(peers_, target, peer);
    return "";
  }

  grpc::Status Unreachable(NodeId peer, const std::string& why) const {
    return {grpc::StatusCode::UNAVAILABLE, "node " + ToString(peers_.options.self) +
                                               " cannot pass the call on to node " +
                                               ToString(peer) + ": " + why};
  }

  void Send(const relay_wire::RelayRequest& wrapped, std::chrono::system_clock::time_point deadline,
            Message& response, const FinishCall& finish) {
    const NodeId peer(wrapped.node_id());
    const auto call = std::make_shared<Outgoing>(peers_.outstanding);
    call->context.set_deadline(
        std::min(deadline, std::chrono::system_clock::now() + kLongestRelayedCall));
    outgoing_.insert(call.get());
    Completion* const answered = Then([this, call, peer, &response, finish](bool) {
      outgoing_.erase(call.get());
      finish(Unwrap(*call, peer, response));
    });
    relay_wire::RelayService::NewStub(channels_.at(peer))
        ->AsyncRelay(&call->context, wrapped, peers_.queue)
        ->Finish(&call->answer, &call->status, answered);
  }

  grpc::Status Unwrap(const Outgoing& call, NodeId peer, Message& response) {
    if (!call.status.ok()) {
      // A new channel gets the newest address and certificate.
      channels_.erase(peer);
      const bool is_older = call.status.error_code() == grpc::StatusCode::UNIMPLEMENTED;
      return Unreachable(peer, is_older ? "it runs an older release" : call.status.error_message());
    }
    if (!response.ParseFromString(call.answer.response()))
      return Unreachable(peer, "its answer is malformed");
    return {static_cast<grpc::StatusCode>(call.answer.code()), call.answer.message(),
            call.answer.details()};
  }

  // Either returns an error, or sees to it that the call is finished.
  absl::Status Run(const std::shared_ptr<Incoming>& call) {
    const relay_wire::RelayRequest& wrapped = call->request;
    if (cluster_.is_none()) cluster_ = node_.Status().cluster;
    if (NodeId(wrapped.node_id()) != peers_.options.self ||
        ClusterId(wrapped.cluster_id()) != cluster_) {
      return absl::UnavailableError("another node answers at its address");
    }
    const auto found = by_type_.find(wrapped.type());
    if (found == by_type_.end()) return absl::UnimplementedError("the method is unknown");
    const Method& method = found->second;
    // The peer has not checked the caller's credentials, which may well be right.
    if (wrapped.user().empty() && guard_.is_enabled())
      return absl::UnavailableError("the former has not learned yet that access control is on");
    const std::shared_ptr<Message> request(method.request->New());
    const std::shared_ptr<Message> response(method.response->New());
    google::protobuf::io::ArrayInputStream bytes(wrapped.request().data(),
                                                 static_cast<int>(wrapped.request().size()));
    const std::optional<size_t> fields =
        CountFields(*request->GetDescriptor(), bytes, ServerCall::kMaxFields);
    if (!fields.has_value() || *fields > ServerCall::kMaxFields ||
        !request->ParseFromString(wrapped.request())) {
      return absl::InvalidArgumentError("the request is malformed or has too many fields");
    }
    const FinishCall finish = [call, request, response](const grpc::Status& status) {
      call->response.set_code(status.error_code());
      call->response.set_message(status.error_message());
      call->response.set_details(status.error_details());
      if (status.ok()) call->response.set_response(response->SerializeAsString());
      call->Finish(grpc::Status::OK);
    };
    // The peer vouches for the name, as with a forwarded write, so no password travels. This node
    // still checks the user's permissions, and writes the audit log.
    CallerCredentials credentials;
    credentials.address = wrapped.address();
    credentials.certified_user = wrapped.user();
    credentials.certified_until = WallTime::max();
    Admit(std::make_shared<AuthContext>(&guard_, std::move(credentials)), method.needed, finish,
          [&method, request, response, finish](const Caller& caller) {
            method.handle(caller, *request, *response, finish);
          });
    return absl::OkStatus();
  }

  node::Node& node_;
  Guard& guard_;
  PeerEnvironment& peers_;
  std::map<std::string, Method> by_type_;
  std::map<NodeId, std::shared_ptr<grpc::Channel>> channels_;
  std::set<Outgoing*> outgoing_;
  ClusterId cluster_;  // stays as it is once the node has joined
  bool stopped_ = false;
};

}  // namespace

std::unique_ptr<Relay> NewPeerRelay(node::Node& node, Guard& guard, PeerEnvironment& peers) {
  return std::make_unique<PeerRelay>(node, guard, peers);
}

}  // namespace flotilla::server
