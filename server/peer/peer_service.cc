#include "server/peer/peer_service.h"

#include <array>
#include <utility>

#include "flotilla/internal/v1/peer.grpc.pb.h"
#include "server/codec/grpc_status.h"

namespace flotilla::server {
namespace {

namespace wire = internal::v1;

constexpr char kNotThere[] = "this node is only starting";

using ReceivedBytes = std::array<Counter*, node::kPeerChannelCount>;

// One stream from a peer. Owns itself from Start until gRPC and the executor are done with it.
class Receiver : public grpc::ServerBidiReactor<wire::StreamRequest, wire::StreamResponse>,
                 public std::enable_shared_from_this<Receiver> {
 public:
  static Receiver* Start(PeerEnvironment& environment, const ReceivedBytes& received) {
    const std::shared_ptr<Receiver> receiver(new Receiver(environment, received));
    receiver->self_ = receiver;
    receiver->Advance();
    return receiver.get();
  }

 private:
  Receiver(PeerEnvironment& environment, const ReceivedBytes& received)
      : environment_(environment), received_(received) {}

  enum class Step { kNothing, kRead, kWrite, kFinish };

  Step NextStep() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (finished_) return Step::kNothing;
    if (answer_ && !over_ && !writing_) {
      answer_ = false;
      writing_ = true;
      response_.Clear();
      if (!std::exchange(welcomed_, true)) {
        response_.set_node_id(environment_.options.self.value());
        response_.set_answers(true);
      } else {
        response_.set_received_bytes(received_bytes_);
      }
      return Step::kWrite;
    }
    if (over_ && !reading_ && !writing_) {
      finished_ = true;
      return Step::kFinish;
    }
    const bool full = unhandled_bytes_ >= environment_.options.max_unhandled_bytes;
    if (!over_ && !reading_ && !shaking_hands_ && !full) {
      reading_ = true;
      return Step::kRead;
    }
    return Step::kNothing;
  }

  // Decides under the lock and acts outside: gRPC may call back from inside.
  void Advance() {
    while (true) {
      Step step;
      grpc::Status verdict;
      {
        MutexLock lock(mu_);
        step = NextStep();
        verdict = verdict_;
      }
      if (step == Step::kNothing) return;
      if (step == Step::kRead) StartRead(&request_);
      if (step == Step::kWrite) StartWrite(&response_);
      if (step == Step::kFinish) return Finish(verdict);
    }
  }

  void OnReadDone(bool ok) override {
    if (!ok) {
      End(grpc::Status::OK);
    } else if (!introduced_) {
      introduced_ = true;
      ShakeHands();
    } else {
      HandOver();
    }
  }

  void ShakeHands() {
    if (request_.channel() >= node::kPeerChannelCount) {
      return End(grpc::Status(grpc::StatusCode::INVALID_ARGUMENT, "no such channel"));
    }
    channel_ = static_cast<node::PeerChannel>(request_.channel());
    {
      MutexLock lock(mu_);
      reading_ = false;
      shaking_hands_ = true;
    }
    environment_.executor.Post([self = shared_from_this()] { self->Judge(); });
  }

  // On the executor.
  void Judge() {
    node::PeerEvents* const events = environment_.events;
    const absl::StatusOr<NodeId> from = events == nullptr ? absl::UnavailableError(kNotThere)
                                                          : events->OnHandshake(request_.hello());
    if (!from.ok()) return End(ToGrpcStatus(from.status()));
    from_ = *from;
    pulse_ = environment_.PulseOf(from_);
    {
      MutexLock lock(mu_);
      shaking_hands_ = false;
      answer_ = true;
    }
    Advance();
  }

  // The next message is read while the executor handles this one, within the byte limit.
  void HandOver() {
    pulse_->Beat();
    auto messages = std::make_shared<wire::StreamRequest>();
    messages->Swap(&request_);
    const size_t bytes = messages->ByteSizeLong();
    received_[static_cast<int>(channel_)]->Add(bytes);
    size_t arrived = 0;
    for (const std::string& message : messages->messages()) arrived += message.size();
    if (!Join(*messages)) {
      return End(grpc::Status(grpc::StatusCode::RESOURCE_EXHAUSTED, "a message is too large"));
    }
    const bool complete = messages->messages_size() > 0;
    {
      MutexLock lock(mu_);
      reading_ = false;
      received_bytes_ += arrived;
      answer_ = answer_ || messages->asks();
      if (complete) unhandled_bytes_ += bytes;
    }
    if (complete) DeliverLater(std::move(messages), bytes);
    Advance();
  }

  void DeliverLater(std::shared_ptr<wire::StreamRequest> messages, size_t bytes) {
    environment_.executor.Post([self = shared_from_this(), messages = std::move(messages), bytes] {
      self->Deliver(*messages);
      {
        MutexLock lock(self->mu_);
        self->unhandled_bytes_ -= bytes;
      }
      self->Advance();
    });
  }

  // Reassembles a fragmented message and buffers an incomplete one. Returns false if the message
  // grows too large.
  bool Join(wire::StreamRequest& request) {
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

  void Deliver(const wire::StreamRequest& messages) {
    node::PeerEvents* const events = environment_.events;
    if (events == nullptr) return;  // the node has gone
    for (const std::string& message : messages.messages()) {
      events->OnPeerMessage(from_, channel_, message);
    }
  }

  void End(grpc::Status verdict) {
    {
      MutexLock lock(mu_);
      reading_ = false;
      shaking_hands_ = false;
      if (!over_) verdict_ = std::move(verdict);
      over_ = true;
    }
    Advance();
  }

  void OnWriteDone(bool) override {
    {
      MutexLock lock(mu_);
      writing_ = false;
    }
    Advance();
  }

  void OnCancel() override {
    {
      MutexLock lock(mu_);
      over_ = true;
    }
    Advance();
  }

  void OnDone() override { self_.reset(); }

  PeerEnvironment& environment_;
  const ReceivedBytes& received_;
  std::shared_ptr<Receiver> self_;  // from Start to OnDone
  wire::StreamRequest request_;     // of the one read under way
  wire::StreamResponse response_;
  // Set before anything that uses them is posted.
  bool introduced_ = false;
  node::PeerChannel channel_ = node::PeerChannel::kUrgent;
  NodeId from_;  // executor only
  std::shared_ptr<PeerPulse> pulse_;
  std::string partial_;  // the fragments received so far; only the reader uses it

  Mutex mu_;
  grpc::Status verdict_ ABSL_GUARDED_BY(mu_);
  size_t unhandled_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  bool reading_ ABSL_GUARDED_BY(mu_) = false;
  bool writing_ ABSL_GUARDED_BY(mu_) = false;
  bool shaking_hands_ ABSL_GUARDED_BY(mu_) = false;
  bool welcomed_ ABSL_GUARDED_BY(mu_) = false;
  bool answer_ ABSL_GUARDED_BY(mu_) = false;  // a reply is due; the first one accepts the hello
  uint64_t received_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  bool over_ ABSL_GUARDED_BY(mu_) = false;
  bool finished_ ABSL_GUARDED_BY(mu_) = false;
};

class PeerService final : public wire::PeerService::CallbackService {
 public:
  explicit PeerService(PeerEnvironment& environment) : environment_(environment) {
    for (int i = 0; i < node::kPeerChannelCount; ++i) {
      received_[i] = &environment.metrics.AddCounter(
          "flotilla_peer_received_bytes_total", "Bytes of messages from all peers.",
          {{"channel", std::string(ToString(static_cast<node::PeerChannel>(i)))}});
    }
  }

  grpc::ServerUnaryReactor* Exchange(grpc::CallbackServerContext* context,
                                     const wire::ExchangeRequest* request,
                                     wire::ExchangeResponse* response) override {
    grpc::ServerUnaryReactor* const reactor = context->DefaultReactor();
    environment_.executor.Post([this, reactor, request, response] {
      node::PeerEvents* const events = environment_.events;
      const absl::StatusOr<std::string> reply = events == nullptr
                                                    ? absl::UnavailableError(kNotThere)
                                                    : events->OnExchange(request->hello());
      if (reply.ok()) response->set_hello(*reply);
      reactor->Finish(ToGrpcStatus(reply.status()));
    });
    return reactor;
  }

  grpc::ServerBidiReactor<wire::StreamRequest, wire::StreamResponse>* Stream(
      grpc::CallbackServerContext*) override {
    return Receiver::Start(environment_, received_);
  }

 private:
  PeerEnvironment& environment_;
  ReceivedBytes received_{};
};

}  // namespace

std::unique_ptr<grpc::Service> NewPeerService(PeerEnvironment& environment) {
  return std::make_unique<PeerService>(environment);
}

}  // namespace flotilla::server
