// The command that runs under a lock.
#ifndef FLOTILLA_CLI_COORDINATION_CHILD_PROCESS_H_
#define FLOTILLA_CLI_COORDINATION_CHILD_PROCESS_H_

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace flotilla::cli {

// The child leads a process group, so that signals also reach the processes that it starts. It gets
// the terminal once it tries to use it. It is killed if the thread that started it ends.
class ChildProcess {
 public:
  ChildProcess() = default;
  // Takes the terminal back. The child has ended by then, or was never started.
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  // Searches PATH for the first word. `variable`, as in "NAME=value", is added to the environment.
  // Returns 0 or an error number.
  int Start(std::vector<std::string> words, std::string variable);
  // Once the child has ended, returns its exit code, or 128 plus the signal that ended it.
  std::optional<int> Poll();
  // Sends a signal to the whole group, and wakes those that are stopped so that they see it.
  void Signal(int number) const;
  // Sends SIGTERM to the group, and SIGKILL to what is left of it after `grace`.
  void Stop(std::chrono::milliseconds grace);

 private:
  void OfferTerminal();

  pid_t pid_ = 0;  // also the id of the group
  std::optional<int> exit_code_;
  bool wants_terminal_ = false;
  int terminal_ = -1;  // open from the child's first attempt to use it
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_CHILD_PROCESS_H_
