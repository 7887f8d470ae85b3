// The settings of tracing (docs/tracing.md).
#ifndef FLOTILLA_SERVER_CONFIG_TRACE_OPTIONS_H_
#define FLOTILLA_SERVER_CONFIG_TRACE_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "server/core/codec/value_text.h"

namespace flotilla::server {

// "http://host:4317" or "https://host:4317".
struct CollectorUrl {
  Address address;
  bool uses_tls = false;
};

// From 0 to 1.
struct SampleRatio {
  double value = 0;
};

struct TraceOptions {
  std::optional<CollectorUrl> endpoint;  // unset: tracing is off
  std::string ca_file;
  std::string service_name = "flotilla";
  SampleRatio sample_ratio{0.01};
  uint64_t max_rate = 100;
};

// Fails with kInvalidArgument.
absl::Status ValidateTracing(const TraceOptions& options);

// These work like those in value_text.h.
absl::Status ParseValue(std::string_view text, CollectorUrl* value);
absl::Status ParseValue(std::string_view text, SampleRatio* value);
std::string FormatValue(const CollectorUrl& value);
std::string FormatValue(SampleRatio value);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CONFIG_TRACE_OPTIONS_H_
