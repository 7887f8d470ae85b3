// Lets a command finish a step, or give up a lock, before a signal ends the process.
#ifndef FLOTILLA_CLI_COORDINATION_CAUGHT_SIGNALS_H_
#define FLOTILLA_CLI_COORDINATION_CAUGHT_SIGNALS_H_

#include <chrono>
#include <csignal>
#include <initializer_list>
#include <optional>
#include <utility>
#include <vector>

namespace flotilla::cli {

// While the object lives, the signals are recorded instead of having their usual effect. A process
// has one such object at a time, which one thread uses.
class CaughtSignals {
 public:
  enum class Repeat : bool { kIsCaught, kHasUsualEffect };

  // A signal that the caller of the program has ignored, as nohup does, stays ignored. SIGCHLD is
  // always caught, because ignoring it discards a child's exit status.
  CaughtSignals(std::initializer_list<int> numbers, Repeat repeat = Repeat::kIsCaught);
  ~CaughtSignals();
  CaughtSignals(const CaughtSignals&) = delete;
  CaughtSignals& operator=(const CaughtSignals&) = delete;

  // Takes the oldest recorded signal, and waits up to `time` for one.
  std::optional<int> Take(std::chrono::milliseconds time = {});
  // Restores the usual effects, and then raises the signals that nobody has taken.
  void Deliver();

 private:
  void Restore();

  std::vector<std::pair<int, struct sigaction>> former_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_CAUGHT_SIGNALS_H_
