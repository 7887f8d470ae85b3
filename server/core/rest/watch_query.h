// What a request to /v1/watch asks for (docs/http.md). The limits on keys and intervals, and the
// contents of the cursor, are left to the watch, which checks them for every port.
#ifndef FLOTILLA_SERVER_CORE_REST_WATCH_QUERY_H_
#define FLOTILLA_SERVER_CORE_REST_WATCH_QUERY_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/core/http/http_message.h"

namespace flotilla::server {

inline constexpr std::string_view kWatchPath = "/v1/watch";

// As v1::WatchRequest.
struct WatchQuery {
  std::string key;
  std::string start_key;
  std::string end_key;
  std::string cursor;  // decoded
  bool initial_state = false;
  uint32_t progress_interval_ms = 0;
  bool keys_only = false;
};

// Takes a GET or HEAD of kWatchPath or below. Fails with kInvalidArgument.
absl::StatusOr<WatchQuery> ParseWatchQuery(const HttpRequest& request);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_WATCH_QUERY_H_
