#include "cli/copy/etcd_connection.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "base/net/connect_error.h"
#include "base/status_macros.h"
#include "client/shell/grpc_connection.h"
#include "etcdserverpb/etcd.grpc.pb.h"

namespace flotilla::cli::copy {

// gRPC's blocking streams cannot read with a timeout. The tag of each operation is its flag.
class EtcdConnection::WatchStream {
 public:
  WatchStream(const std::shared_ptr<grpc::Channel>& channel,
              std::unique_ptr<grpc::ClientContext> context, etcdserverpb::WatchRequest create)
      : context_(std::move(context)),
        unsent_(std::move(create)),
        stream_(
            etcdserverpb::Watch::Stub(channel).AsyncWatch(context_.get(), &queue_, &is_writing_)) {}

  ~WatchStream() {
    context_->TryCancel();
    void* tag = nullptr;
    bool ok = false;
    while ((is_reading_ || is_writing_) && queue_.Next(&tag, &ok)) *static_cast<bool*>(tag) = false;
    grpc::Status unused;
    stream_->Finish(&unused, this);
    (void)queue_.Next(&tag, &ok);
    queue_.Shutdown();
  }

  // The request leaves during the next Read.
  void Send(etcdserverpb::WatchRequest request) { unsent_ = std::move(request); }

  absl::StatusOr<bool> Read(etcdserverpb::WatchResponse& response, Millis wait) {
    const gpr_timespec end = gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                          gpr_time_from_millis(wait.count(), GPR_TIMESPAN));
    if (!std::exchange(is_reading_, true)) stream_->Read(&incoming_, &is_reading_);
    while (is_reading_) {
      if (unsent_.has_value() && !std::exchange(is_writing_, true)) {
        stream_->Write(*std::exchange(unsent_, std::nullopt), &is_writing_);
      }
      void* tag = nullptr;
      bool ok = false;
      if (queue_.AsyncNext(&tag, &ok, end) != grpc::CompletionQueue::GOT_EVENT) return false;
      *static_cast<bool*>(tag) = false;
      if (!ok) return absl::UnavailableError("the watch on etcd was interrupted");
    }
    response.Swap(&incoming_);
    return true;
  }

 private:
  grpc::CompletionQueue queue_;
  std::unique_ptr<grpc::ClientContext> context_;
  std::optional<etcdserverpb::WatchRequest> unsent_;
  etcdserverpb::WatchResponse incoming_;
  bool is_writing_ = true;  // starting the call counts as a write
  bool is_reading_ = false;
  std::unique_ptr<
      grpc::ClientAsyncReaderWriter<etcdserverpb::WatchRequest, etcdserverpb::WatchResponse>>
      stream_;
};

EtcdConnection::EtcdConnection(SourceOptions options) : options_(std::move(options)) {}
EtcdConnection::~EtcdConnection() = default;

template <typename Try>
absl::Status EtcdConnection::OnAnyMember(const Try& call) {
  absl::Status status;
  for (size_t tried = 0; tried < options_.url.endpoints.size(); ++tried) {
    status = Connect();
    if (status.ok()) status = Convert(call(NewContext().get()));
    if (absl::IsUnauthenticated(status)) {
      status = LogIn();
      if (status.ok()) status = Convert(call(NewContext().get()));
    }
    if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) &&
        !absl::IsUnknown(status))
      break;
    LeaveMember();
  }
  return status;
}

absl::Status EtcdConnection::Call(const etcdserverpb::RangeRequest& request,
                                  etcdserverpb::RangeResponse& response) {
  return OnAnyMember([&](grpc::ClientContext* context) {
    return etcdserverpb::KV::Stub(channel_).Range(context, request, &response);
  });
}

absl::Status EtcdConnection::Call(const etcdserverpb::TxnRequest& request,
                                  etcdserverpb::TxnResponse& response) {
  return OnAnyMember([&](grpc::ClientContext* context) {
    return etcdserverpb::KV::Stub(channel_).Txn(context, request, &response);
  });
}

absl::StatusOr<std::string> EtcdConnection::Version() {
  etcdserverpb::StatusResponse response;
  FLOTILLA_RETURN_IF_ERROR(OnAnyMember([&](grpc::ClientContext* context) {
    return etcdserverpb::Maintenance::Stub(channel_).Status(context, {}, &response);
  }));
  return response.version();
}

absl::Status EtcdConnection::StartWatch(const etcdserverpb::WatchRequest& request) {
  watch_ = std::make_unique<WatchStream>(channel_, NewContext(/*has_deadline=*/false), request);
  etcdserverpb::WatchResponse response;
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_answered, ReadWatch(response, options_.timeout));
  if (has_answered && !response.canceled()) return absl::OkStatus();
  const std::string why = has_answered ? response.cancel_reason() : "no answer in time";
  absl::Status refused = Convert({grpc::StatusCode::UNAVAILABLE, "cannot watch: " + why});
  LeaveMember();
  return refused;
}

absl::StatusOr<bool> EtcdConnection::ReadWatch(etcdserverpb::WatchResponse& response, Millis wait) {
  absl::StatusOr<bool> has_read = watch_->Read(response, wait);
  if (!has_read.ok()) LeaveMember();
  return has_read;
}

void EtcdConnection::RequestProgress() {
  etcdserverpb::WatchRequest request;
  request.mutable_progress();
  watch_->Send(std::move(request));
}

void EtcdConnection::EndWatch() { watch_.reset(); }

void EtcdConnection::LeaveMember() {
  watch_.reset();
  channel_.reset();
  member_ = (member_ + 1) % options_.url.endpoints.size();
}

absl::Status EtcdConnection::Connect() {
  if (channel_ != nullptr) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const client::Login tls, TlsOf(options_.url.credentials));
  const DialTarget target =
      client::AwaitTargets({options_.url.endpoints[member_]}, options_.timeout, options_.timeout)
          .front();
  if (!target.is_known()) return absl::UnavailableError(target.DescribeFailure());
  if (tls.tls_files() == nullptr && !options_.url.credentials.user.empty())
    client::WarnOfPlainLogin(target.host, target.address);
  channel_ = client::Dial(target, tls);
  return LogIn();
}

absl::Status EtcdConnection::LogIn() {
  const Credentials& credentials = options_.url.credentials;
  token_.clear();
  if (credentials.user.empty()) return absl::OkStatus();
  etcdserverpb::LoginRequest request;
  request.set_name(credentials.user);
  FLOTILLA_ASSIGN_OR_RETURN(*request.mutable_password(), PasswordOf(credentials));
  etcdserverpb::LoginResponse response;
  const grpc::Status status =
      etcdserverpb::Auth::Stub(channel_).Authenticate(NewContext().get(), request, &response);
  if (absl::StrContains(status.error_message(), "is not enabled")) return absl::OkStatus();
  token_ = response.token();
  return Convert(status);
}

std::unique_ptr<grpc::ClientContext> EtcdConnection::NewContext(bool has_deadline) const {
  auto context = std::make_unique<grpc::ClientContext>();
  if (has_deadline) context->set_deadline(std::chrono::system_clock::now() + options_.timeout);
  // A member that is cut off from the leader then fails calls instead of staying silent.
  context->AddMetadata("hasleader", "true");
  if (!token_.empty()) context->AddMetadata("token", token_);
  return context;
}

absl::Status EtcdConnection::Convert(const grpc::Status& status) const {
  if (status.ok()) return absl::OkStatus();
  const std::string text = status.error_message();
  auto code = static_cast<absl::StatusCode>(status.error_code());
  // The codes of these errors differ between calls and between releases.
  for (const char* words : {"authentication failed", "user name is empty", "invalid auth token",
                            "revision of auth store is old", "revision in header is old"}) {
    if (absl::StrContains(text, words)) code = absl::StatusCode::kUnauthenticated;
  }
  // Another member may serve.
  for (const char* words : {"not supported for learner", "not capable", "corrupt cluster",
                            "too many requests", "server stopped"}) {
    if (absl::StrContains(text, words)) code = absl::StatusCode::kUnavailable;
  }
  if (code == absl::StatusCode::kInternal || code == absl::StatusCode::kCancelled)
    code = absl::StatusCode::kUnavailable;
  if (absl::StrContains(text, "permission denied")) code = absl::StatusCode::kPermissionDenied;
  return absl::Status(
      code, "etcd at " + options_.url.endpoints[member_] + ": " + ExplainConnectError(text));
}

}  // namespace flotilla::cli::copy
