#include "cli/coordination/watchdog.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <tuple>

#include "cli/coordination/process_tree.h"

namespace flotilla::cli {

namespace {

// The only descriptors that the watchdog keeps. Its copies of the others would hold the CLI's
// connections open.
enum WatchdogDescriptor { kReportsFd, kTimerFd, kSignalsFd, kWatchdogFds };

[[noreturn]] void FailToStart(int errors) {
  const int error = errno;
  std::ignore = write(errors, &error, sizeof error);
  _exit(1);
}

[[noreturn]] void BecomeCommand(pid_t watchdog, const WatchdogOptions& options) {
  setpgid(0, 0);
  // The CLI and the watchdog may be killed together.
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  pthread_sigmask(SIG_SETMASK, &options.signal_mask, nullptr);
  if (getppid() == watchdog) execvpe(options.words[0], options.words, options.environment);
  FailToStart(options.errors);
}

// A stopped CLI reads nothing, and must not block the watchdog.
void ReportToCli(int number) {
  send(kReportsFd, &number, sizeof number, MSG_DONTWAIT | MSG_NOSIGNAL);
}

// Returns whether any child is left. Sets `command` to 0 once it has ended.
bool ReapChildren(pid_t& command) {
  while (true) {
    int status = 0;
    const pid_t child = waitpid(-1, &status, WNOHANG | WUNTRACED);
    if (child <= 0) return child == 0;
    if (child != command) continue;
    ReportToCli(status);
    if (!WIFSTOPPED(status)) command = 0;
  }
}

// A command that signals its parent means the CLI.
void RelaySignal(pid_t command, pid_t cli) {
  signalfd_siginfo taken{};
  if (read(kSignalsFd, &taken, sizeof taken) < 0 || taken.ssi_code != SI_USER) return;
  if (getpgid(static_cast<pid_t>(taken.ssi_pid)) == command && getppid() == cli) {
    kill(cli, static_cast<int>(taken.ssi_signo));
  }
}

void WatchOver(pid_t command, pid_t cli) {
  std::array<pollfd, kWatchdogFds> events = {
      {{kReportsFd, POLLIN, 0}, {kTimerFd, POLLIN, 0}, {kSignalsFd, POLLIN, 0}}};
  while (events[kReportsFd].revents == 0 && events[kTimerFd].revents == 0) {
    poll(events.data(), events.size(), -1);
    RelaySignal(command, cli);
    if (!ReapChildren(command)) return;
  }
  if (command != 0) kill(-command, SIGKILL);
  KillDescendants();
}

}  // namespace

void BecomeWatchdog(const WatchdogOptions& options) {
  // Whoever kills or stops the CLI by its group or its name must miss this process.
  setpgid(0, 0);
  prctl(PR_SET_NAME, "lock-watchdog");
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  sigset_t all;
  sigfillset(&all);
  const int signals = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
  if (signals < 0) FailToStart(options.errors);
  const pid_t cli = getppid();
  const pid_t self = getpid();
  const pid_t command = fork();
  if (command < 0) FailToStart(options.errors);
  if (command == 0) BecomeCommand(self, options);
  // The group must exist before it is killed, whichever process runs first.
  setpgid(command, command);
  dup2(options.reports, kReportsFd);
  dup2(options.timer, kTimerFd);
  dup2(signals, kSignalsFd);
  ReportToCli(command);
  closefrom(kWatchdogFds);
  WatchOver(command, cli);
  _exit(0);
}

}  // namespace flotilla::cli
