#include "server/core/rest/watch_streams.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "flotilla/v1/watch.pb.h"
#include "node/api/errors.h"
#include "server/core/rest/json_reply.h"
#include "server/core/rest/watch_events.h"
#include "server/core/rest/watch_query.h"
#include "server/core/watch/watch_hub.h"

namespace flotilla::server {

namespace {

v1::WatchRequest WatchRequestOf(const WatchQuery& asked) {
  v1::WatchRequest request;
  request.set_key(asked.key);
  request.set_start_key(asked.start_key);
  request.set_end_key(asked.end_key);
  request.set_cursor(asked.cursor);
  request.set_initial_state(asked.initial_state);
  request.set_progress_interval_ms(asked.progress_interval_ms);
  return request;
}

// The watch waits until the budget has room for its events in JSON, and holds that room until they
// are sent. A third is for base64.
size_t GrowthInJson(std::string_view bytes) {
  size_t escapes = 0;
  for (const char c : bytes) {
    if (static_cast<unsigned char>(c) < ' ') escapes += 5;
    if (c == '"' || c == '\\') ++escapes;
  }
  return std::max(escapes, bytes.size() / 3);
}

// Once the head has been sent, the status can no longer tell of the error.
HttpReply EndOfEvents(const HttpError& error, bool has_begun) {
  return has_begun ? HttpReply{.body = FormatErrorEvent(error)} : ErrorReply(error);
}

}  // namespace

// The endpoint's hold on a stream, on any thread. The watch ends when the endpoint lets go.
class WatchStreams::Reader {
 public:
  Reader(WatchStreams& owner, uint64_t id) : owner_(owner), id_(id) {}
  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;
  ~Reader() {
    owner_.gateway_.executor().Post([&owner = owner_, id = id_] { owner.streams_.erase(id); });
  }

  void AskForMore() const {
    owner_.gateway_.executor().Post([&owner = owner_, id = id_] { owner.Pull(id); });
  }

 private:
  WatchStreams& owner_;
  const uint64_t id_;
};

struct WatchStreams::Stream {
  std::unique_ptr<Watch> watch;
  HttpResponder respond;
  EventOptions options;
  std::string user;
  bool has_begun = false;
  std::weak_ptr<Reader> reader;  // once it has begun
};

WatchStreams::WatchStreams(WatchHub& hub, Gateway& gateway) : hub_(hub), gateway_(gateway) {}

WatchStreams::~WatchStreams() = default;

void WatchStreams::Open(const HttpRequest& request, const std::shared_ptr<AuthContext>& auth,
                        HttpResponder respond) {
  const absl::StatusOr<WatchQuery> asked = ParseWatchQuery(request);
  if (!asked.ok()) {
    return respond([error = ToHttpError(false, node::InvalidRequest(asked.status()))] {
      return ErrorReply(error);
    });
  }
  streams_[++last_id_] = std::make_unique<Stream>(
      Stream{.watch = hub_.Open(WatchRequestOf(*asked), auth, nullptr, GrowthInJson),
             .respond = std::move(respond),
             .options = {.keys_only = asked->keys_only},
             .user = auth->user()});
  Pull(last_id_);
}

void WatchStreams::Pull(uint64_t id) {
  const auto stream = streams_.find(id);
  if (stream == streams_.end()) return;
  stream->second->watch->Next([this, id](const node::Error& error, v1::WatchResponse& response) {
    if (!error.ok()) return Fail(id, error);
    Send(id, response);
  });
}

void WatchStreams::Send(uint64_t id, v1::WatchResponse& response) {
  Stream& stream = *streams_.at(id);
  const bool has_begun = std::exchange(stream.has_begun, true);
  std::shared_ptr<Reader> reader =
      has_begun ? stream.reader.lock() : std::make_shared<Reader>(*this, id);
  if (reader == nullptr) return;
  stream.reader = reader;
  const EventOptions options = stream.options;
  stream.options.was_synced = response.synced();
  // The responder's wrappers copy the function.
  const auto shared = std::make_shared<const v1::WatchResponse>(std::move(response));
  stream.respond([reader = std::move(reader), shared, options, user = stream.user] {
    HttpReply part{.body = FormatEvents(*shared, options), .content_type = "text/event-stream"};
    // Keeps nginx from collecting the events in its buffer.
    part.headers["X-Accel-Buffering"] = "no";
    part.ask_for_more = [reader] { reader->AskForMore(); };
    part.user = user;
    return part;
  });
}

void WatchStreams::Fail(uint64_t id, const node::Error& why) {
  const Stream& stream = *streams_.at(id);
  stream.respond([error = ToHttpError(false, why), has_begun = stream.has_begun] {
    return EndOfEvents(error, has_begun);
  });
  streams_.erase(id);
}

}  // namespace flotilla::server
