#include "server/config/trace_options.h"

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/net/address_text.h"
#include "base/status_macros.h"
#include "base/utf8.h"

namespace flotilla::server {

absl::Status ValidateTracing(const TraceOptions& options) {
  constexpr uint64_t kHighestRate = 10'000;
  if (options.max_rate < 1 || options.max_rate > kHighestRate) {
    return absl::InvalidArgumentError(absl::StrCat("trace.max-rate is ", options.max_rate,
                                                   "; it must be from 1 to ", kHighestRate));
  }
  if (!IsUtf8(options.service_name)) {
    return absl::InvalidArgumentError(
        "trace.service-name is not UTF-8; save the settings in that encoding");
  }
  if (!options.endpoint.has_value()) return absl::OkStatus();
  if (options.endpoint->uses_tls && options.ca_file.empty()) {
    return absl::InvalidArgumentError(
        "trace.endpoint uses TLS; set trace.ca to the CA of the collector's certificate");
  }
  if (!options.endpoint->uses_tls && !options.ca_file.empty()) {
    return absl::InvalidArgumentError(
        "trace.ca is set, but trace.endpoint does not begin with https://");
  }
  return absl::OkStatus();
}

absl::Status ParseValue(std::string_view text, CollectorUrl* value) {
  value->uses_tls = AsksForTls(text);
  const bool has_login = text.find('@') != std::string_view::npos;
  if (!has_login && ParseValue(text, &value->address).ok() && value->address.port != 0)
    return absl::OkStatus();
  // The text is not quoted, because it may hold a password.
  return absl::InvalidArgumentError(
      "expected the collector's OTLP/gRPC port without a path or a login, like "
      "http://collector:4317");
}

absl::Status ParseValue(std::string_view text, SampleRatio* value) {
  if (absl::SimpleAtod(AbslView(text), &value->value) && value->value >= 0 && value->value <= 1)
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("\"", absl::Utf8SafeCEscape(AbslView(text)),
                                                 "\" is not a number from 0 to 1, like 0.01"));
}

std::string FormatValue(const CollectorUrl& value) {
  return (value.uses_tls ? "https://" : "http://") + FormatValue(value.address);
}

std::string FormatValue(SampleRatio value) { return absl::StrCat(value.value); }

}  // namespace flotilla::server
