// From the responses of a watch to server-sent events (docs/http.md). Thread-safe.
#ifndef FLOTILLA_SERVER_CORE_REST_WATCH_EVENTS_H_
#define FLOTILLA_SERVER_CORE_REST_WATCH_EVENTS_H_

#include <string>

#include "server/core/rest/json_reply.h"

namespace flotilla::v1 {
class WatchResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

struct EventOptions {
  bool keys_only = false;
  // The response before this one had a cursor.
  bool was_synced = false;
};

// Never returns an empty text. It may take milliseconds, so keep it off the node's executor.
std::string FormatEvents(const v1::WatchResponse& response, EventOptions options);
std::string FormatErrorEvent(const HttpError& error);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_WATCH_EVENTS_H_
