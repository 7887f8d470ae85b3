// The thread of a client and all that runs on it. It takes calls from any thread, and hands them to
// a core.
//
// A second core has connections of its own, which carry only the renewals of leases that are slow
// behind the program's other calls. It connects at its first call.
#ifndef FLOTILLA_CLIENT_SHELL_RUNNING_CLIENT_H_
#define FLOTILLA_CLIENT_SHELL_RUNNING_CLIENT_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "base/posix/posix_clock.h"
#include "client/calls/result_as.h"
#include "client/calls/timeouts.h"
#include "client/client_core.h"
#include "client/shell/grpc_event_loop.h"
#include "client/shell/grpc_kv_channel.h"
#include "client/shell/grpc_watch_channel.h"
#include "client/shell/handles/coordinator.h"
#include "client/shell/known_cluster.h"
#include "client/shell/login.h"
#include "flotilla/client.h"

namespace flotilla::client {

class RunningClient {
 public:
  RunningClient(const ClientOptions& options, std::vector<std::string> endpoints, Login login);
  // Requires Close. Neither may be called on the client's thread.
  ~RunningClient();
  // Fails all pending and later calls. The loop keeps running to deliver those results.
  void Close();

  template <typename T>
  Future<StatusOr<T>> Execute(Operation operation, std::chrono::milliseconds timeout,
                              std::string traceparent, ReadLevel level = ReadLevel::kLinearizable) {
    Promise<StatusOr<T>> promise;
    Future<StatusOr<T>> future = promise.future();
    Call call;
    call.operation = std::move(operation);
    call.level = level;
    call.deadline = clock_.Now() + AtMostAYear(timeout.count() > 0 ? timeout : options_.timeout);
    call.traceparent = std::move(traceparent);
    call.done = [promise = std::move(promise)](StatusOr<Result> result) mutable {
      promise.set(ResultAs<T>(std::move(result)));
    };
    Start(call, [&future] { return future.ready(); });
    return future;
  }
  Future<Status> CloseSnapshot(KeyRange range, ScanOptions options);

  uint32_t database() const { return options_.database; }
  const Login& login() const { return login_; }
  const std::shared_ptr<internal::Coordinator>& coordinator();
  GrpcEventLoop& loop() { return loop_; }
  // The client whose blocking calls may run the loop on their own thread.
  void set_owner(const KvClient* owner) { owner_ = owner; }

 private:
  std::unique_ptr<ClientCore> NewCore();
  internal::Coordinator::Host CoordinationHost();
  void Start(Call& call, absl::FunctionRef<bool()> is_done);
  // These take the calls of leases and locks: from any thread, and on the loop's thread.
  void SubmitForLease(Call call);
  void ExecuteForLease(Call call);
  // Counts the call against `limit`, or answers it and returns false.
  bool Admit(Call& call, size_t limit);
  // `is_lone`: the call blocks its thread, and no other is pending.
  void Enqueue(Call call, bool is_lone = false);
  // On the loop's thread.
  void Turn();

  const ClientOptions options_;
  const Login login_;
  const std::vector<std::string> endpoints_;
  PosixClock clock_;
  GrpcEventLoop loop_;
  KnownCluster cluster_;  // on the loop's thread
  GrpcKvChannel channel_;
  GrpcWatchChannel watch_channel_;

  // On the loop's thread.
  std::unique_ptr<ClientCore> core_ = NewCore();
  std::unique_ptr<ClientCore> renewal_core_ = NewCore();
  const std::shared_ptr<internal::Coordinator> coordinator_;

  std::atomic<size_t> pending_bytes_{0};
  Mutex mu_;
  std::deque<std::vector<Call>> inbox_ ABSL_GUARDED_BY(mu_);  // an element for each turn
  // An element that grew from nothing would move each of its calls once more.
  size_t calls_in_last_turn_ ABSL_GUARDED_BY(mu_) = 0;
  bool expects_lone_call_ ABSL_GUARDED_BY(mu_) = false;
  // Watches, leases and locks need the loop's thread while no call is pending.
  bool has_coordinated_ ABSL_GUARDED_BY(mu_) = false;
  const KvClient* owner_ = nullptr;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_RUNNING_CLIENT_H_
