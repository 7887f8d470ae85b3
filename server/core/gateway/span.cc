#include "server/core/gateway/span.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"

namespace flotilla::server {

std::optional<SpanContext> ParseTraceparent(std::string_view text) {
  // Version, the halves of the trace id, span id and flags.
  constexpr std::string_view kShape = "vv-hhhhhhhhhhhhhhhhllllllllllllllll-ssssssssssssssss-ff";
  const auto fits = [](char shape, char c) {
    return shape == '-' ? c == '-' : (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
  };
  if (!std::ranges::equal(kShape, text.substr(0, kShape.size()), fits) || text.starts_with("ff"))
    return std::nullopt;
  // Only a later version may have more fields.
  if (text.size() > kShape.size() && (text.starts_with("00") || text[kShape.size()] != '-'))
    return std::nullopt;
  const auto field = [&](char name) {
    uint64_t value = 0;
    std::from_chars(text.data() + kShape.find(name), text.data() + kShape.rfind(name) + 1, value,
                    16);
    return value;
  };
  const SpanContext context{{field('h'), field('l')}, field('s'), (field('f') & 1) != 0};
  if (context.trace == TraceId() || context.span == 0) return std::nullopt;
  return context;
}

std::string FormatTraceparent(const SpanContext& context) {
  const auto hex = [](uint64_t id) { return absl::Hex(id, absl::kZeroPad16); };
  return absl::StrCat("00-", hex(context.trace[0]), hex(context.trace[1]), "-", hex(context.span),
                      context.sampled ? "-01" : "-00");
}

}  // namespace flotilla::server
