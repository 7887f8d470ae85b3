#include "client/shell/grpc_event_loop.h"

#include <pthread.h>

#include <algorithm>
#include <cstdint>

#include "base/check.h"
#include "base/posix/posix_clock.h"
#include "client/shell/handles/blocking.h"
#include "client/shell/handles/continuations.h"
#include <grpc/support/time.h>

namespace flotilla::client {

namespace {

// Bounds one wait, so that the thread wakes periodically in any case.
constexpr Duration kLongestWait = std::chrono::seconds(10);
// After this many events the loop serves calls and timers again.
constexpr int kEventsPerTurn = 64;
constexpr int kSkippedPollsMax = 4;
constexpr Duration kLongTurn = std::chrono::milliseconds(4);
// A parked thread resumes once no caller has run the loop for this long.
constexpr Duration kLongestParking = std::chrono::milliseconds(50);
// How long Stop lets continuations start further calls.
constexpr Duration kLastCallsTime = std::chrono::milliseconds(250);
// How long Stop waits for cancelled operations.
constexpr Duration kDrainTime = std::chrono::milliseconds(200);

gpr_timespec After(Duration wait) {
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                      gpr_time_from_nanos(wait.count(), GPR_TIMESPAN));
}

// A program may call from a small thread, or from a fiber whose stack has an unknown size.
bool HasStackForGrpc() {
  constexpr size_t kNeededBytes = 256 << 10;
  thread_local void* lowest = nullptr;
  thread_local size_t size = 0;
  thread_local bool has_asked = false;
  if (pthread_attr_t thread;
      !std::exchange(has_asked, true) && pthread_getattr_np(pthread_self(), &thread) == 0) {
    pthread_attr_getstack(&thread, &lowest, &size);
    pthread_attr_destroy(&thread);
  }
  const uintptr_t left =
      reinterpret_cast<uintptr_t>(__builtin_frame_address(0)) - reinterpret_cast<uintptr_t>(lowest);
  return left >= kNeededBytes && left < size;
}

}  // namespace

GrpcEventLoop::GrpcEventLoop(const Clock& clock, Task turn,
                             absl::AnyInvocable<bool()> is_nearly_idle)
    : clock_(clock), turn_(std::move(turn)), is_nearly_idle_(std::move(is_nearly_idle)) {}

GrpcEventLoop::~GrpcEventLoop() { FLOTILLA_CHECK(!thread_.joinable()); }

void GrpcEventLoop::Start() {
  thread_ = std::thread([this] { Run(); });
}

void GrpcEventLoop::Stop(Task last) {
  Post([this, last = std::move(last)]() mutable { last_ = std::move(last); });
  thread_.join();
  // The caller shuts the queue down, rather than the loop's thread: Post may still be about to set
  // the alarm after `last` has run, and gRPC aborts if the queue is shut down by then.
  queue_->Shutdown();
  Drain();
}

// gRPC cannot cancel a write that a full socket has blocked, and ends it only when the connection
// times out. So a thread of its own waits for such a write.
void GrpcEventLoop::Drain() {
  const gpr_timespec deadline = After(kDrainTime);
  while (true) {
    void* tag = nullptr;
    bool ok = false;
    const auto next = queue_->AsyncNext(&tag, &ok, deadline);
    if (next == grpc::CompletionQueue::SHUTDOWN) return;
    if (next == grpc::CompletionQueue::GOT_EVENT) {
      static_cast<CompletionEvent*>(tag)->OnCompletion(ok);
    } else if (!alarm_set_.load()) {  // the alarm's tag must not outlive the loop
      break;
    }
  }
  std::thread([queue = std::move(queue_)] {
    void* tag = nullptr;
    bool ok = false;
    while (queue->Next(&tag, &ok)) static_cast<CompletionEvent*>(tag)->OnCompletion(ok);
  }).detach();
}

void GrpcEventLoop::Wake() {
  wanted_.store(true);
  if (is_parked_.load()) {
    {
      MutexLock lock(mu_);
      Recall();
    }
    // A borrower may have cleared it in between.
    wanted_.store(true);
  }
  if (!sleeping_.exchange(false)) return;
  // The previous alarm may still be on its way; then it serves for this wake-up too.
  if (alarm_set_.exchange(true)) return;
  alarm_.Set(queue_.get(), gpr_time_0(GPR_CLOCK_MONOTONIC),
             static_cast<CompletionEvent*>(&wake_up_));
}

void GrpcEventLoop::Post(Task task) {
  {
    MutexLock lock(mu_);
    posted_.push_back(std::move(task));
    Recall();
  }
  Wake();
}

TimerId GrpcEventLoop::PostAt(MonoTime when, Task task) {
  const TimerId id = next_timer_++;
  timers_.emplace(TimerKey{when, id}, std::move(task));
  timer_times_.emplace(id, when);
  return id;
}

void GrpcEventLoop::Cancel(TimerId timer) {
  auto found = timer_times_.find(timer);
  if (found == timer_times_.end()) return;
  timers_.erase(TimerKey{found->second, timer});
  timer_times_.erase(found);
}

void GrpcEventLoop::Run() {
  const internal::ScopedNoWaiting no_waiting;
  const ScopedEventLoop running(*this);
  while (true) {
    const MonoTime began_at = clock_.Now();
    wanted_.store(false);
    turn_();
    RunPosted();
    RunTimers();
    if (last_ != nullptr) return FinishWork();
    std::exchange(may_park_, false) ? Park() : Poll(clock_.Now() - began_at);
  }
}

void GrpcEventLoop::FinishWork() {
  const MonoTime limit = clock_.Now() + kLastCallsTime;
  while (wanted_.exchange(false)) {
    if (clock_.Now() >= limit) ScopedEventLoop::DiscardContinuations();
    turn_();
    RunPosted();
  }
  std::exchange(last_, nullptr)();
}

bool GrpcEventLoop::IsCurrent() const { return ScopedEventLoop::current() == this; }

void GrpcEventLoop::Park() {
  MutexLock lock(mu_);
  is_parked_.store(true);
  if (wanted_.load() || !posted_.empty()) is_parked_.store(false);
  while (is_parked_.load() || borrower_ != std::thread::id()) {
    unparked_.WaitFor(mu_, kLongestParking);
    if (!std::exchange(was_borrowed_, false) && borrower_ == std::thread::id())
      is_parked_.store(false);
  }
}

void GrpcEventLoop::Recall() {
  if (borrower_ != std::this_thread::get_id() && is_parked_.exchange(false)) unparked_.NotifyOne();
}

bool GrpcEventLoop::RunOnThisThread(absl::FunctionRef<void()> start,
                                    absl::FunctionRef<bool()> is_done) {
  if (!is_parked_.load() || !HasStackForGrpc()) return false;
  {
    MutexLock lock(mu_);
    if (!is_parked_.load() || borrower_ != std::thread::id()) return false;
    borrower_ = std::this_thread::get_id();
    was_borrowed_ = true;
  }
  const ScopedEventLoop running(*this);
  start();
  while (!is_done()) {
    wanted_.store(false);
    if (!is_parked_.load()) break;
    RunPosted();
    RunTimers();
    if (!is_done()) Poll(Duration(0));
  }
  MutexLock lock(mu_);
  borrower_ = std::thread::id();
  if (!is_parked_.load()) unparked_.NotifyOne();
  return true;
}

void GrpcEventLoop::RunPosted() {
  std::vector<Task> tasks;
  {
    MutexLock lock(mu_);
    // The tasks of other threads may call back into the program.
    if (borrower_ != std::thread::id() && !is_parked_.load()) return;
    tasks.swap(posted_);
  }
  for (Task& task : tasks) task();
}

void GrpcEventLoop::RunTimers() {
  const MonoTime now = clock_.Now();
  while (!timers_.empty() && timers_.begin()->first.first <= now) {
    Task task = std::move(timers_.begin()->second);
    timer_times_.erase(timers_.begin()->first.second);
    timers_.erase(timers_.begin());
    task();
  }
}

gpr_timespec GrpcEventLoop::NextDeadline() const {
  if (timers_.empty()) return After(kLongestWait);
  const Duration wait = timers_.begin()->first.first - clock_.Now();
  return After(std::clamp(wait, Duration(0), kLongestTimerWait));
}

// A poll without a wait lets gRPC serve only one socket, which often completes nothing. After a
// long turn the loop therefore keeps polling, or a new connection would time out in its handshake.
void GrpcEventLoop::Poll(Duration work_time) {
  // Each look at an empty queue is a system call, which pays only if there are calls to batch.
  const bool gathers = is_nearly_idle_ == nullptr || !is_nearly_idle_();
  if (!gathers && wanted_.load() && ++skipped_polls_ < kSkippedPollsMax) return;
  skipped_polls_ = 0;
  sleeping_.store(true);
  const bool busy = wanted_.load();
  gpr_timespec deadline = busy ? gpr_time_0(GPR_CLOCK_MONOTONIC) : NextDeadline();
  for (int events = 0; events < (gathers ? kEventsPerTurn : 1); ++events) {
    void* tag = nullptr;
    bool ok = false;
    const auto next = queue_->AsyncNext(&tag, &ok, deadline);
    sleeping_.store(false);
    if (next == grpc::CompletionQueue::GOT_EVENT) {
      static_cast<CompletionEvent*>(tag)->OnCompletion(ok);
    } else if (work_time < kLongTurn) {
      return;
    }
    deadline = gpr_time_0(GPR_CLOCK_MONOTONIC);
  }
}

}  // namespace flotilla::client
