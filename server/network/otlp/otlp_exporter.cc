#include "server/network/otlp/otlp_exporter.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/backoff.h"
#include "base/net/connect_error.h"
#include "base/net/pem.h"
#include "base/posix/posix_tls_files.h"
#include "base/status_macros.h"
#include "grpcpp/client_context.h"
#include "grpcpp/create_channel.h"
#include "grpcpp/generic/generic_stub.h"
#include "grpcpp/security/credentials.h"
#include "grpcpp/support/channel_arguments.h"
#include "server/network/otlp/otlp_codec.h"
#include "server/process/version.h"

namespace flotilla::server {

namespace {

constexpr char kExportMethod[] = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
// The whole queue goes into one message, and collectors accept 4 MiB by default.
constexpr size_t kMaxQueuedSpanBytes = 2 << 20;
constexpr std::chrono::seconds kExportTimeout{5};
constexpr BackoffLimits kExportPause{std::chrono::milliseconds(200), std::chrono::seconds(15)};

std::string WhyExportFailed(const grpc::Status& status) {
  constexpr size_t kShown = 300;
  if (IsWrongPortError(ExplainConnectError(status.error_message())))
    return "the port does not serve gRPC; a collector's OTLP/gRPC port is usually 4317";
  return absl::StrCat(absl::StatusCodeToString(static_cast<absl::StatusCode>(status.error_code())),
                      ": ", status.error_message().substr(0, kShown));
}

}  // namespace

absl::StatusOr<std::string> ReadCollectorCa(const TraceOptions& options) {
  // gRPC parses them for each connection, on the node's thread. A bundle of all public CAs would
  // stall requests whenever the node dials a dead collector.
  constexpr size_t kMaxCaCerts = 8;
  if (!options.endpoint.has_value() || !options.endpoint->uses_tls) return std::string();
  FLOTILLA_ASSIGN_OR_RETURN(const TlsFiles files, ReadTlsFiles({.ca_certs = options.ca_file}));
  FLOTILLA_ASSIGN_OR_RETURN(const Certificates certificates, DecodeCertificates(files.ca_certs));
  if (certificates.size() <= kMaxCaCerts) return ToPem(certificates);
  return absl::InvalidArgumentError(absl::StrCat("it has ", certificates.size(),
                                                 " certificates, and the limit is ", kMaxCaCerts));
}

struct OtlpExporter::Call {
  explicit Call(Outstanding& calls) : ticket(calls) {}

  const Outstanding::Ticket ticket;
  grpc::ClientContext context;
  grpc::ByteBuffer response;
  grpc::Status status;
};

OtlpExporter::OtlpExporter(const ServerOptions& options, std::string ca_certs, GrpcLoop& loop,
                           NameResolver& names, Logger& logger, TraceMetrics& metrics)
    : endpoint_(FormatValue(options.trace.endpoint->address)),
      ca_certs_(std::move(ca_certs)),
      resource_(EncodeOtlpResource({{"service.name", options.trace.service_name},
                                    {"service.version", Version()},
                                    {"service.instance.id", std::to_string(options.node_id)},
                                    {"flotilla.zone", options.node.zone}})),
      loop_(loop),
      names_(names),
      logger_(logger),
      metrics_(metrics) {}

void OtlpExporter::Add(const std::vector<Span>& spans) {
  if (queue_.size() >= kMaxQueuedSpanBytes) {
    // The next warning should give the cause of the failures, and not their effect.
    if (failures_ > 0) return metrics_.spans_dropped.Add(spans.size());
    return Drop(spans.size(), "the queue is full; the collector is too slow for this many spans");
  }
  for (const Span& span : spans) AppendOtlpSpan(span, queue_);
  queued_ += spans.size();
  ScheduleFlush();
}

void OtlpExporter::ScheduleFlush() {
  if (queued_ == 0 || call_ != nullptr || std::exchange(is_scheduled_, true)) return;
  loop_.executor().PostAt(loop_.clock().Now() + DoubledDelay(kExportPause, failures_), [this] {
    is_scheduled_ = false;
    Flush();
  });
}

void OtlpExporter::Flush() {
  if (queued_ == 0 || call_ != nullptr || is_closed_) return;
  if (channel_ == nullptr) Dial();
  const bool is_resolving = channel_ == nullptr && target_.pending && target_.complaint.empty();
  if (is_resolving) return ScheduleFlush();
  const std::string batch = std::exchange(queue_, {});
  const uint64_t spans = std::exchange(queued_, 0);
  if (channel_ == nullptr) return OnFailure(spans, target_.DescribeFailure());
  Send(EncodeOtlpRequest(resource_, batch), spans);
}

void OtlpExporter::Close() {
  is_closed_ = true;
  if (call_ != nullptr) call_->context.TryCancel();
}

void OtlpExporter::Dial() {
  target_ = FindTarget(names_, endpoint_);
  if (!target_.is_known()) return;
  grpc::ChannelArguments arguments;
  // A shared connection would bring gRPC's own backoff into the new channel.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // A call outlasts its deadline while gRPC is stuck in a write. With a keep-alive, gRPC gives the
  // socket a timeout. Servers refuse more than one ping in five minutes.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 600'000);
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, endpoint_);
  arguments.SetMaxReceiveMessageSize(64 << 10);
  const auto credentials = ca_certs_.empty() ? grpc::InsecureChannelCredentials()
                                             : grpc::SslCredentials({.pem_root_certs = ca_certs_});
  channel_ = grpc::CreateCustomChannel(target_.uri, credentials, arguments);
}

void OtlpExporter::Send(const std::string& request, uint64_t spans) {
  const auto call = std::make_shared<Call>(calls_);
  call_ = call.get();
  call->context.set_deadline(std::chrono::system_clock::now() + kExportTimeout);
  const grpc::Slice bytes(request);
  const auto reader = grpc::GenericStub(channel_).PrepareUnaryCall(
      &call->context, kExportMethod, grpc::ByteBuffer(&bytes, 1), loop_.queue());
  Completion* const answered = Then([this, call, spans](bool) {
    call_ = nullptr;
    OnResponse(*call, spans);
    ScheduleFlush();
  });
  reader->StartCall();
  reader->Finish(&call->response, &call->status, answered);
}

void OtlpExporter::OnResponse(const Call& call, uint64_t spans) {
  if (!call.status.ok()) {
    names_.ReportUnreachable(target_.host, target_.address);
    return OnFailure(spans, WhyExportFailed(call.status));
  }
  failures_ = 0;
  uint64_t rejected = 0;
  if (grpc::Slice bytes; call.response.DumpToSingleSlice(&bytes).ok())
    rejected = std::min(spans, RejectedOtlpSpans(std::string(bytes.begin(), bytes.end())));
  metrics_.spans_exported.Add(spans - rejected);
  if (rejected > 0) Drop(rejected, "the collector has rejected them");
}

void OtlpExporter::OnFailure(uint64_t spans, std::string_view why) {
  ++failures_;
  // The next channel gets the newest addresses.
  channel_.reset();
  Drop(spans, why);
}

void OtlpExporter::Drop(uint64_t spans, std::string_view why) {
  metrics_.spans_dropped.Add(spans);
  if (!warnings_.Admit(loop_.clock().Now()).has_value()) return;
  logger_.Warning(
      "spans_dropped",
      {{"address", endpoint_}, {"why", why}, {"total", metrics_.spans_dropped.value()}});
}

}  // namespace flotilla::server
