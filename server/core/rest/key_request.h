// What a request to /v1/keys asks for (docs/console.md). The limits on keys and values are left to
// the request codec, which checks them for every port.
#ifndef FLOTILLA_SERVER_CORE_REST_KEY_REQUEST_H_
#define FLOTILLA_SERVER_CORE_REST_KEY_REQUEST_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "server/core/http/http_message.h"

namespace flotilla::server {

inline constexpr std::string_view kKeysPath = "/v1/keys";

// The value of If-Match or If-None-Match. An entity tag is a key's version.
struct EntityTag {
  std::optional<uint64_t> version;  // none: "*", which matches any

  bool Matches(uint64_t found) const { return version.value_or(found) == found; }
};

struct KeyRequest {
  enum class Kind { kGet, kPut, kDelete, kList };
  // The HTTP server stops waiting after 30 s, and the caller must learn the outcome before.
  static constexpr Duration kLongestTimeout = std::chrono::seconds(20);

  bool is_write() const { return kind == Kind::kPut || kind == Kind::kDelete; }

  Kind kind = Kind::kGet;
  std::string key;  // of a listing: the prefix
  std::string value;
  std::optional<EntityTag> if_match;
  std::optional<EntityTag> if_none_match;
  uint64_t ttl_ms = 0;      // 0: the key stays
  uint32_t timeout_ms = 0;  // 0: the node's default
  bool keeps_ttl = false;   // and the lease
  bool stale = false;
  bool raw = false;
  bool keys_only = false;
  bool snapshot = false;
  uint32_t limit = 100;
  std::string page_token;  // decoded
};

// Takes a GET, HEAD, PUT or DELETE of kKeysPath or below, and moves its body out. Fails with
// kInvalidArgument, also for a parameter or condition that it would otherwise have to ignore.
absl::StatusOr<KeyRequest> ParseKeyRequest(HttpRequest& request);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_KEY_REQUEST_H_
