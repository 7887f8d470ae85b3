// The spans of a trace, and the W3C header that carries their ids from one process to the next.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_SPAN_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_SPAN_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/clock.h"

namespace flotilla::server {

using TraceId = std::array<uint64_t, 2>;  // the high half first

struct SpanContext {
  TraceId trace{};
  uint64_t span = 0;
  bool sampled = true;
};

// Returns nullopt for a header that W3C Trace Context tells its receiver to ignore.
std::optional<SpanContext> ParseTraceparent(std::string_view text);
std::string FormatTraceparent(const SpanContext& context);

struct SpanAttribute {
  std::string_view name;
  std::variant<std::string_view, uint64_t> value;
};

// All of its text is UTF-8.
struct Span {
  std::string_view name;
  SpanContext context;
  uint64_t parent = 0;     // 0: it is the root of its trace
  bool is_server = false;  // it covers a client's whole operation
  WallTime start;
  WallTime end;
  std::string_view error;  // empty on success
  std::vector<SpanAttribute> attributes;
};

class SpanSink {
 public:
  virtual ~SpanSink() = default;
  // Takes the spans of one request, whose text is valid only during the call. It never blocks.
  virtual void Add(const std::vector<Span>& spans) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_SPAN_H_
