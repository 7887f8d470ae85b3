#include "client/shell/grpc_watch_channel.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/posix/posix_name_resolver.h"
#include "client/shell/grpc_connection.h"
#include "client/shell/stream_event.h"
#include "client/wire/wire_codec.h"
#include "flotilla/v1/error.pb.h"
#include "flotilla/v1/watch.grpc.pb.h"
#include <grpcpp/client_context.h>
#include <grpcpp/support/async_stream.h>

namespace flotilla::client {

struct WatchConnection {
  std::string endpoint;
  DialTarget target{};
  // Null until the endpoint's name is resolved.
  std::shared_ptr<grpc::Channel> channel{};
  std::unique_ptr<v1::WatchService::Stub> stub{};
};

namespace {

// A node serves 2,000 calls on a connection, and makes further ones wait.
constexpr int64_t kWatchesPerConnection = 1000;
constexpr Duration kWatchConnectLimit = std::chrono::seconds(1);
constexpr Duration kWatchResolvePoll = std::chrono::milliseconds(10);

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

// One Watch call. Its handle shares ownership with the pending completion.
class WatchCall : public std::enable_shared_from_this<WatchCall> {
 public:
  WatchCall(GrpcEventLoop& loop, const Clock& clock, const Login& login,
            std::shared_ptr<WatchConnection> connection, const WatchRequest& request,
            WatchStreamEvents& events)
      : loop_(loop),
        clock_(clock),
        login_(login),
        connection_(std::move(connection)),
        request_(EncodeWatch(request)),
        resolve_by_(clock.Now() + kWatchConnectLimit),
        events_(&events) {}

  void Open() {
    WatchConnection& connection = *connection_;
    if (connection.stub == nullptr) {
      connection.target = FindTarget(SystemNames(), connection.endpoint);
      if (!connection.target.is_known()) return AwaitName();
      connection.channel = Dial(connection.target, login_);
      connection.stub = v1::WatchService::NewStub(connection.channel);
    }
    login_.Sign(context_);
    call_ = connection.stub->PrepareAsyncWatch(&context_, request_, &loop_.queue());
    call_->StartCall(start_.Arm(shared_from_this()));
    // A connection attempt may hang for as long as TCP likes.
    timer_ = loop_.PostAt(clock_.Now() + kWatchConnectLimit, [this] {
      timer_ = 0;
      if (connection_->channel->GetState(false) == GRPC_CHANNEL_READY) return;
      status_ = grpc::Status(grpc::StatusCode::UNAVAILABLE, "the connection timed out");
      ReportEnd();
    });
  }

  void Read() { call_->Read(&response_, read_.Arm(shared_from_this())); }

  // Stops delivering events and starting operations, because the queue may be shutting down.
  void Abandon() {
    events_ = nullptr;
    loop_.Cancel(std::exchange(timer_, 0));
    context_.TryCancel();
  }

 private:
  void AwaitName() {
    const bool waits = connection_->target.pending && clock_.Now() < resolve_by_;
    timer_ = loop_.PostAt(clock_.Now() + (waits ? kWatchResolvePoll : Duration(0)), [this, waits] {
      timer_ = 0;
      waits ? Open() : ReportEnd();
    });
  }

  void OnStarted(bool ok) {
    if (events_ == nullptr) return;
    loop_.Cancel(std::exchange(timer_, 0));
    ok ? Read() : Finish();
  }

  void OnRead(bool ok) {
    if (events_ == nullptr) return;
    if (!ok) return Finish();
    std::optional<WatchResponse> response = DecodeWatch(response_);
    // A cleared message would keep the memory of its largest response.
    v1::WatchResponse().Swap(&response_);
    if (response.has_value()) return events_->OnResponse(*std::move(response));
    End(Status(StatusCode::kInternal, "the server sent an event that this client does not know",
               "INTERNAL"));
  }

  void Finish() { call_->Finish(&status_, finish_.Arm(shared_from_this())); }

  void OnFinished(bool) {
    if (events_ != nullptr) ReportEnd();
  }

  void ReportEnd() {
    const Status failure = TakeFailure(status_, connection_->target);
    const std::optional<v1::Error> details = DetailsOf(status_);
    End(Status(Status::Fields{
        .code = failure.code(),
        .message = failure.message(),
        .reason = failure.reason(),
        .retry_after = std::chrono::milliseconds(details ? details->retry_after_ms() : 0)}));
  }

  void End(const Status& why) {
    const auto alive = shared_from_this();
    std::exchange(events_, nullptr)->OnEnd(why);
  }

  GrpcEventLoop& loop_;
  const Clock& clock_;
  const Login& login_;
  const std::shared_ptr<WatchConnection> connection_;
  const v1::WatchRequest request_;
  const MonoTime resolve_by_;
  WatchStreamEvents* events_;  // null: abandoned or ended

  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReader<v1::WatchResponse>> call_;
  v1::WatchResponse response_;
  grpc::Status status_;
  TimerId timer_ = 0;
  StreamEvent<WatchCall> start_{&WatchCall::OnStarted};
  StreamEvent<WatchCall> read_{&WatchCall::OnRead};
  StreamEvent<WatchCall> finish_{&WatchCall::OnFinished};
};

class GrpcWatchStream final : public WatchStream {
 public:
  explicit GrpcWatchStream(std::shared_ptr<WatchCall> call) : call_(std::move(call)) {
    call_->Open();
  }
  ~GrpcWatchStream() override { call_->Abandon(); }

  void Read() override { call_->Read(); }

 private:
  const std::shared_ptr<WatchCall> call_;
};

}  // namespace

std::unique_ptr<WatchStream> GrpcWatchChannel::Open(const std::string& endpoint,
                                                    const WatchRequest& request,
                                                    WatchStreamEvents& events) {
  return std::make_unique<GrpcWatchStream>(
      std::make_shared<WatchCall>(loop_, clock_, login_, ConnectionTo(endpoint), request, events));
}

std::shared_ptr<WatchConnection> GrpcWatchChannel::ConnectionTo(const std::string& endpoint) {
  for (const std::shared_ptr<WatchConnection>& connection : connections_) {
    const bool has_room = connection.use_count() <= kWatchesPerConnection;
    if (has_room && connection->endpoint == endpoint) return connection;
  }
  return connections_.emplace_back(std::make_shared<WatchConnection>(WatchConnection{endpoint}));
}

}  // namespace flotilla::client
