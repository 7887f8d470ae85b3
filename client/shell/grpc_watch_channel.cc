#include "client/shell/grpc_watch_channel.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <utility>

#include "base/lifetime.h"
#include "base/posix/posix_name_resolver.h"
#include "client/calls/server_error.h"
#include "client/shell/grpc_connection.h"
#include "client/shell/stream_event.h"
#include "client/wire/wire_codec.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "flotilla/v1/error.pb.h"
#include "flotilla/v1/watch.grpc.pb.h"
#include <grpcpp/client_context.h>
#include <grpcpp/support/async_stream.h>

namespace flotilla::client {

struct GrpcWatchChannel::Connection {
  std::string endpoint;
  bool has_watch_many = true;  // as far as the client knows
  std::weak_ptr<Call> shared_call{};
  DialTarget target{};
  // Null until the endpoint's name is resolved.
  std::shared_ptr<grpc::Channel> channel{};
  std::unique_ptr<v1::WatchService::Stub> stub{};
  std::unique_ptr<v1::ClusterService::Stub> cluster_stub{};
  uint64_t login_generation = 0;  // of the channel
};

namespace {

// A node serves 2,000 calls on a connection, and makes further ones wait.
constexpr int64_t kWatchCallsPerConnection = 1000;
constexpr Duration kWatchConnectLimit = std::chrono::seconds(1);
constexpr Duration kWatchResolvePoll = std::chrono::milliseconds(10);
// The node may be this many responses ahead of a watch's consumer. Credit returns in halves.
constexpr uint32_t kWatchCredit = 4;
// A message ends at either limit.
constexpr int kWatchCommandsPerMessage = 1024;
constexpr size_t kWatchMessageBytes = 64 << 10;

v1::WatchRequest EncodeWatch(const WatchRequest& request) {
  v1::WatchRequest message;
  message.set_key(request.key);
  message.set_start_key(request.range.from);
  message.set_end_key(request.range.to);
  message.set_cursor(request.cursor);
  message.set_initial_state(request.initial_state);
  message.set_progress_interval_ms(static_cast<uint32_t>(request.progress_interval.count()));
  return message;
}

// Keeps a time from the network within what the clock's arithmetic can take.
std::chrono::milliseconds AtMostACentury(uint64_t ms) {
  return std::chrono::milliseconds(std::min<uint64_t>(ms, kLongestTtl.count()));
}

// nullopt: an event is of an unknown type, and skipping it would leave a gap.
std::optional<WatchResponse> DecodeWatch(v1::WatchResponse& message) {
  WatchResponse response;
  WatchBatch& batch = response.batch;
  batch.events.reserve(static_cast<size_t>(message.events_size()));
  for (v1::WatchEvent& event : *message.mutable_events()) {
    if (event.type() < v1::WatchEvent::TYPE_PUT || event.type() > v1::WatchEvent::TYPE_EXPIRE) {
      return std::nullopt;
    }
    WatchEvent& decoded = batch.events.emplace_back();
    decoded.type = static_cast<WatchEvent::Type>(event.type());
    DecodeRow(*event.mutable_row(), decoded.entry);
  }
  batch.cursor = std::move(*message.mutable_cursor());
  batch.synced = message.synced();
  batch.partial = message.partial();
  batch.reset = message.reset();
  if (message.has_lag_ms()) batch.lag = AtMostACentury(message.lag_ms());
  response.elapsed = AtMostACentury(message.elapsed_ms());
  return response;
}

Status StatusOfWatchError(const v1::Error& error, const std::string& endpoint) {
  const auto code = static_cast<StatusCode>(error.code());
  return Status(Status::Fields{.code = code == StatusCode::kOk ? StatusCode::kUnknown : code,
                               .message = endpoint + ": " + error.message(),
                               .reason = std::string(ToString(static_cast<Reason>(error.reason()))),
                               .retry_after = std::chrono::milliseconds(error.retry_after_ms())});
}

}  // namespace

// One watch. It keeps what arrives until its consumer asks for it.
class GrpcWatchChannel::Stream final : public WatchStream {
 public:
  Stream(GrpcWatchChannel& channel, const std::string& endpoint, const WatchRequest& request,
         WatchStreamEvents& events)
      : channel_(channel), request_(EncodeWatch(request)), events_(events) {
    JoinCallTo(endpoint);
  }
  ~Stream() override;

  void Read() override;

  void JoinCallTo(const std::string& endpoint);
  // Both may destroy the stream.
  void OnResponse(v1::WatchResponse& message);
  void OnEnd(Status why);

 private:
  void Deliver();

  GrpcWatchChannel& channel_;
  const v1::WatchRequest request_;
  WatchStreamEvents& events_;
  std::shared_ptr<Call> call_;
  uint64_t id_ = 0;  // in the call

  std::list<WatchResponse> arrived_;
  Status end_;  // follows them, unless it is ok()
  bool is_asked_ = true;
  uint32_t consumed_ = 0;  // responses whose credit has not been returned
  Lifetime lifetime_;
};

// A WatchMany call, or a Watch call for a single watch. Its streams share ownership with the
// pending completions, and it is cancelled when the last stream leaves.
class GrpcWatchChannel::Call : public std::enable_shared_from_this<Call> {
 public:
  Call(GrpcWatchChannel& channel, std::shared_ptr<Connection> connection, bool is_shared)
      : loop_(channel.loop_),
        clock_(channel.clock_),
        login_(channel.login_),
        cluster_(channel.cluster_),
        connection_(std::move(connection)),
        is_shared_(is_shared),
        resolve_by_(clock_.Now() + kWatchConnectLimit) {}

  bool is_open() const { return is_open_; }
  // The number of responses that a watch consumes before it calls AddCredit.
  uint32_t credit_step() const { return is_shared_ ? kWatchCredit / 2 : 1; }

  // Returns the watch's id.
  uint64_t Add(Stream& stream, const v1::WatchRequest& request) {
    streams_[++last_id_] = &stream;
    v1::WatchCommand::Create& create = *NewCommand(last_id_).mutable_create();
    *create.mutable_request() = request;
    create.set_credit(kWatchCredit);
    if (last_id_ == 1) Open();
    return last_id_;
  }

  void AddCredit(uint64_t id) {
    if (!is_open_) return;
    is_shared_ ? NewCommand(id).set_credit(credit_step()) : Read();
  }

  void Remove(uint64_t id) {
    streams_.erase(id);
    if (streams_.empty()) return Abandon();
    if (is_open_) NewCommand(id).mutable_cancel();
  }

 private:
  void Open() {
    Connection& connection = *connection_;
    if (connection.stub == nullptr) {
      connection.target = FindTarget(SystemNames(), connection.endpoint);
      if (!connection.target.is_known()) return AwaitName();
      connection.login_generation = login_.generation();
      connection.channel = Dial(connection.target, login_);
      connection.stub = v1::WatchService::NewStub(connection.channel);
      connection.cluster_stub = v1::ClusterService::NewStub(connection.channel);
    }
    login_.Sign(context_);
    if (is_shared_) {
      many_ = connection.stub->PrepareAsyncWatchMany(&context_, &loop_.queue());
      many_->StartCall(start_.Arm(shared_from_this()));
    } else {
      single_ = connection.stub->PrepareAsyncWatch(&context_, unsent_.front().create().request(),
                                                   &loop_.queue());
      single_->StartCall(start_.Arm(shared_from_this()));
    }
    // A connection attempt may hang for as long as TCP likes.
    timer_ = loop_.PostAt(clock_.Now() + kWatchConnectLimit, [this] {
      timer_ = 0;
      if (connection_->channel->GetState(false) == GRPC_CHANNEL_READY) return;
      status_ = grpc::Status(grpc::StatusCode::UNAVAILABLE, "the connection timed out");
      ReportEnd();
    });
  }

  // Stops starting operations, because the queue may be shutting down.
  void Abandon() {
    is_open_ = may_write_ = false;
    loop_.Cancel(std::exchange(timer_, 0));
    context_.TryCancel();
    if (map_event_.armed()) map_context_.TryCancel();
  }

  void AwaitName() {
    const bool waits = connection_->target.pending && clock_.Now() < resolve_by_;
    timer_ = loop_.PostAt(clock_.Now() + (waits ? kWatchResolvePoll : Duration(0)), [this, waits] {
      timer_ = 0;
      waits ? Open() : ReportEnd();
    });
  }

  void OnStarted(bool ok) {
    if (!is_open_) return;
    loop_.Cancel(std::exchange(timer_, 0));
    if (!ok) return Finish();
    may_write_ = is_shared_;
    Write();
    // Each call asks, because gRPC may have connected again since the last one.
    login_.Sign(map_context_);
    map_call_ = connection_->cluster_stub->AsyncGetShardMap(&map_context_, {}, &loop_.queue());
    map_call_->Finish(&map_, &map_status_, map_event_.Arm(shared_from_this()));
  }

  void OnShardMap(bool) {
    if (!is_open_) return;
    refusal_ = map_status_.ok()
                   ? cluster_.Accept(connection_->endpoint, DecodeShardMap(std::exchange(map_, {})))
                   : UnlessRenewed(StatusOfCall(map_status_, connection_->target));
    Read();
  }

  // Only the data of another cluster is withheld. Its errors tell a watch that its cursor is lost.
  void PassOn(v1::WatchResponse& response, Stream& stream) const {
    refusal_.ok() ? stream.OnResponse(response) : stream.OnEnd(refusal_);
  }

  // The commands of one turn of the loop leave together.
  v1::WatchCommand& NewCommand(uint64_t id) {
    if (unsent_.empty() && may_write_) {
      loop_.Post([weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->Write();
      });
    }
    v1::WatchCommand& command = unsent_.emplace_back();
    command.set_watch_id(id);
    return command;
  }

  void Write() {
    if (!may_write_ || write_.armed() || unsent_.empty()) return;
    v1::WatchManyRequest message;
    for (size_t bytes = 0; !unsent_.empty() && bytes < kWatchMessageBytes &&
                           message.commands_size() < kWatchCommandsPerMessage;
         unsent_.pop_front()) {
      bytes += unsent_.front().ByteSizeLong();
      *message.add_commands() = std::move(unsent_.front());
    }
    many_->Write(message, write_.Arm(shared_from_this()));
  }

  // After a failed write, the pending read fails too.
  void OnWritten(bool ok) {
    may_write_ &= ok;
    Write();
  }

  void Read() {
    void* const tag = read_.Arm(shared_from_this());
    is_shared_ ? many_->Read(&results_, tag) : single_->Read(&response_, tag);
  }

  void OnRead(bool ok) {
    if (!is_open_) return;
    if (!ok) return Finish();
    has_responded_ = true;
    // A cleared message would keep the memory of its largest response.
    if (!is_shared_) {
      v1::WatchResponse response = std::exchange(response_, {});
      return PassOn(response, *streams_.begin()->second);
    }
    v1::WatchManyResponse message = std::exchange(results_, {});
    Read();
    for (v1::WatchResult& result : *message.mutable_results()) {
      // Each event may add and remove streams.
      const auto found = streams_.find(result.watch_id());
      if (found == streams_.end()) continue;
      if (result.has_response()) {
        PassOn(*result.mutable_response(), *found->second);
      } else {
        found->second->OnEnd(
            UnlessRenewed(StatusOfWatchError(result.error(), connection_->endpoint)));
      }
    }
  }

  // A refused login ends a watch only if a new connection would fare no better.
  Status UnlessRenewed(const Status& failure) const {
    const bool is_renewed = failure.code() == StatusCode::kUnauthenticated &&
                            login_.RenewSince(connection_->login_generation);
    return is_renewed ? ReconnectAfterRenewal(connection_->endpoint) : failure;
  }

  void Finish() {
    may_write_ = false;
    void* const tag = finish_.Arm(shared_from_this());
    is_shared_ ? many_->Finish(&status_, tag) : single_->Finish(&status_, tag);
  }

  void OnFinished(bool) {
    if (is_open_) ReportEnd();
  }

  void ReportEnd() {
    const auto alive = shared_from_this();
    Abandon();
    const std::optional<v1::Error> details = DetailsOf(status_);
    const bool lacks_watch_many = is_shared_ && !has_responded_ && !details.has_value() &&
                                  status_.error_code() == grpc::StatusCode::UNIMPLEMENTED;
    if (lacks_watch_many) connection_->has_watch_many = false;
    const Status failure = UnlessRenewed(TakeFailure(status_, connection_->target));
    const Status why(Status::Fields{
        .code = failure.code(),
        .message = failure.message(),
        .reason = failure.reason(),
        .retry_after = std::chrono::milliseconds(details ? details->retry_after_ms() : 0)});
    while (!streams_.empty()) {
      Stream* const stream = streams_.extract(streams_.begin()).mapped();
      lacks_watch_many ? stream->JoinCallTo(connection_->endpoint) : stream->OnEnd(why);
    }
  }

  GrpcEventLoop& loop_;
  const Clock& clock_;
  const Login& login_;
  KnownCluster& cluster_;
  const std::shared_ptr<Connection> connection_;
  const bool is_shared_;
  const MonoTime resolve_by_;

  std::map<uint64_t, Stream*> streams_;  // by id
  uint64_t last_id_ = 0;
  std::deque<v1::WatchCommand> unsent_;
  bool is_open_ = true;
  bool may_write_ = false;
  bool has_responded_ = false;

  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<v1::WatchManyRequest, v1::WatchManyResponse>> many_;
  v1::WatchManyResponse results_;
  std::unique_ptr<grpc::ClientAsyncReader<v1::WatchResponse>> single_;
  v1::WatchResponse response_;
  grpc::Status status_;
  TimerId timer_ = 0;
  StreamEvent<Call> start_{&Call::OnStarted};
  StreamEvent<Call> write_{&Call::OnWritten};
  StreamEvent<Call> read_{&Call::OnRead};
  StreamEvent<Call> finish_{&Call::OnFinished};

  grpc::ClientContext map_context_;
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::GetShardMapResponse>> map_call_;
  v1::GetShardMapResponse map_;
  grpc::Status map_status_;
  Status refusal_;  // OK if the node belongs to the client's cluster
  StreamEvent<Call> map_event_{&Call::OnShardMap};
};

GrpcWatchChannel::Stream::~Stream() { call_->Remove(id_); }

void GrpcWatchChannel::Stream::JoinCallTo(const std::string& endpoint) {
  const std::shared_ptr<Connection> connection = channel_.ConnectionTo(endpoint);
  // A message beyond the node's limit would end the other watches too.
  const bool shares = connection->has_watch_many && request_.ByteSizeLong() <= kWatchMessageBytes;
  call_ = shares ? connection->shared_call.lock() : nullptr;
  if (call_ == nullptr || !call_->is_open()) {
    call_ = std::make_shared<Call>(channel_, connection, shares);
    if (shares) connection->shared_call = call_;
  }
  id_ = call_->Add(*this, request_);
}

void GrpcWatchChannel::Stream::Read() {
  if (++consumed_ == call_->credit_step() && end_.ok()) {
    consumed_ = 0;
    call_->AddCredit(id_);
  }
  is_asked_ = true;
  if (!arrived_.empty() || !end_.ok()) channel_.loop_.Post(lifetime_.Guard([this] { Deliver(); }));
}

void GrpcWatchChannel::Stream::OnResponse(v1::WatchResponse& message) {
  if (!end_.ok()) return;
  std::optional<WatchResponse> response = DecodeWatch(message);
  if (!response.has_value()) {
    return OnEnd(Status(StatusCode::kInternal,
                        "the server sent an event that this client does not know", "INTERNAL"));
  }
  arrived_.push_back(*std::move(response));
  Deliver();
}

void GrpcWatchChannel::Stream::OnEnd(Status why) {
  if (!end_.ok()) return;
  end_ = std::move(why);
  Deliver();
}

void GrpcWatchChannel::Stream::Deliver() {
  if (!is_asked_ || (arrived_.empty() && end_.ok())) return;
  is_asked_ = false;
  // The event may destroy the stream, so it gets nothing that the stream owns.
  if (arrived_.empty()) return events_.OnEnd(Status(end_));
  WatchResponse response = std::move(arrived_.front());
  arrived_.pop_front();
  events_.OnResponse(std::move(response));
}

std::unique_ptr<WatchStream> GrpcWatchChannel::Open(const std::string& endpoint,
                                                    const WatchRequest& request,
                                                    WatchStreamEvents& events) {
  return std::make_unique<Stream>(*this, endpoint, request, events);
}

std::shared_ptr<GrpcWatchChannel::Connection> GrpcWatchChannel::ConnectionTo(
    const std::string& endpoint) {
  bool has_watch_many = true;
  for (const std::shared_ptr<Connection>& connection : connections_) {
    if (connection->endpoint != endpoint) continue;
    if (connection.use_count() <= kWatchCallsPerConnection) return connection;
    has_watch_many = connection->has_watch_many;
  }
  return connections_.emplace_back(
      std::make_shared<Connection>(Connection{endpoint, has_watch_many}));
}

}  // namespace flotilla::client
