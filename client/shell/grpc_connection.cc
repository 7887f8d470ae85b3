#include "client/shell/grpc_connection.h"

#include <algorithm>
#include <functional>
#include <string_view>
#include <thread>

#include "base/backoff.h"
#include "base/net/connect_error.h"
#include "base/posix/posix_clock.h"
#include "base/posix/posix_name_resolver.h"
#include "client/calls/server_error.h"
#include "client/shell/handles/forks.h"
#include "flotilla/v1/error.pb.h"
#include "google/rpc/status.pb.h"
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/channel_arguments.h>

namespace flotilla::client {

namespace {

// The server sends up to 16 MiB in one message.
constexpr int kMaxMessageBytes = 32 << 20;
// Keep-alive pings are for idle connections; on a busy one the silence limit detects a lost node
// much sooner. The server allows pings twice as often.
constexpr int kKeepAliveMs = 10'000;
constexpr int kKeepAliveTimeoutMs = 3'000;
// The connect timeout for a host with several addresses, since the first may drop all packets.
constexpr int kOneOfSeveralMs = 1'000;
constexpr Duration kNameIntervalLeast = std::chrono::microseconds(250);
constexpr Duration kNameIntervalMost = std::chrono::milliseconds(10);

std::string ExplainError(const std::string& grpc_message) {
  // A Redis port causes this, but so does a proxy's TLS alert. As a handshake error, it gets a
  // HandshakeProbe that tells them apart.
  if (grpc_message.starts_with("failed to connect") &&
      grpc_message.find("Failed parsing HTTP/2") != std::string::npos) {
    return "the handshake failed: the port does not answer in HTTP/2";
  }
  return ExplainConnectError(grpc_message);
}

}  // namespace

std::shared_ptr<grpc::Channel> Dial(const DialTarget& target, const Login& login) {
  if (!target.is_known()) return grpc::CreateChannel(target.endpoint, nullptr);
  if (login.has_plain_secret()) WarnOfPlainLogin(target.host, target.address);
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepAliveMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepAliveTimeoutMs);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // gRPC gets only resolved addresses. Otherwise it would resolve the name for every connection,
  // within the connect timeout.
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, target.endpoint);
  if (target.uri.find(',') != std::string::npos) {
    // Despite its name this is also how long one attempt to connect may take.
    arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kOneOfSeveralMs);
  }
  // The client retries by itself, so every message is spared gRPC's filter for that.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  // Proxy variables in the environment are meant for web traffic, so the client ignores them.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetMaxReceiveMessageSize(kMaxMessageBytes);
  arguments.SetMaxSendMessageSize(kMaxMessageBytes);
  DelayForksWhileConnected(arguments);
  return grpc::CreateCustomChannel(target.uri, login.ForChannel(), arguments);
}

std::vector<DialTarget> AwaitTargets(const std::vector<std::string>& endpoints, Duration timeout,
                                     Duration first_timeout) {
  const PosixClock clock;
  const MonoTime begun_at = clock.Now();
  // Names that wait for the second name server come one shortly after the other.
  std::optional<MonoTime> first_known_at;
  // Most names resolve in less than a millisecond.
  for (uint32_t polls = 0;; ++polls) {
    std::vector<DialTarget> targets;
    for (const std::string& endpoint : endpoints) {
      targets.push_back(FindTarget(SystemNames(), endpoint));
    }
    const MonoTime now = clock.Now();
    if (std::any_of(targets.begin(), targets.end(), std::mem_fn(&DialTarget::is_known))) {
      first_known_at = first_known_at.value_or(now);
    }
    const bool is_settled = std::none_of(targets.begin(), targets.end(), [](const auto& target) {
      return !target.is_known() && target.pending;
    });
    const MonoTime limit = first_known_at ? *first_known_at + timeout : begun_at + first_timeout;
    if (is_settled || now >= limit) return targets;
    std::this_thread::sleep_for(DoubledDelay({kNameIntervalLeast, kNameIntervalMost}, polls));
  }
}

std::optional<v1::Error> DetailsOf(const grpc::Status& status) {
  google::rpc::Status details;
  if (!details.ParseFromString(status.error_details())) return std::nullopt;
  for (const auto& detail : details.details()) {
    v1::Error error;
    if (detail.UnpackTo(&error)) return error;
  }
  return std::nullopt;
}

Status StatusOfCall(const grpc::Status& status, const DialTarget& target) {
  if (!target.is_known()) {
    return Status(StatusCode::kUnavailable, target.endpoint + ": " + target.DescribeFailure(),
                  reason::kUnreachable);
  }
  const auto code =
      status.ok() ? StatusCode::kUnavailable : static_cast<StatusCode>(status.error_code());
  const std::string message =
      status.ok() ? "the node closed the connection" : ExplainError(status.error_message());
  if (const std::optional<v1::Error> error = DetailsOf(status)) {
    return Status(code, target.endpoint + ": " + message,
                  ToString(static_cast<Reason>(error->reason())));
  }
  const bool away = code == StatusCode::kUnavailable || code == StatusCode::kCancelled;
  return Status(code, target.endpoint + ": " + message,
                away ? reason::kUnreachable : std::string_view());
}

Status TakeFailure(const grpc::Status& status, const DialTarget& target) {
  Status failure = StatusOfCall(status, target);
  // A node that answers gives a different error than these two.
  const bool silent =
      failure.reason() == reason::kUnreachable || failure.code() == StatusCode::kDeadlineExceeded;
  if (silent && target.is_known()) SystemNames().ReportUnreachable(target.host, target.address);
  return failure;
}

}  // namespace flotilla::client
