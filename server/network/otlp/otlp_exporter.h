// Sends spans to an OpenTelemetry collector by OTLP/gRPC, one batch at a time. Nothing waits for
// the collector: spans that find the queue full, or whose export fails, are dropped and counted.
#ifndef FLOTILLA_SERVER_NETWORK_OTLP_OTLP_EXPORTER_H_
#define FLOTILLA_SERVER_NETWORK_OTLP_OTLP_EXPORTER_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/log_limit.h"
#include "base/logger.h"
#include "base/net/name_resolver.h"
#include "grpcpp/channel.h"
#include "server/config/server_options.h"
#include "server/core/gateway/tracer.h"
#include "server/network/rpc/grpc_loop.h"
#include "server/network/rpc/outstanding.h"

namespace flotilla::server {

// Returns the certificates of --trace.ca in PEM, or "" if none are needed. It blocks.
absl::StatusOr<std::string> ReadCollectorCa(const TraceOptions& options);

// Lives on the loop.
class OtlpExporter final : public SpanSink {
 public:
  // `options` has a trace endpoint. The other references outlive the exporter.
  OtlpExporter(const ServerOptions& options, std::string ca_certs, GrpcLoop& loop,
               NameResolver& names, Logger& logger, TraceMetrics& metrics);

  void Add(const std::vector<Span>& spans) override;
  // Starts to export the queued spans, unless an export is under way.
  void Flush();

  // Before the loop stops, call Close on it, and then WaitForCall on another thread.
  void Close();
  void WaitForCall() { calls_.WaitForNone(); }

 private:
  struct Call;

  void ScheduleFlush();
  void Dial();
  void Send(const std::string& request, uint64_t spans);
  void OnResponse(const Call& call, uint64_t spans);
  void OnFailure(uint64_t spans, std::string_view why);
  void Drop(uint64_t spans, std::string_view why);

  const std::string endpoint_;
  const std::string ca_certs_;  // empty: plain text
  const std::string resource_;
  GrpcLoop& loop_;
  NameResolver& names_;
  Logger& logger_;
  TraceMetrics& metrics_;

  std::string queue_;  // encoded spans
  uint64_t queued_ = 0;
  bool is_scheduled_ = false;
  bool is_closed_ = false;
  uint32_t failures_ = 0;  // in a row
  LogLimit warnings_{1, std::chrono::minutes(1)};
  DialTarget target_;
  std::shared_ptr<grpc::Channel> channel_;  // null after a failure
  Outstanding calls_;
  Call* call_ = nullptr;  // the export that is under way; its completion owns it
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_OTLP_OTLP_EXPORTER_H_
