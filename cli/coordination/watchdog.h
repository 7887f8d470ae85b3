// The process between the CLI and the command that runs under a lock. A CLI that is killed or
// stopped renews no lease and cannot end the command, so the watchdog does that. It adopts the
// command's orphans, and exits with 0 once it has no descendants left.
#ifndef FLOTILLA_CLI_COORDINATION_WATCHDOG_H_
#define FLOTILLA_CLI_COORDINATION_WATCHDOG_H_

#include <csignal>

namespace flotilla::cli {

struct WatchdogOptions {
  // The command's arguments, environment and blocked signals.
  char** words = nullptr;
  char** environment = nullptr;
  sigset_t signal_mask{};
  // A pipe that gets an error number, or is closed once the command runs.
  int errors = -1;
  // A socket that gets the command's process id and then its wait statuses, each as one int.
  int reports = -1;
  // The watchdog kills all its descendants when this timer expires, or the CLI closes the socket.
  int timer = -1;
};

// Call it after fork, with all signals blocked. The parent has other threads, so it neither
// allocates nor takes a lock.
[[noreturn]] void BecomeWatchdog(const WatchdogOptions& options);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_WATCHDOG_H_
