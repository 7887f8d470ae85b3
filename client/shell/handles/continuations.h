// Runs the continuations of futures, within a bounded stack.
//
// A continuation may start a call that is refused at once, whose continuation does the same, and so
// on without end. So one that would be nested deeply is postponed. A client's thread gives it to
// its event loop, which serves the connections in between. Any other thread runs it once the outer
// continuations have returned. A thread that waits for a future runs it at once.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_CONTINUATIONS_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_CONTINUATIONS_H_

#include <memory>

#include "base/executor.h"
#include "flotilla/future.h"

namespace flotilla::client {

void RunContinuation(std::unique_ptr<internal::Continuation> continuation);
// Runs one that this thread has postponed, and returns false if there is none.
bool RunPostponedContinuation();

// The exception for a promise that is destroyed unfilled, or null if nothing excuses that.
std::shared_ptr<internal::Thrown> CauseOfUnfilledPromise();
[[noreturn]] void Rethrow(internal::Thrown& thrown);

// While it exists, this thread runs the event loop of a client.
class ScopedEventLoop {
 public:
  explicit ScopedEventLoop(Executor& loop);
  ScopedEventLoop(const ScopedEventLoop&) = delete;
  ScopedEventLoop& operator=(const ScopedEventLoop&) = delete;
  ~ScopedEventLoop();

  // The loop that this thread runs, or null.
  static const Executor* current();
  // From now on this thread destroys continuations without running them. Their futures throw
  // std::future_error.
  static void DiscardContinuations();

 private:
  Executor* const outer_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_CONTINUATIONS_H_
