#include "client/shell/handles/continuations.h"

#include <atomic>
#include <deque>
#include <exception>
#include <future>
#include <utility>

#include "client/shell/handles/forks.h"

namespace flotilla {

inline namespace client_v1 {
namespace internal {

// An exception on its way to the futures that its continuation has left unfilled.
class Thrown {
 public:
  Thrown(std::exception_ptr exception, bool needs_reader)
      : exception_(std::move(exception)), needs_reader_(needs_reader) {}
  Thrown(const Thrown&) = delete;
  Thrown& operator=(const Thrown&) = delete;
  ~Thrown() {
    if (!needs_reader_) return;
    // Within a handler, std::terminate prints the exception's type and message.
    try {
      std::rethrow_exception(exception_);
    } catch (...) {
      std::terminate();
    }
  }

  [[noreturn]] void Rethrow() {
    needs_reader_ = false;
    std::rethrow_exception(exception_);
  }

 private:
  const std::exception_ptr exception_;
  std::atomic<bool> needs_reader_;
};

}  // namespace internal
}  // namespace client_v1

namespace client {

namespace {

using internal::Continuation;
using internal::Thrown;
using Postponed = std::deque<std::unique_ptr<Continuation>>;

constexpr int kNestedContinuationsMax = 8;

// It has no destructor, because a global client is destroyed after the thread's variables.
struct ContinuationThread {
  int depth = 0;
  Executor* loop = nullptr;
  bool discards = false;
  Postponed* postponed = nullptr;  // owned; null while there are none
  // Set while a continuation that has thrown or was discarded is destroyed.
  const std::shared_ptr<Thrown>* cause = nullptr;
};

constinit thread_local ContinuationThread this_continuation_thread;

const std::exception_ptr& BrokenPromise() {
  static const auto* const kBroken = new std::exception_ptr(
      std::make_exception_ptr(std::future_error(std::future_errc::broken_promise)));
  return *kBroken;
}

std::shared_ptr<Thrown> ThrownOf(const std::exception_ptr& exception) {
  return std::make_shared<Thrown>(exception, /*needs_reader=*/exception != BrokenPromise());
}

// Returns null if the continuation has returned.
std::shared_ptr<Thrown> RunAndCatch(Continuation& continuation) {
  try {
    continuation.Run();
    return nullptr;
  } catch (...) {
    return ThrownOf(std::current_exception());
  }
}

void RunNested(ContinuationThread& thread, std::unique_ptr<Continuation> continuation) {
  ++thread.depth;
  const auto* const outer_cause = std::exchange(thread.cause, nullptr);
  const std::shared_ptr<Thrown> thrown =
      thread.discards ? ThrownOf(BrokenPromise()) : RunAndCatch(*continuation);
  if (thrown != nullptr) thread.cause = &thrown;
  continuation.reset();
  thread.cause = outer_cause;
  --thread.depth;
}

void Postpone(ContinuationThread& thread, std::unique_ptr<Continuation> continuation) {
  if (thread.postponed == nullptr) thread.postponed = new Postponed;
  thread.postponed->push_back(std::move(continuation));
  if (thread.loop == nullptr) return;
  thread.loop->Post([] {
    const ForkMark before;
    RunPostponedContinuation();
    before.AbortIfInherited();
  });
}

}  // namespace

void RunContinuation(std::unique_ptr<Continuation> continuation) {
  ContinuationThread& thread = this_continuation_thread;
  if (thread.depth >= kNestedContinuationsMax) return Postpone(thread, std::move(continuation));
  RunNested(thread, std::move(continuation));
  if (thread.depth > 0 || thread.loop != nullptr) return;
  while (thread.postponed != nullptr) RunPostponedContinuation();
}

bool RunPostponedContinuation() {
  ContinuationThread& thread = this_continuation_thread;
  if (thread.postponed == nullptr) return false;
  std::unique_ptr<Continuation> next = std::move(thread.postponed->front());
  thread.postponed->pop_front();
  if (thread.postponed->empty()) delete std::exchange(thread.postponed, nullptr);
  RunNested(thread, std::move(next));
  return true;
}

std::shared_ptr<Thrown> CauseOfUnfilledPromise() {
  if (this_continuation_thread.cause != nullptr) return *this_continuation_thread.cause;
  // The exception that unwinds the stack is reported by whoever catches it.
  return std::uncaught_exceptions() > 0 ? ThrownOf(BrokenPromise()) : nullptr;
}

void Rethrow(Thrown& thrown) { thrown.Rethrow(); }

ScopedEventLoop::ScopedEventLoop(Executor& loop)
    : outer_(std::exchange(this_continuation_thread.loop, &loop)) {}

ScopedEventLoop::~ScopedEventLoop() { this_continuation_thread.loop = outer_; }

const Executor* ScopedEventLoop::current() { return this_continuation_thread.loop; }

void ScopedEventLoop::DiscardContinuations() { this_continuation_thread.discards = true; }

}  // namespace client
}  // namespace flotilla
