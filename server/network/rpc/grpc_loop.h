// The node's thread: an executor that also polls gRPC's sockets. A message goes from the socket to
// the node, and its answer back, without a hand-over (docs/decisions/0021-one-thread-polls.md).
//
// Nothing else in the process should wait on a completion queue or use gRPC's callback API: gRPC
// would give the polling to that thread.
#ifndef FLOTILLA_SERVER_NETWORK_RPC_GRPC_LOOP_H_
#define FLOTILLA_SERVER_NETWORK_RPC_GRPC_LOOP_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/posix/posix_executor.h"
#include "grpcpp/alarm.h"
#include "grpcpp/completion_queue.h"
#include "server/core/rpc/rpc_service.h"

namespace flotilla::server {

// Makes the tag of one gRPC operation on a loop's queue. The loop runs and deletes it.
inline Completion* Then(Completion done) { return new Completion(std::move(done)); }

class GrpcLoop final : private Poller {
 public:
  GrpcLoop(const Clock& clock, const std::string& name);
  // Precondition: all calls on the queue have ended.
  ~GrpcLoop() override;

  const Clock& clock() const { return clock_; }
  PosixExecutor& executor() { return executor_; }
  grpc::ServerCompletionQueue* queue() { return &queue_; }

  // Runs `accept`, which asks gRPC for one more call, now or after a look at the sockets. gRPC
  // reads those only when the queue is empty, so a backlog of calls would shut the peers out.
  void Admit(Task accept);

 private:
  class Queue : public grpc::ServerCompletionQueue {};

  void Poll(Duration limit) override;
  void Interrupt() override;
  void ReleaseHeld();
  // Returns whether a completion came by the deadline.
  bool RunNext(gpr_timespec deadline);

  const Clock& clock_;
  Queue queue_;
  int admitted_ = 0;  // since the sockets were last read
  int polls_held_ = 0;
  uint64_t lone_events_ = 0;  // since a second event was last found behind one
  std::vector<Task> held_;
  Mutex alarm_mu_;
  grpc::Alarm alarm_ ABSL_GUARDED_BY(alarm_mu_);
  // The alarm is on its way, and serves further interrupts too.
  std::atomic<bool> interrupted_ = false;
  // Declared last, because its thread uses the other members.
  PosixExecutor executor_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_RPC_GRPC_LOOP_H_
