#include "cli/io/text_encoding.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "base/status_macros.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

std::string ToBase64(std::string_view bytes) { return absl::Base64Escape(AbslView(bytes)); }

std::optional<std::string> FromBase64(std::string_view text) {
  // Abseil also accepts white space, '.' as padding, and missing padding.
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '+' || c == '/' || c == '=';
  };
  if (text.size() % 4 != 0 || !std::ranges::all_of(text, is_allowed)) return std::nullopt;
  std::string bytes;
  if (!absl::Base64Unescape(AbslView(text), &bytes)) return std::nullopt;
  return bytes;
}

std::string ToJson(std::string_view bytes) {
  if (!IsUtf8(bytes)) return "{\"base64\":\"" + ToBase64(bytes) + "\"}";
  std::string text = nlohmann::json(bytes).dump();
  // The tool's output has numeric escapes for backspace and form feed; nlohmann writes \b and \f.
  for (size_t at = text.find('\\'); at != std::string::npos; at = text.find('\\', at + 2)) {
    if (text[at + 1] == 'b') text.replace(at + 1, 1, "u0008");
    if (text[at + 1] == 'f') text.replace(at + 1, 1, "u000c");
  }
  return text;
}

std::string EscapeField(std::string_view bytes) {
  std::string text;
  text.reserve(bytes.size());
  for (const char c : bytes) {
    switch (c) {
      case '\\':
        text += "\\\\";
        break;
      case '\t':
        text += "\\t";
        break;
      case '\n':
        text += "\\n";
        break;
      case '\r':
        text += "\\r";
        break;
      case '\0':
        text += "\\0";
        break;
      default:
        text += c;
    }
  }
  return text;
}

std::optional<std::string> UnescapeField(std::string_view text) {
  std::string bytes;
  bytes.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\') {
      bytes += text[i];
      continue;
    }
    constexpr std::string_view kLetters = "\\tnr0";
    constexpr std::string_view kBytes("\\\t\n\r\0", 5);
    const size_t which = ++i < text.size() ? kLetters.find(text[i]) : std::string_view::npos;
    if (which == std::string_view::npos) return std::nullopt;
    bytes += kBytes[which];
  }
  return bytes;
}

}  // namespace flotilla::cli
