// The threads on which gRPC runs our callbacks.
#ifndef FLOTILLA_SERVER_PEER_CALLBACK_THREADS_H_
#define FLOTILLA_SERVER_PEER_CALLBACK_THREADS_H_

namespace flotilla::server {

// Keeps gRPC's callback threads alive until the process exits. Thread-safe, and cheap after the
// first call.
//
// Otherwise gRPC 1.51 stops those threads whenever the last channel or server that used a callback
// is destroyed, and restarts them later. The destroying thread joins them and frees their queue. If
// it is a callback thread, it fails to join itself and then waits on freed memory ("assertion
// failed: prior > 0"; grpc/grpc#40213 looks like it). That can happen here, because a stream
// releases its channel at the end of its last callback.
void KeepCallbackThreads();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PEER_CALLBACK_THREADS_H_
