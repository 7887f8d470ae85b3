// Bytes as text and back: readable wherever they are readable, lossless always.
#ifndef FLOTILLA_CLI_IO_TEXT_ENCODING_H_
#define FLOTILLA_CLI_IO_TEXT_ENCODING_H_

#include <optional>
#include <string>
#include <string_view>

#include "base/utf8.h"

namespace flotilla::cli {

// RFC 4648, with padding.
std::string ToBase64(std::string_view bytes);
// nullopt when malformed.
std::optional<std::string> FromBase64(std::string_view text);

// Returns a readable JSON string for valid UTF-8, and {"base64":"..."} for other bytes.
std::string ToJson(std::string_view bytes);

// For one field of a line: backslash, tab, line feed, carriage return and NUL as \\ \t \n \r \0.
std::string EscapeField(std::string_view bytes);
// nullopt for an unknown escape.
std::optional<std::string> UnescapeField(std::string_view text);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_TEXT_ENCODING_H_
