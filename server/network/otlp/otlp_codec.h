// The few OTLP messages that an exporter of spans needs, in protobuf's wire format. Debian 12 has
// neither OpenTelemetry's library nor its .proto files (decision 49).
#ifndef FLOTILLA_SERVER_NETWORK_OTLP_OTLP_CODEC_H_
#define FLOTILLA_SERVER_NETWORK_OTLP_OTLP_CODEC_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/core/gateway/span.h"

namespace flotilla::server {

// Describes the process that the spans come from. It leaves out attributes whose text is empty.
std::string EncodeOtlpResource(const std::vector<SpanAttribute>& attributes);
void AppendOtlpSpan(const Span& span, std::string& spans);
// Makes an ExportTraceServiceRequest from the output of the two functions above.
std::string EncodeOtlpRequest(std::string_view resource, std::string_view spans);

// Returns the number of spans that an ExportTraceServiceResponse reports as rejected.
uint64_t RejectedOtlpSpans(const std::string& response);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_OTLP_OTLP_CODEC_H_
