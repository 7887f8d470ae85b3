#include "client/shell/grpc_kv_channel.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/backoff.h"
#include "base/net/connect_error.h"
#include "base/posix/posix_name_resolver.h"
#include "client/shell/grpc_connection.h"
#include "client/shell/handshake_probe.h"
#include "client/shell/stream_event.h"
#include "client/wire/wire_codec.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "flotilla/v1/kv_service.grpc.pb.h"
#include <google/protobuf/arena.h>
#include <grpcpp/client_context.h>
#include <grpcpp/support/async_stream.h>
#include <grpcpp/support/async_unary_call.h>

namespace flotilla::client {

namespace {

constexpr Duration kConnectLimit = std::chrono::seconds(1);
// The first request of a connection may wait for the node to check a password.
constexpr Duration kFirstMapLimit = std::chrono::seconds(5);
// The poll interval while a name is being resolved. Most resolve in less than a millisecond.
constexpr Duration kResolvePollMin = std::chrono::milliseconds(1);
constexpr Duration kResolvePollMax = std::chrono::milliseconds(32);
// An endpoint may be a load balancer with a dead or misconfigured node among good ones. So only a
// series of failed handshakes is worth a probe.
constexpr int kFailuresBeforeProbe = 4;
constexpr Duration kProbePoll = std::chrono::milliseconds(2);
// While no reply is due, a read can only find that the stream has ended.
constexpr Duration kIdleReadDelay = std::chrono::milliseconds(100);
// So many replies stay in the processor's cache from their decoding to their callbacks.
constexpr int kRepliesAtOnce = 256;

// A Pipeline call plus a shard map request. The connection shares ownership with the pending
// completions, which arrive even after cancellation.
class Stream : public std::enable_shared_from_this<Stream> {
 public:
  Stream(GrpcEventLoop& loop, const Clock& clock, const Login& login, KnownCluster& known,
         uint32_t database, std::string endpoint, int& failed_handshakes,
         KvConnectionEvents& events)
      : loop_(loop),
        clock_(clock),
        login_(login),
        known_(known),
        database_(database),
        endpoint_(std::move(endpoint)),
        failed_handshakes_(failed_handshakes),
        open_by_(clock.Now() + kConnectLimit),
        events_(&events) {}

  void Open() {
    target_ = FindTarget(SystemNames(), endpoint_);
    if (target_.is_known()) {
      Start();
    } else if (target_.pending && clock_.Now() < open_by_) {
      const Duration pause = DoubledDelay({kResolvePollMin, kResolvePollMax}, name_polls_++);
      timer_ = loop_.PostAt(clock_.Now() + pause, [this] { Open(); });
    } else {
      // The look-up goes on: the next attempt may find its answer.
      timer_ = loop_.PostAt(clock_.Now(), [this] { ReportClosed(); });
    }
  }

  // Stops delivering events and starting operations, because the queue may be shutting down.
  void Abandon() {
    events_ = nullptr;
    loop_.Cancel(std::exchange(timer_, 0));
    context_.TryCancel();
    if (map_event_.armed()) map_context_->TryCancel();
  }

  void Send(std::span<const OutgoingOperation> batch) {
    // OnClosed is on its way, and gRPC wants no other operation of the stream beside Finish.
    if (broken_) return;
    // The client has found its cluster, or moved to a restored one, through another connection.
    if (accepted_ != known_.id()) return context_.TryCancel();
    request_arena_.Reset();
    auto* request = google::protobuf::Arena::CreateMessage<v1::PipelineRequest>(&request_arena_);
    EncodeBatch(batch, *request, database_);
    call_->Write(*request, write_.Arm(shared_from_this()));
    unanswered_ += std::ssize(batch);
    // This may run within OnRead, which still uses the last response.
    if (is_read_due_) {
      loop_.Cancel(timer_);
      timer_ = loop_.PostAt(MonoTime(), [this] { Read(); });
    }
  }

  void RequestShardMap(Duration timeout) {
    is_map_wanted_ = true;
    // A request from within OnOpen gets the map that has just arrived.
    if (is_open_) FetchShardMap(timeout);
  }

 private:
  void FetchShardMap(Duration timeout) {
    map_context_ = std::make_unique<grpc::ClientContext>();
    map_context_->set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                            gpr_time_from_nanos(timeout.count(), GPR_TIMESPAN)));
    login_.Sign(*map_context_);
    map_call_ = cluster_->AsyncGetShardMap(map_context_.get(), {}, &loop_.queue());
    map_call_->Finish(&map_, &map_status_, map_event_.Arm(shared_from_this()));
  }

  void Start() {
    login_generation_ = login_.generation();
    const std::shared_ptr<grpc::Channel> channel = Dial(target_, login_);
    login_.Sign(context_);
    kv_ = v1::KvService::NewStub(channel);
    cluster_ = v1::ClusterService::NewStub(channel);
    call_ = kv_->PrepareAsyncPipeline(&context_, &loop_.queue());
    call_->StartCall(start_.Arm(shared_from_this()));
    // A connection attempt may hang for as long as TCP likes.
    timer_ = loop_.PostAt(clock_.Now() + kConnectLimit, [this] {
      timer_ = 0;
      gave_up_ = true;
      context_.TryCancel();
    });
  }

  void OnStarted(bool ok) {
    if (events_ == nullptr) return;
    loop_.Cancel(std::exchange(timer_, 0));
    if (!ok) {
      Finish();
      return;
    }
    failed_handshakes_ = 0;
    Read();
    FetchShardMap(kFirstMapLimit);
  }

  void Read() {
    loop_.Cancel(std::exchange(timer_, 0));
    is_read_due_ = false;
    response_arena_.Reset();
    response_ = google::protobuf::Arena::CreateMessage<v1::PipelineResponse>(&response_arena_);
    call_->Read(response_, read_.Arm(shared_from_this()));
  }

  void OnRead(bool ok) {
    if (events_ == nullptr) return;
    if (!ok) {
      broken_ = true;
      if (!write_.armed()) Finish();
      return;
    }
    // gRPC sends a window update when a read begins, in a packet of its own unless a write has
    // carried it before. So the callers of these replies get the chance to write first.
    unanswered_ -= response_->results_size();
    is_read_due_ = true;
    timer_ = loop_.PostAt(clock_.Now() + (unanswered_ == 0 ? kIdleReadDelay : Duration(0)),
                          [this] { Read(); });
    const bool reconnects = DropRefusalsIfRenewed();
    const int count = response_->results_size();
    for (int first = 0; first < count && events_ != nullptr; first += kRepliesAtOnce) {
      const int end = std::min(count, first + kRepliesAtOnce);
      std::vector<Reply> replies;
      replies.reserve(static_cast<size_t>(end - first));
      for (int i = first; i < end; ++i)
        replies.push_back(DecodeReply(*response_->mutable_results(i)));
      events_->OnReplies(std::move(replies));
    }
    if (reconnects && events_ != nullptr) events_->OnClosed(ReconnectAfterRenewal(endpoint_));
  }

  // A connection keeps the credentials that it was opened with. If there are newer ones, the calls
  // that these fail stay unanswered, so that the core repeats them on the next connection.
  bool DropRefusalsIfRenewed() {
    const auto is_refusal = [](const v1::PipelineResult& result) {
      return result.has_error() && result.error().reason() == v1::REASON_UNAUTHENTICATED;
    };
    auto& results = *response_->mutable_results();
    const auto first = std::find_if(results.begin(), results.end(), is_refusal);
    if (first == results.end() || !login_.RenewSince(login_generation_)) return false;
    results.erase(std::remove_if(first, results.end(), is_refusal), results.end());
    return true;
  }

  bool IsRenewedAfter(const grpc::Status& failure) const {
    return failure.error_code() == grpc::StatusCode::UNAUTHENTICATED &&
           login_.RenewSince(login_generation_);
  }

  void OnWritten(bool ok) {
    if (events_ == nullptr) return;
    if (broken_) {
      Finish();
    } else if (ok) {
      events_->OnSent();
    }
  }

  void Finish() { call_->Finish(&status_, finish_.Arm(shared_from_this())); }

  void OnFinished(bool) {
    if (events_ != nullptr) ReportClosed();
  }
  void ReportClosed() {
    const auto alive = shared_from_this();
    timer_ = 0;
    if (IsRenewedAfter(status_)) return events_->OnClosed(ReconnectAfterRenewal(endpoint_));
    // gRPC reports only "cancelled" when the connect timeout ends the call.
    if (gave_up_) status_ = grpc::Status(grpc::StatusCode::UNAVAILABLE, "the connection timed out");
    const Status failure = TakeFailure(status_, target_);
    if (!IsHandshakeError(failure.message()) || ++failed_handshakes_ < kFailuresBeforeProbe) {
      events_->OnClosed(failure);
      return;
    }
    probe_ = HandshakeProbe::Start(target_, login_, failure);
    AwaitProbe(failure);
  }

  void AwaitProbe(const Status& failure) {
    const auto alive = shared_from_this();
    timer_ = 0;
    const std::optional<Status> mismatch = probe_->Poll();
    if (!mismatch.has_value()) {
      timer_ = loop_.PostAt(clock_.Now() + kProbePoll, [this, failure] { AwaitProbe(failure); });
      return;
    }
    // A probe after every failure could take each turn of a load balancer's only good node.
    if (mismatch->ok()) failed_handshakes_ = 0;
    events_->OnClosed(mismatch->ok() ? failure : *mismatch);
  }

  void OnShardMap(bool) {
    if (events_ == nullptr) return;
    if (IsRenewedAfter(map_status_)) return events_->OnClosed(ReconnectAfterRenewal(endpoint_));
    if (map_status_.ok()) {
      ShardMap map = DecodeShardMap(map_);
      const Status refusal = known_.Accept(endpoint_, map);
      if (!refusal.ok()) return events_->OnClosed(refusal);
      accepted_ = map.cluster;
      return DeliverShardMap(std::move(map));
    }
    // A new client sends nothing without a map, and reports a refused login at once.
    const bool is_first_login =
        known_.id().is_none() && map_status_.error_code() == grpc::StatusCode::UNAUTHENTICATED;
    if (!is_open_ && !is_first_login) return events_->OnClosed(TakeFailure(map_status_, target_));
    DeliverShardMap(StatusOfCall(map_status_, target_));
  }

  void DeliverShardMap(StatusOr<ShardMap> map) {
    if (!is_open_) events_->OnOpen();
    is_open_ = true;
    if (events_ != nullptr && std::exchange(is_map_wanted_, false))
      events_->OnShardMap(std::move(map));
  }

  GrpcEventLoop& loop_;
  const Clock& clock_;
  const Login& login_;
  KnownCluster& known_;
  const uint32_t database_;
  const std::string endpoint_;
  int& failed_handshakes_;  // the channel's count for this endpoint
  const MonoTime open_by_;
  DialTarget target_;
  uint64_t login_generation_ = 0;
  uint32_t name_polls_ = 0;
  std::unique_ptr<v1::KvService::Stub> kv_;
  std::unique_ptr<v1::ClusterService::Stub> cluster_;
  KvConnectionEvents* events_;  // null: abandoned

  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<v1::PipelineRequest, v1::PipelineResponse>> call_;
  google::protobuf::Arena request_arena_;
  google::protobuf::Arena response_arena_;
  v1::PipelineResponse* response_ = nullptr;
  grpc::Status status_;
  TimerId timer_ = 0;
  std::unique_ptr<HandshakeProbe> probe_;
  bool is_open_ = false;  // OnOpen has returned
  bool gave_up_ = false;
  bool broken_ = false;
  int64_t unanswered_ = 0;
  bool is_read_due_ = false;  // `timer_` will begin it
  StreamEvent<Stream> start_{&Stream::OnStarted};
  StreamEvent<Stream> read_{&Stream::OnRead};
  StreamEvent<Stream> write_{&Stream::OnWritten};
  StreamEvent<Stream> finish_{&Stream::OnFinished};

  std::unique_ptr<grpc::ClientContext> map_context_;
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::GetShardMapResponse>> map_call_;
  v1::GetShardMapResponse map_;
  grpc::Status map_status_;
  bool is_map_wanted_ = false;  // by the core
  ClusterId accepted_;          // the node's cluster
  StreamEvent<Stream> map_event_{&Stream::OnShardMap};
};

class GrpcKvConnection final : public KvConnection {
 public:
  explicit GrpcKvConnection(std::shared_ptr<Stream> stream) : stream_(std::move(stream)) {
    stream_->Open();
  }
  ~GrpcKvConnection() override { stream_->Abandon(); }

  void Send(std::span<const OutgoingOperation> batch) override { stream_->Send(batch); }
  void RequestShardMap(Duration timeout) override { stream_->RequestShardMap(timeout); }

 private:
  const std::shared_ptr<Stream> stream_;
};

}  // namespace

std::unique_ptr<KvConnection> GrpcKvChannel::Connect(const std::string& endpoint,
                                                     KvConnectionEvents& events) {
  return std::make_unique<GrpcKvConnection>(std::make_shared<Stream>(
      loop_, clock_, login_, cluster_, database_, endpoint, failed_handshakes_[endpoint], events));
}

}  // namespace flotilla::client
