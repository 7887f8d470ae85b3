#include "cli/io/json_values.h"

#include <cstdint>
#include <limits>
#include <optional>

#include "cli/io/text_encoding.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

Status MalformedField(const char* name, const char* why) {
  return Status(StatusCode::kInvalidArgument, "\"" + std::string(name) + "\" " + why,
                reason::kInvalidRequest);
}

// The parser keeps the text since the last string, and quotes it in an error at eight bytes for
// each tab or line end.
constexpr size_t kBytesBetweenStringsMax = 1 << 20;

Status BeyondJsonLimit(const char* what, size_t limit, const char* unit) {
  return Status(StatusCode::kInvalidArgument,
                std::string("the JSON ") + what + ": the limit is " + std::to_string(limit) + unit,
                reason::kInvalidRequest);
}

// Returns the position of the quote that ends the string at `at`, or one beyond the text.
size_t EndOfJsonString(std::string_view text, size_t at) {
  for (++at; at < text.size() && text[at] != '"'; ++at) {
    if (text[at] == '\\') ++at;
  }
  return at;
}

}  // namespace

Status CheckJsonLimits(std::string_view text, const JsonLimits& limits) {
  size_t depth = 0;
  size_t values = 0;
  size_t last_string = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"') last_string = at = EndOfJsonString(text, at);
    const bool opens = c == '[' || c == '{';
    if (opens && ++depth > limits.depth)
      return BeyondJsonLimit("is nested too deeply", limits.depth, " levels");
    if ((c == ']' || c == '}') && depth > 0) --depth;
    if ((opens || c == ',') && ++values > limits.values)
      return BeyondJsonLimit("has too many elements and fields", limits.values, "");
    if (at - last_string > kBytesBetweenStringsMax)
      return BeyondJsonLimit("has too much between two strings", kBytesBetweenStringsMax, " bytes");
  }
  return Status();
}

StatusOr<std::string> BytesField(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  if (found == object.end()) return MalformedField(name, "is missing");
  if (found->is_string()) return found->get<std::string>();
  const auto encoded = found->is_object() ? found->find("base64") : found->end();
  if (!found->is_object() || encoded == found->end() || !encoded->is_string()) {
    return MalformedField(name, "is neither a string nor {\"base64\":\"...\"}");
  }
  std::optional<std::string> bytes = FromBase64(encoded->get<std::string>());
  if (!bytes.has_value()) return MalformedField(name, "is malformed base64");
  return *std::move(bytes);
}

StatusOr<int64_t> IntegerField(const nlohmann::json& object, const char* name, int64_t otherwise) {
  const auto found = object.find(name);
  if (found == object.end()) return otherwise;
  if (!found->is_number_integer()) return MalformedField(name, "is not an integer");
  constexpr auto kMax = static_cast<uint64_t>(std::numeric_limits<int64_t>::max());
  if (found->is_number_unsigned() && found->get<uint64_t>() > kMax) {
    return MalformedField(name, "is beyond 64 bits");
  }
  return found->get<int64_t>();
}

void PrintJson(std::ostream& out, const nlohmann::ordered_json& object) {
  out << object.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << "\n"
      << std::flush;
}

}  // namespace flotilla::cli
