// How the HTTP port writes arbitrary bytes in JSON.
#ifndef FLOTILLA_SERVER_CORE_REST_JSON_BYTES_H_
#define FLOTILLA_SERVER_CORE_REST_JSON_BYTES_H_

#include <string>

#include "absl/strings/escaping.h"
#include "base/utf8.h"
#include "nlohmann/json.hpp"

namespace flotilla::server {

// For a key or a value. The CLI's JSON has the same form.
inline nlohmann::ordered_json JsonOfBytes(const std::string& bytes) {
  if (IsUtf8(bytes)) return bytes;
  return {{"base64", absl::Base64Escape(bytes)}};
}

// Returns one line without its end. Invalid UTF-8, as in an error message, is replaced.
inline std::string OneLine(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_JSON_BYTES_H_
