// The command that runs under a lock, with all the processes that descend from it.
#ifndef FLOTILLA_CLI_COORDINATION_JOB_H_
#define FLOTILLA_CLI_COORDINATION_JOB_H_

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"

namespace flotilla::cli {

// The command leads a process group, and gets the terminal once it tries to use it. Its parent is
// a watchdog (watchdog.h), which kills the job at its deadline, or when this process dies.
class Job {
 public:
  Job() = default;
  // Takes the terminal back. The job has ended by then, or was never started.
  ~Job();
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;

  // Searches PATH for the first word. `variable`, as in "NAME=value", is added to the environment.
  // The deadline is a time of PosixClock. Returns 0 or an error number.
  int Start(std::vector<std::string> words, std::string variable, MonoTime deadline);
  // Moves the deadline, unless that would bring it forward.
  void ExtendTo(MonoTime deadline);
  // Once the job has ended, returns the command's exit code, or 128 plus the signal that ended it.
  // A job that was not interrupted may leave daemons behind: processes in another session.
  std::optional<int> Poll();
  // A process that the job waits for although the command has exited; 0 if none is known.
  pid_t awaited() const { return awaited_; }
  // A signal that asks for the end goes to all processes, and any other to the command's group.
  // Wakes those that are stopped, so that they see it.
  void Signal(int number);
  // Sends SIGTERM to all processes, and SIGKILL to those that are left after `grace`.
  void Stop(std::chrono::milliseconds grace);

 private:
  int StartWatchdog(char** words, char** environment);
  void ReapWatchdog(int wait_options);
  void TakeReports();
  bool HasOnlyDaemons();
  void OfferTerminal();
  void TakeTerminalBack();

  pid_t watchdog_ = 0;  // 0 once it is reaped, and the job has ended
  pid_t command_ = 0;   // also the id of its group
  pid_t awaited_ = 0;
  int reports_ = -1;
  int timer_ = -1;  // shared with the watchdog
  MonoTime deadline_{};
  std::optional<int> exit_code_;  // of the command
  bool is_interrupted_ = false;   // a signal has asked for the end, or has ended the command
  bool has_sent_sigterm_ = false;
  bool wants_terminal_ = false;
  int terminal_ = -1;  // open from the command's first attempt to use it
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_JOB_H_
