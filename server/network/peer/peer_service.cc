#include "server/network/peer/peer_service.h"

#include <array>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/status_macros.h"
#include "flotilla/internal/v1/peer.grpc.pb.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/rpc/call_acceptor.h"
#include "server/network/peer/peer_identity.h"
#include "server/network/sockets/grpc_calls.h"

namespace flotilla::server {
namespace {

namespace peer_wire = internal::v1;

constexpr char kNotThere[] = "this node is still starting";

using ReceivedBytes = std::array<Counter*, node::kPeerChannelCount>;

absl::Status CheckCaller(PeerEnvironment& environment, const grpc::ServerContext& call,
                         std::string_view hello) {
  absl::Status status = CheckPeerIdentity(call.auth_context().get(), hello);
  if (!status.ok()) environment.credentials.NoteRefusal(call.peer(), StdView(status.message()));
  return status;
}

// One stream from a peer. It lives while a read or write is pending.
class Receiver : public std::enable_shared_from_this<Receiver> {
 public:
  using Rpc = StreamRpc;

  Receiver(PeerEnvironment& environment, const ReceivedBytes& received, std::shared_ptr<Rpc> rpc)
      : environment_(environment), received_(received), rpc_(std::move(rpc)) {}

  void ReadNext() {
    rpc_->Read(
        &request_, [self = shared_from_this()](bool ok) { self->OnRead(ok); },
        pulse_ == nullptr ? ServerCall::kMaxOpenRequestBytes : SIZE_MAX);
  }

 private:
  void OnRead(bool ok) {
    absl::Status taken;
    if (ok) taken = pulse_ == nullptr ? ShakeHands() : Deliver();
    if (ok && taken.ok()) {
      ReadNext();
    } else {
      verdict_ = ok ? ToGrpcStatus(taken) : rpc_->read_status();
    }
    Respond();
  }

  absl::Status ShakeHands() {
    FLOTILLA_RETURN_IF_ERROR(CheckCaller(environment_, GrpcContextOf(*rpc_), request_.hello()));
    if (request_.channel() >= node::kPeerChannelCount)
      return absl::InvalidArgumentError("no such channel");
    channel_ = static_cast<node::PeerChannel>(request_.channel());
    if (environment_.events == nullptr) return absl::UnavailableError(kNotThere);
    FLOTILLA_ASSIGN_OR_RETURN(from_, environment_.events->OnHandshake(request_.hello()));
    rpc_->SetLoggedIn(true);
    pulse_ = environment_.PulseOf(from_);
    answer_due_ = true;
    return absl::OkStatus();
  }

  absl::Status Deliver() {
    // Taking the request frees its buffers, which may be large.
    peer_wire::StreamRequest request = std::exchange(request_, {});
    pulse_->Beat();
    received_[static_cast<int>(channel_)]->Add(request.ByteSizeLong());
    for (const std::string& message : request.messages()) received_bytes_ += message.size();
    if (!Join(request)) return absl::ResourceExhaustedError("a message is too large");
    answer_due_ = answer_due_ || request.asks();
    if (environment_.events == nullptr) return absl::OkStatus();  // the node has gone
    for (const std::string& message : request.messages()) {
      environment_.events->OnPeerMessage(from_, channel_, message);
    }
    return absl::OkStatus();
  }

  // Reassembles a fragmented message and buffers an incomplete one. Returns false if the message
  // grows too large.
  bool Join(peer_wire::StreamRequest& request) {
    auto& messages = *request.mutable_messages();
    if (messages.empty()) return true;
    if (!partial_.empty()) {
      partial_ += messages[0];
      messages[0] = std::exchange(partial_, {});
    }
    if (request.unfinished()) {
      partial_ = std::move(messages[messages.size() - 1]);
      messages.RemoveLast();
    }
    return partial_.size() <= environment_.options.max_message_bytes;
  }

  void Respond() {
    if (writing_) return;
    if (verdict_.has_value()) return rpc_->End(*verdict_);
    if (!std::exchange(answer_due_, false)) return;
    peer_wire::StreamResponse response;
    if (std::exchange(welcomed_, true)) {
      response.set_received_bytes(received_bytes_);
    } else {
      response.set_node_id(environment_.options.self.value());
      response.set_answers(true);
    }
    writing_ = true;
    rpc_->Write(response, [self = shared_from_this()](bool) {
      self->writing_ = false;
      self->Respond();
    });
  }

  PeerEnvironment& environment_;
  const ReceivedBytes& received_;
  const std::shared_ptr<Rpc> rpc_;
  peer_wire::StreamRequest request_;  // of the one read under way
  // The hello sets these three.
  node::PeerChannel channel_ = node::PeerChannel::kUrgent;
  NodeId from_;
  std::shared_ptr<PeerPulse> pulse_;

  std::string partial_;  // the fragments received so far
  uint64_t received_bytes_ = 0;
  bool answer_due_ = false;  // the first answer accepts the hello
  bool welcomed_ = false;
  bool writing_ = false;
  std::optional<grpc::Status> verdict_;  // set when reading has ended
};

class PeerService final : public RpcService {
 public:
  explicit PeerService(PeerEnvironment& environment) : environment_(environment) {
    for (int i = 0; i < node::kPeerChannelCount; ++i) {
      received_[i] = &environment.metrics.AddCounter(
          "flotilla_peer_received_bytes_total", "Bytes of messages from all peers.",
          {{"channel", std::string(ToString(static_cast<node::PeerChannel>(i)))}});
    }
  }

  const char* name() const override { return peer_wire::PeerService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    calls.Serve(&Methods::RequestExchange, [this](const auto& call) {
      call->ReadRequest(
          &call->request, [this, call] { Exchange(*call); }, ServerCall::kMaxOpenRequestBytes);
    });
    calls.Serve(&Methods::RequestStream, [this](const auto& call) {
      std::make_shared<Receiver>(environment_, received_, call)->ReadNext();
    });
  }

 private:
  using Methods = peer_wire::PeerService::AsyncService;

  void Exchange(UnaryRpc<peer_wire::ExchangeRequest, peer_wire::ExchangeResponse>& call) {
    const absl::Status genuine =
        CheckCaller(environment_, GrpcContextOf(call), call.request.hello());
    if (!genuine.ok()) return call.Finish(ToGrpcStatus(genuine));
    node::PeerEvents* const events = environment_.events;
    const absl::StatusOr<std::string> reply = events == nullptr
                                                  ? absl::UnavailableError(kNotThere)
                                                  : events->OnExchange(call.request.hello());
    if (reply.ok()) call.response.set_hello(*reply);
    call.Finish(ToGrpcStatus(reply.status()));
  }

  PeerEnvironment& environment_;
  ReceivedBytes received_{};
};

}  // namespace

std::unique_ptr<RpcService> NewPeerService(PeerEnvironment& environment) {
  return std::make_unique<PeerService>(environment);
}

}  // namespace flotilla::server
