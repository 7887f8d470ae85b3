// The server's end of one WatchMany stream, which carries many watches.
//
// A watch responds only while it has credit and the stream has room. So a slow consumer holds up
// only its own watch, and a client that reads nothing costs two messages, however many watches it
// has. Results that are ready together leave as one message.
#ifndef FLOTILLA_SERVER_CORE_GRPC_WATCH_MANY_STREAM_H_
#define FLOTILLA_SERVER_CORE_GRPC_WATCH_MANY_STREAM_H_

#include <memory>

#include "server/core/gateway/gateway.h"
#include "server/core/rpc/server_calls.h"
#include "server/core/watch/watch_hub.h"

namespace flotilla::server {

// The gateway and the hub outlive the call.
void StartWatchManyStream(Gateway& gateway, WatchHub& hub, std::shared_ptr<StreamRpc> rpc);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_WATCH_MANY_STREAM_H_
