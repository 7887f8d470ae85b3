// The transport of watches: gRPC streams in the library (grpc_watch_channel.h), the store itself in
// the fake client. Everything runs on the client's executor.
#ifndef FLOTILLA_CLIENT_COORDINATION_WATCH_CHANNEL_H_
#define FLOTILLA_CLIENT_COORDINATION_WATCH_CHANNEL_H_

#include <chrono>
#include <memory>
#include <string>

#include "base/clock.h"
#include "flotilla/status.h"
#include "flotilla/types.h"
#include "flotilla/watch.h"

namespace flotilla::client {

inline constexpr std::chrono::milliseconds kDefaultProgressInterval = std::chrono::seconds(10);

struct WatchRequest {
  std::string key{};  // empty: the request is for `range`
  KeyRange range{};
  std::string cursor{};
  bool initial_state = false;
  std::chrono::milliseconds progress_interval = kDefaultProgressInterval;
};

struct WatchResponse {
  WatchBatch batch;
  // From the request's arrival at the node to the moment that batch.lag refers to.
  Duration elapsed{0};
};

// Never called from within a method of the stream or the channel.
class WatchStreamEvents {
 public:
  virtual void OnResponse(WatchResponse response) = 0;
  // The last event.
  virtual void OnEnd(const Status& why) = 0;

 protected:
  ~WatchStreamEvents() = default;
};

// Destroying a stream cancels it without further events, which is allowed inside its events too.
class WatchStream {
 public:
  virtual ~WatchStream() = default;
  // Asks for the next event. Precondition: the last event was OnResponse.
  virtual void Read() = 0;
};

class WatchChannel {
 public:
  virtual ~WatchChannel() = default;
  // The first event comes without a Read. `events` and the channel outlive the stream.
  virtual std::unique_ptr<WatchStream> Open(const std::string& endpoint,
                                            const WatchRequest& request,
                                            WatchStreamEvents& events) = 0;
  // Makes later streams use new connections. Open streams go on.
  virtual void RetireConnections() = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COORDINATION_WATCH_CHANNEL_H_
