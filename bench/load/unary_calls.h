// Unary gRPC calls, spread over a number of connections. One thread polls one completion queue: of
// gRPC's client interfaces on Debian 12 this costs least per call, so a store is spared a slow
// generator.
#ifndef FLOTILLA_BENCH_LOAD_UNARY_CALLS_H_
#define FLOTILLA_BENCH_LOAD_UNARY_CALLS_H_

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "bench/load/store.h"
#include "google/protobuf/message_lite.h"
#include "grpcpp/completion_queue.h"
#include "grpcpp/generic/generic_stub.h"

namespace flotilla::bench {

// Returns a stub for each connection. They connect lazily.
std::vector<grpc::GenericStub> ConnectStubs(const std::vector<std::string>& endpoints,
                                            int connections);
bool ParseMessage(grpc::ByteBuffer& bytes, google::protobuf::MessageLite& message);

class UnaryCalls {
 public:
  // Connects lazily. A `timeout` of zero sets no deadline.
  UnaryCalls(const std::vector<std::string>& endpoints, int connections, Duration timeout);
  // All calls must have been answered.
  ~UnaryCalls();

  // Thread-safe. The response is received whole, and dropped unless `response` is set.
  void Start(const std::string& method, const google::protobuf::MessageLite& request,
             Store::Done done, google::protobuf::MessageLite* response = nullptr);

 private:
  void Poll();

  const Duration timeout_;
  std::vector<grpc::GenericStub> stubs_;
  std::atomic<size_t> next_stub_{0};
  grpc::CompletionQueue answers_;
  std::thread poller_;
};

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_UNARY_CALLS_H_
