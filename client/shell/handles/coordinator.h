// Connects the handles of watches, leases and locks, which any thread may use, to their logic on
// the client's executor. Client and FakeKvClient each have one.
//
// Handles share ownership of the coordinator, so it outlives its client. After Close it refuses all
// work, and no longer touches the client. In the child of a fork it acts as if it were closed.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_COORDINATOR_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_COORDINATOR_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/mutex.h"
#include "client/calls/result_as.h"
#include "client/coordination/call_runner.h"
#include "client/coordination/watch_router.h"
#include "client/shell/handles/forks.h"
#include "flotilla/export.h"
#include "flotilla/future.h"
#include "flotilla/lock.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

// A watch, a lease or a wait for a lock, while it runs on the executor.
class Activity {
 public:
  virtual ~Activity() = default;
  // Ends the activity, which must call Coordinator::Remove.
  virtual void Stop(const Status& why) = 0;
};

// The exported methods are those that the fake client needs, which is a library of its own.
class Coordinator {
 public:
  // What the client provides. All but the clock and `drive` must last only until Close has returned
  // and the executor has run its queued tasks.
  struct Host {
    std::shared_ptr<const Clock> clock;
    Executor* executor = nullptr;
    // Starts a call on the executor.
    client::CallRunner execute;
    // Starts a call from any thread. It may refuse the call at once, but runs no other callback.
    client::CallRunner submit;
    client::WatchChannel* watch_channel = nullptr;
    client::WatchRouterOptions watch_router;
    std::chrono::milliseconds default_timeout{0};
    // Set for an executor without a thread, whose clock stands still: runs its queued tasks.
    std::function<void()> drive;
  };

  FLOTILLA_EXPORT explicit Coordinator(Host host);
  // A coordinator without a client, which refuses all work with `why`.
  explicit Coordinator(Status why);
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;
  FLOTILLA_EXPORT ~Coordinator();

  // Stops all activities, and waits up to `limit` for pending revocations, so that a lock whose
  // handle was destroyed is free soon. Call it once, and not on the executor.
  FLOTILLA_EXPORT void Close(Duration limit);

  // Thread-safe.
  MonoTime Now() const { return host_.clock->Now(); }
  // `timeout`, or the client's default.
  Duration TimeoutOr(std::chrono::milliseconds timeout) const;
  FLOTILLA_EXPORT const Status& closed_status() const;
  // If this is true, a handle must not take any of its locks.
  bool is_inherited() const { return process_.is_inherited(); }
  // Runs task(true) on the executor, or task(false) at once after Close.
  void Post(absl::AnyInvocable<void(bool on_executor)> task);
  // Counts the clean-up calls that Close waits for.
  void CountPending(int change);
  void Submit(client::Call call);
  template <typename T>
  Future<StatusOr<T>> Submit(client::Operation operation, Duration timeout, std::string traceparent,
                             ReadLevel level = ReadLevel::kLinearizable);
  static const std::shared_ptr<CancellationState>& StateOf(const Cancellation& cancellation) {
    return cancellation.state_;
  }

  // On the executor.
  const Clock& clock() const { return *host_.clock; }
  Executor& executor() { return *host_.executor; }
  client::WatchRouter& watch_router() { return *watch_router_; }
  client::CallRunner runner() {
    return [this](client::Call call) { Execute(std::move(call)); };
  }
  void Execute(client::Call call);
  // Keeps the activity alive until Remove, and returns its id. Returns 0 once Close has begun.
  uint64_t Add(std::shared_ptr<Activity> activity);
  // Ignores an id that is not there.
  void Remove(uint64_t id) { activities_.erase(id); }

 private:
  void StopActivities();

  const Host host_;
  const Status closed_status_;
  const client::ForkMark process_{};

  std::unique_ptr<client::WatchRouter> watch_router_;
  std::map<uint64_t, std::shared_ptr<Activity>> activities_;
  uint64_t next_id_ = 1;
  bool stopping_ = false;

  Mutex mu_;
  CondVar none_pending_;
  int pending_ ABSL_GUARDED_BY(mu_) = 0;  // what Close waits for
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
};

template <typename T>
Future<StatusOr<T>> Coordinator::Submit(client::Operation operation, Duration timeout,
                                        std::string traceparent, ReadLevel level) {
  Promise<StatusOr<T>> promise;
  Future<StatusOr<T>> future = promise.future();
  client::Call call;
  call.operation = std::move(operation);
  call.level = level;
  call.deadline = Now() + timeout;
  call.traceparent = std::move(traceparent);
  call.done = [promise = std::move(promise)](StatusOr<client::Result> result) mutable {
    promise.set(client::ResultAs<T>(std::move(result)));
  };
  Submit(std::move(call));
  return future;
}

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_COORDINATOR_H_
