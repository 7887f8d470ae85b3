// SIGTERM and SIGINT request a graceful stop at any time, including during startup. A second
// request or an overdue stop ends the process at once. Other signals that users or terminals
// commonly send leave it running.
#ifndef FLOTILLA_SERVER_PROCESS_SIGNALS_H_
#define FLOTILLA_SERVER_PROCESS_SIGNALS_H_

#include <atomic>
#include <csignal>

#include "absl/base/thread_annotations.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "server/process/logging/json_logger.h"

namespace flotilla::server {

// Call this before starting any thread; otherwise those threads would receive the signals.
void PrepareSignals();

class StopSignals {
 public:
  // Watches from now on, until the process ends. `overdue` counts from the first signal, without
  // the time in which the process was suspended.
  StopSignals(Duration overdue, JsonLogger& logger);
  // Marks the node as serving. Before that there is nothing to hand over, so a stop ends the
  // process at once.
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
