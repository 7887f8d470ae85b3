// Serves /v1/watch: each request opens a watch, whose responses leave as server-sent events. The
// next response is requested only once the last has been sent, so a slow reader delays only itself.
#ifndef FLOTILLA_SERVER_CORE_REST_WATCH_STREAMS_H_
#define FLOTILLA_SERVER_CORE_REST_WATCH_STREAMS_H_

#include <cstdint>
#include <map>
#include <memory>

#include "server/core/gateway/gateway.h"
#include "server/core/http/http_message.h"

namespace flotilla::v1 {
class WatchResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

class WatchHub;

// A process has one, which lives on the node's executor and outlives the HTTP endpoint.
class WatchStreams {
 public:
  // Both outlive this object.
  WatchStreams(WatchHub& hub, Gateway& gateway);
  ~WatchStreams();

  // A GuardedHandler.
  void Open(const HttpRequest& request, const std::shared_ptr<AuthContext>& auth,
            HttpResponder respond);

 private:
  class Reader;
  struct Stream;

  void Pull(uint64_t id);
  void Send(uint64_t id, v1::WatchResponse& response);
  void Fail(uint64_t id, const node::Error& why);

  WatchHub& hub_;
  Gateway& gateway_;
  std::map<uint64_t, std::unique_ptr<Stream>> streams_;
  uint64_t last_id_ = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_WATCH_STREAMS_H_
