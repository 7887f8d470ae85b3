#include "server/core/rest/watch_query.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "base/status_macros.h"
#include "server/core/access/key_set.h"
#include "server/core/rest/parameters.h"

namespace flotilla::server {

namespace {

// An empty cursor may be a script's unset variable, and starting afresh would skip changes.
bool DecodeEventId(std::string_view id, std::string& cursor) {
  return absl::WebSafeBase64Unescape(AbslView(id), &cursor) && !cursor.empty();
}

absl::Status TakeWatchParameter(const std::string& name, const std::string& text,
                                WatchQuery& asked) {
  if (name == "initial_state") return ParseSwitch(text, asked.initial_state);
  if (name == "keys_only") return ParseSwitch(text, asked.keys_only);
  if (name == "key") {
    asked.key = text;
  } else if (name == "prefix") {
    asked.start_key = text;
    asked.end_key = EndOfPrefix(text);
  } else if (name == "start_key") {
    asked.start_key = text;
  } else if (name == "end_key") {
    asked.end_key = text;
  } else if (name == "progress_interval") {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t millis, ParseMillis(text));
    asked.progress_interval_ms = static_cast<uint32_t>(std::min<uint64_t>(millis, UINT32_MAX));
  } else if (!DecodeEventId(text, asked.cursor)) {
    return absl::InvalidArgumentError("it must be the id of an event");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<WatchQuery> ParseWatchQuery(const HttpRequest& request) {
  const auto has = [&request](const char* name) { return request.query.values.contains(name); };
  const bool key_in_path = request.path.size() > kWatchPath.size();
  const bool choices[] = {key_in_path, has("key"), has("prefix"),
                          has("start_key") || has("end_key")};
  if (std::ranges::count(choices, true) > 1)
    return absl::InvalidArgumentError("a watch takes one key, one prefix or one range");
  if (request.has_unread_body || !request.body.empty())
    return absl::InvalidArgumentError("a watch has no body");
  WatchQuery asked;
  if (key_in_path) asked.key = request.path.substr(kWatchPath.size() + 1);
  FLOTILLA_RETURN_IF_ERROR(TakeParameters(request.query,
                                          {"key", "prefix", "start_key", "end_key", "initial_state",
                                           "cursor", "keys_only", "progress_interval"},
                                          [&asked](const auto& name, const auto& text) {
                                            return TakeWatchParameter(name, text, asked);
                                          }));
  if ((key_in_path || has("key")) && asked.key.empty())
    return absl::InvalidArgumentError("the key is empty; /v1/watch without a key watches all keys");
  // A client that reconnects repeats its URL, so the header is newer than the parameter.
  if (request.headers.contains("last-event-id") &&
      !DecodeEventId(request.Header("last-event-id"), asked.cursor)) {
    return absl::InvalidArgumentError("last-event-id must be the id of an event");
  }
  return asked;
}

}  // namespace flotilla::server
