#include "server/core/rest/watch_events.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "flotilla/v1/watch.pb.h"
#include "server/core/rest/key_reply.h"

namespace flotilla::server {

namespace {

// Leaves the event open, so that an id can follow.
void BeginEvent(std::string& text, absl::string_view name, absl::string_view json) {
  absl::StrAppend(&text, text.empty() ? "" : "\n", "event: ", name, "\ndata: ", json, "\n");
}

const char* EventNameOf(v1::WatchEvent::Type type) {
  if (type == v1::WatchEvent::TYPE_PUT) return "put";
  return type == v1::WatchEvent::TYPE_DELETE ? "delete" : "expire";
}

std::string LagJson(const v1::WatchResponse& response) {
  return response.has_lag_ms() ? absl::StrCat("{\"lag_ms\":", response.lag_ms(), "}") : "{}";
}

}  // namespace

std::string FormatEvents(const v1::WatchResponse& response, EventOptions options) {
  std::string text;
  if (response.reset()) BeginEvent(text, "reset", "{}");
  for (const v1::WatchEvent& event : response.events()) {
    const bool has_value = event.type() == v1::WatchEvent::TYPE_PUT && !options.keys_only;
    BeginEvent(text, EventNameOf(event.type()), RowJson(event.row(), /*keys_only=*/!has_value));
  }
  if (response.synced() && (response.reset() || !options.was_synced))
    BeginEvent(text, "synced", LagJson(response));
  if (response.partial()) BeginEvent(text, "partial", "{}");
  if (text.empty()) BeginEvent(text, "progress", LagJson(response));
  // On an earlier event, the cursor would skip the later ones if the connection broke in between.
  if (!response.cursor().empty())
    absl::StrAppend(&text, "id: ", absl::WebSafeBase64Escape(response.cursor()), "\n");
  text += '\n';
  return text;
}

std::string FormatErrorEvent(const HttpError& error) {
  // The body ends its line.
  return absl::StrCat("event: error\ndata: ", ErrorReply(error).body, "\n");
}

}  // namespace flotilla::server
