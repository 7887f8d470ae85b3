// Lets gRPC acknowledge a stream's small messages in steps of 64 KiB.
//
// gRPC 1.51 sends a window update for every message that the server reads, in a packet that wakes
// the sender for nothing. It has no setting for this. So the program defines the function by which
// gRPC sizes an update, and the dynamic linker prefers that to gRPC's own. It only ever grants more
// than gRPC would, so no stream can stall. A gRPC without that function is merely slower.
#ifndef FLOTILLA_SERVER_NETWORK_RPC_STREAM_WINDOW_H_
#define FLOTILLA_SERVER_NETWORK_RPC_STREAM_WINDOW_H_

#include <cstdint>

namespace flotilla::server {

// How often gRPC has found a small window update to be due on this thread. A test watches this.
uint64_t SmallWindowUpdates();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_RPC_STREAM_WINDOW_H_
