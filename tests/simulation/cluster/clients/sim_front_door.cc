#include "tests/simulation/cluster/clients/sim_front_door.h"

#include <deque>
#include <optional>
#include <vector>

#include "flotilla/v1/cluster.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "server/codec/cluster_codec.h"
#include "server/codec/reply_codec.h"

namespace flotilla::simulation {

// Shared with the operations that the node carries out for it; they may outlive it.
class SimFrontDoor::Connection final : public server::AnswerSink,
                                       public std::enable_shared_from_this<Connection> {
 public:
  Connection(SimFrontDoor& door, NodeIndex client, uint64_t caller, uint64_t callee)
      : AnswerSink(door.gateway_.budget()),
        door_(door),
        of_first_release_(client % kReleases == 1),
        callee_(callee),
        stream_(std::make_unique<SimStream>(
            door.environment_.clock, door.environment_.executor, caller, callee,
            [&door, client](std::string frame) { door.Transmit(client, std::move(frame)); })) {}

  uint64_t callee() const { return callee_; }
  // Nobody will read answers.
  void Break() {
    stream_.reset();
    account().Release(account().held());
  }

  void Take(const StreamFrame& frame) {
    stream_->Take(frame);
    for (; unread_.size() > stream_->unacknowledged(); unread_.pop_front()) {
      account().Release(unread_.front());
    }
    while (const std::optional<std::string> message = stream_->Next()) OnMessage(*message);
  }

  void OnAnswer(server::ClientAnswer answer) override {
    NoteAnswer(answer);
    // All that the node answers in this turn leaves as one message.
    if (turn_.empty())
      door_.environment_.executor.Post([self = shared_from_this()] { self->Flush(); });
    turn_.push_back(std::move(answer));
  }

 private:
  void OnMessage(std::string_view message) {
    const std::string bytes(message.substr(1));
    if (static_cast<ClientMessage>(message.front()) == ClientMessage::kShardMap) {
      v1::GetShardMapResponse response;
      server::EncodeShardMap(door_.node_.Status(), door_.node_.ShardMap(), &response);
      return Send(ClientMessage::kShardMap, response.SerializeAsString(), 0);
    }
    v1::PipelineRequest request;
    request.ParseFromString(bytes);
    if (of_first_release_) ForgetWhatIsTriedFirst(request);
    server::CallInfo call;
    call.now = door_.environment_.clock.Now();
    door_.gateway_.Submit(door_.codec_.Decode(request, call), shared_from_this());
  }

  static void ForgetWhatIsTriedFirst(v1::PipelineRequest& request) {
    request.mutable_header()->clear_first_try();
    const auto& reflection = *v1::PipelineOperation::GetReflection();
    const auto* const kinds = v1::PipelineOperation::GetDescriptor()->FindOneofByName("operation");
    for (v1::PipelineOperation& operation : *request.mutable_operations()) {
      // Whatever is asked has a header of its own.
      const auto* const asked = reflection.GetOneofFieldDescriptor(operation, kinds);
      if (asked == nullptr) continue;
      auto* const call = reflection.MutableMessage(&operation, asked);
      const auto* const header = call->GetDescriptor()->FindFieldByName("header");
      if (!call->GetReflection()->HasField(*call, header)) continue;
      static_cast<v1::RequestHeader*>(call->GetReflection()->MutableMessage(call, header))
          ->clear_first_try();
    }
  }

  void Flush() {
    v1::PipelineResponse response;
    size_t bytes = 0;
    for (server::ClientAnswer& answer : turn_) {
      bytes += answer.bytes;
      EncodeAnswer(std::move(answer), response.add_results());
    }
    turn_.clear();
    Send(ClientMessage::kPipeline, response.SerializeAsString(), bytes);
  }

  // `answered`: what the message takes of the memory for answers until the client has it.
  void Send(ClientMessage kind, const std::string& message, size_t answered) {
    if (stream_ == nullptr) return account().Release(account().held());
    stream_->Send(static_cast<char>(kind) + message);
    unread_.push_back(answered);
  }

  // What the client's library does not tell its user.
  void NoteAnswer(const server::ClientAnswer& answer) {
    RunRecord& record = door_.environment_.record;
    if (const auto* write = std::get_if<node::WriteReply>(&answer.reply)) {
      if (write->result.replayed) record.Mark("client.answer_replayed");
      const bool unknown = !write->error.ok() && write->error.outcome == node::Outcome::kUnknown;
      if (unknown) record.Mark("client.outcome_unknown");
    }
  }

  // One client in so many is taken for one that does not say which of its tries are first ones.
  static constexpr NodeIndex kReleases = 3;

  SimFrontDoor& door_;
  const bool of_first_release_;
  const uint64_t callee_;
  std::unique_ptr<SimStream> stream_;  // null: broken
  std::vector<server::ClientAnswer> turn_;
  std::deque<size_t> unread_;  // for each message on its way, the bytes of its answers
};

SimFrontDoor::SimFrontDoor(const Environment& environment, node::Node& node,
                           const kv::Limits& limits, const server::Gateway::Options& gateway)
    : environment_(environment),
      node_(node),
      metrics_(registry_),
      gateway_(node, environment.executor, environment.clock, environment.logger, metrics_,
               gateway),
      slow_reader_(gateway_.budget()),
      codec_({.limits = limits}),
      next_number_(static_cast<uint64_t>(environment.clock.Now().time_since_epoch().count())) {}

SimFrontDoor::~SimFrontDoor() = default;

void SimFrontDoor::OnFrame(NodeIndex from, std::string_view bytes) {
  const std::optional<StreamFrame> frame = DecodeFrame(bytes);
  if (!frame.has_value()) return;
  if (frame->kind == StreamFrame::Kind::kConnect) return OnConnect(from, frame->caller);
  const auto found = connections_.find({from, frame->caller});
  const bool known = found != connections_.end() && found->second->callee() == frame->callee;
  if (frame->kind == StreamFrame::Kind::kReset) {
    if (!known) return;
    found->second->Break();
    connections_.erase(found);
  } else if (known) {
    found->second->Take(*frame);
  } else {
    // The client talks to the process that was here before.
    Transmit(from, EncodeFrame({.kind = StreamFrame::Kind::kReset,
                                .caller = frame->caller,
                                .callee = frame->callee}));
  }
}

void SimFrontDoor::Answer(const v1::PipelineRequest& message,
                          std::function<void(v1::PipelineResult&)> done) {
  class OneAnswer final : public server::AnswerSink {
   public:
    OneAnswer(server::AnswerBudget& budget, std::function<void(v1::PipelineResult&)> told)
        : AnswerSink(budget), told_(std::move(told)) {}
    void OnAnswer(server::ClientAnswer answer) override {
      v1::PipelineResult result;
      EncodeAnswer(std::move(answer), &result);
      told_(result);
    }

   private:
    const std::function<void(v1::PipelineResult&)> told_;
  };
  v1::PipelineRequest request = message;
  server::CallInfo call;
  call.now = environment_.clock.Now();
  gateway_.Submit(codec_.Decode(request, call),
                  std::make_shared<OneAnswer>(gateway_.budget(), std::move(done)));
}

std::shared_ptr<StreamedScan> SimFrontDoor::StartScan() {
  return std::make_shared<StreamedScan>(gateway_, codec_);
}

void SimFrontDoor::Occupy(size_t bytes) {
  slow_reader_.Release(slow_reader_.held());
  slow_reader_.Take(bytes);
}

void SimFrontDoor::OnConnect(NodeIndex from, uint64_t caller) {
  const auto [place, added] = connections_.try_emplace({from, caller});
  if (added) {
    place->second = std::make_shared<Connection>(*this, from, caller, next_number_++);
  }
  Transmit(from, EncodeFrame({.kind = StreamFrame::Kind::kAccept,
                              .caller = caller,
                              .callee = place->second->callee()}));
}

void SimFrontDoor::OnPeerLost(NodeIndex client) {
  for (auto next = connections_.begin(); next != connections_.end();) {
    const auto connection = next++;
    if (connection->first.first != client) continue;
    connection->second->Break();
    connections_.erase(connection);
  }
}

void SimFrontDoor::Transmit(NodeIndex to, std::string frame) {
  environment_.network.Send(environment_.self, to, kClientChannel, std::move(frame));
}

}  // namespace flotilla::simulation
