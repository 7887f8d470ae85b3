// The one thread of a client: it waits on a gRPC completion queue and is the executor that the core
// lives on, so that an answer goes from the socket to the waiting caller without a hand-off.
//
// A lone blocking call would still wake two threads. So while there are only such calls, the thread
// is parked, and each caller runs the loop itself. Any other work brings the thread back.
#ifndef FLOTILLA_CLIENT_SHELL_GRPC_EVENT_LOOP_H_
#define FLOTILLA_CLIENT_SHELL_GRPC_EVENT_LOOP_H_

#include <atomic>
#include <map>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/mutex.h"
#include <grpcpp/alarm.h>
#include <grpcpp/completion_queue.h>

namespace flotilla::client {

// What a tag of the completion queue points to.
class CompletionEvent {
 public:
  virtual void OnCompletion(bool ok) = 0;

 protected:
  ~CompletionEvent() = default;
};

// Post and Wake are thread-safe; all else happens on the loop's thread.
class GrpcEventLoop final : public Executor {
 public:
  // `turn` runs on the loop's thread, once after every Wake and before it sleeps. The clock
  // outlives the loop. The thread begins with Start. `is_nearly_idle` says that at most one call is
  // pending.
  GrpcEventLoop(const Clock& clock, Task turn, absl::AnyInvocable<bool()> is_nearly_idle = nullptr);
  // Precondition: Stop was called, or Start was not.
  ~GrpcEventLoop() override;

  void Start();
  // Runs turns and tasks until none is wanted, then `last`, and joins the thread. Continuations
  // that keep starting each other are discarded after a while. After `last`, every operation that
  // holds a tag must be cancelled. It may complete on any thread after the loop is gone.
  void Stop(Task last);

  // Whether the calling thread runs this loop at the moment. Thread-safe.
  bool IsCurrent() const;

  // Makes a turn happen soon. Cheap while the thread is busy.
  void Wake();

  // Lets the thread park after this turn. Call it on the loop, and only if nothing is pending that
  // could run a callback of the program.
  void AllowParking() { may_park_ = true; }
  // If the thread is parked, runs `start` and then the loop on the calling thread, until `is_done`
  // or until another thread brings work. Otherwise returns false. Thread-safe.
  bool RunOnThisThread(absl::FunctionRef<void()> start, absl::FunctionRef<bool()> is_done);

  void Post(Task task) override;
  TimerId PostAt(MonoTime when, Task task) override;
  void Cancel(TimerId timer) override;

  grpc::CompletionQueue& queue() { return *queue_; }

 private:
  class WakeUp final : public CompletionEvent {
   public:
    explicit WakeUp(GrpcEventLoop& loop) : loop_(loop) {}
    void OnCompletion(bool) override { loop_.alarm_set_.store(false); }

   private:
    GrpcEventLoop& loop_;
  };

  void Run();
  void FinishWork();
  void Park();
  void Recall() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Drain();
  void RunPosted();
  void RunTimers();
  // Waits for an event, at most until the next timer, and handles all that are there.
  // `work_time` is how long the calls and timers before it have taken.
  void Poll(Duration work_time);
  gpr_timespec NextDeadline() const;

  const Clock& clock_;
  Task turn_;
  absl::AnyInvocable<bool()> is_nearly_idle_;
  int skipped_polls_ = 0;
  std::unique_ptr<grpc::CompletionQueue> queue_ = std::make_unique<grpc::CompletionQueue>();
  std::thread thread_;
  Task last_;  // on the thread; set once it stops

  // Wake: the waker sets wanted_ and then looks at sleeping_, the sleeper the other way round, so
  // that at least one of them sees the other.
  std::atomic<bool> wanted_{false};
  std::atomic<bool> sleeping_{false};
  std::atomic<bool> alarm_set_{false};
  grpc::Alarm alarm_;
  WakeUp wake_up_{*this};

  Mutex mu_;
  std::vector<Task> posted_ ABSL_GUARDED_BY(mu_);

  bool may_park_ = false;
  // Written under the lock. Park sets it and then looks at wanted_, like a sleeper.
  std::atomic<bool> is_parked_{false};
  CondVar unparked_;
  std::thread::id borrower_ ABSL_GUARDED_BY(mu_);  // runs the loop meanwhile
  bool was_borrowed_ ABSL_GUARDED_BY(mu_) = false;

  using TimerKey = std::pair<MonoTime, TimerId>;
  std::map<TimerKey, Task> timers_;
  std::map<TimerId, MonoTime> timer_times_;
  TimerId next_timer_ = 1;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_GRPC_EVENT_LOOP_H_
