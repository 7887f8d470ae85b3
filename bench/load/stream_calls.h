// Streaming gRPC calls, spread over a number of connections. As in UnaryCalls, one thread polls one
// completion queue.
#ifndef FLOTILLA_BENCH_LOAD_STREAM_CALLS_H_
#define FLOTILLA_BENCH_LOAD_STREAM_CALLS_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "base/mutex.h"
#include "google/protobuf/message_lite.h"
#include "grpcpp/completion_queue.h"
#include "grpcpp/generic/generic_stub.h"

namespace flotilla::bench {

// Thread-safe.
class StreamCalls {
 public:
  // Both run on the polling thread. The end is reported only if the server has caused it.
  struct Receiver {
    std::function<void(grpc::ByteBuffer& message)> on_message;
    std::function<void(absl::Status)> on_end;
  };

  StreamCalls(const std::vector<std::string>& endpoints, int connections);
  // Cancels the streams.
  ~StreamCalls();

  // Returns the number of the stream, counted from 0.
  size_t Open(const std::string& method, Receiver receiver);
  // Messages that queue up leave in one packet.
  void Send(size_t stream, const google::protobuf::MessageLite& message);

 private:
  struct Stream;

  void Read(Stream& stream);
  void WriteNext(Stream& stream) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnWritten(Stream& stream, bool ok);
  void OnRead(Stream& stream, bool ok);

  std::vector<grpc::GenericStub> stubs_;
  grpc::CompletionQueue events_;
  Mutex mu_;
  std::vector<std::unique_ptr<Stream>> streams_ ABSL_GUARDED_BY(mu_);
  bool is_closing_ ABSL_GUARDED_BY(mu_) = false;
  std::thread poller_;
};

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_STREAM_CALLS_H_
