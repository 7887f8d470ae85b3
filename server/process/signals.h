// SIGTERM and SIGINT ask for a graceful stop, at any time, during start too; when they ask again,
// or the stop takes too long, the process ends at once. What else people send to a server, or a
// terminal does, leaves it running.
#ifndef FLOTILLA_SERVER_PROCESS_SIGNALS_H_
#define FLOTILLA_SERVER_PROCESS_SIGNALS_H_

#include <atomic>
#include <csignal>

#include "absl/base/thread_annotations.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "server/logging/json_logger.h"

namespace flotilla::server {

// Before the process has threads: they would take the signals otherwise.
void PrepareSignals();

class StopSignals {
 public:
  // Watches from now on, until the process ends. `overdue` counts from the first signal, without
  // the time in which the process was suspended.
  StopSignals(Duration overdue, JsonLogger& logger);
  // The node serves. Until then there is nothing to hand over: a stop ends the process at once.
  void SetStarted() { started_ = true; }
  // Blocks until a stop was asked for.
  void Wait();

 private:
  void Watch();
  siginfo_t AwaitRequest();
  // False when the stop took too long.
  bool IsAskedAgain(const siginfo_t& first);
  void PassOver(const siginfo_t& info);

  const Duration overdue_;
  JsonLogger& logger_;
  std::atomic<bool> started_ = false;
  Mutex mu_;
  CondVar asked_changed_;
  bool asked_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_SIGNALS_H_
