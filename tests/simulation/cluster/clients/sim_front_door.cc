#include "tests/simulation/cluster/clients/sim_front_door.h"

#include <optional>

#include "base/lifetime.h"
#include "flotilla/v1/kv.pb.h"

namespace flotilla::simulation {

namespace {

constexpr const char* kPipelineMethod = "flotilla.v1.KvService/Pipeline";

}  // namespace

void AskOnce(SimServer& server, const v1::PipelineRequest& message,
             std::function<void(v1::PipelineResult&)> done) {
  const auto on_message = [done = std::move(done)](const std::string& bytes) {
    v1::PipelineResponse response;
    response.ParseFromString(bytes);
    done(*response.mutable_results(0));
  };
  const auto call =
      server.Call(kPipelineMethod, {}, SimCall::kNoTimeout, {on_message, [](const auto&) {}});
  call->Send(message);
  call->CloseSend();
}

// It has one Pipeline call, and ends with it.
class SimFrontDoor::Connection {
 public:
  Connection(SimFrontDoor& door, Name name, uint64_t callee)
      : door_(door),
        name_(name),
        callee_(callee),
        stream_(door.environment_.clock, door.environment_.executor, name.second, callee,
                [&door, name](std::string frame) { door.Transmit(name.first, std::move(frame)); }),
        pipeline_(Call(kPipelineMethod, ClientMessage::kPipeline, &Connection::Reset)) {}
  ~Connection() { pipeline_->Cancel(); }

  uint64_t callee() const { return callee_; }

  void Take(const StreamFrame& frame) {
    stream_.Take(frame);
    ApplyBackpressure();
    while (const std::optional<std::string> message = stream_.Next()) {
      const auto kind = static_cast<ClientMessage>(message->front());
      const auto call =
          kind == ClientMessage::kPipeline
              ? pipeline_
              : Call("flotilla.v1.ClusterService/GetShardMap", kind, &Connection::OnMapEnded);
      call->SendBytes(message->substr(1));
    }
  }

 private:
  std::shared_ptr<SimCall> Call(const char* method, ClientMessage kind,
                                void (Connection::*on_end)(const grpc::Status&)) {
    return door_.environment_.server.Call(
        method, {}, SimCall::kNoTimeout,
        {lifetime_.Guard(std::bind_front(&Connection::Send, this, kind)),
         lifetime_.Guard(std::bind_front(on_end, this))});
  }

  void Send(ClientMessage kind, const std::string& message) {
    stream_.Send(static_cast<char>(kind) + message);
    ApplyBackpressure();
  }

  void ApplyBackpressure() { pipeline_->SetReading(stream_.unacknowledged() <= kSocketMessages); }

  void OnMapEnded(const grpc::Status& status) {
    if (!status.ok()) Send(ClientMessage::kNoShardMap, ErrorOfStatus(status).SerializeAsString());
  }

  void Reset(const grpc::Status&) {
    door_.Transmit(name_.first, EncodeFrame({.kind = StreamFrame::Kind::kReset,
                                             .caller = name_.second,
                                             .callee = callee_}));
    door_.connections_.erase(door_.connections_.find(name_));
  }

  SimFrontDoor& door_;
  const Name name_;
  const uint64_t callee_;
  Lifetime lifetime_;
  SimStream stream_;
  const std::shared_ptr<SimCall> pipeline_;
};

SimFrontDoor::SimFrontDoor(const Environment& environment)
    : environment_(environment),
      next_number_(static_cast<uint64_t>(environment.clock.Now().time_since_epoch().count())) {}

SimFrontDoor::~SimFrontDoor() = default;

void SimFrontDoor::OnFrame(NodeIndex from, std::string_view bytes) {
  const std::optional<StreamFrame> frame = DecodeFrame(bytes);
  if (!frame.has_value()) return;
  if (frame->kind == StreamFrame::Kind::kConnect) return OnConnect(from, frame->caller);
  const auto found = connections_.find({from, frame->caller});
  const bool known = found != connections_.end() && found->second->callee() == frame->callee;
  if (frame->kind == StreamFrame::Kind::kReset) {
    if (known) connections_.erase(found);
  } else if (known) {
    found->second->Take(*frame);
  } else {
    // The client talks to the process that was here before.
    Transmit(from, EncodeFrame({.kind = StreamFrame::Kind::kReset,
                                .caller = frame->caller,
                                .callee = frame->callee}));
  }
}

void SimFrontDoor::OnConnect(NodeIndex from, uint64_t caller) {
  const auto [place, added] = connections_.try_emplace({from, caller});
  if (added) {
    place->second = std::make_unique<Connection>(*this, place->first, next_number_++);
  }
  Transmit(from, EncodeFrame({.kind = StreamFrame::Kind::kAccept,
                              .caller = caller,
                              .callee = place->second->callee()}));
}

void SimFrontDoor::OnPeerLost(NodeIndex client) {
  std::erase_if(connections_, [client](const auto& one) { return one.first.first == client; });
}

void SimFrontDoor::Transmit(NodeIndex to, std::string frame) {
  environment_.network.Send(environment_.self, to, kClientChannel, std::move(frame));
}

}  // namespace flotilla::simulation
