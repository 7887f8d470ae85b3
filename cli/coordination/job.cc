#include "cli/coordination/job.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <string_view>
#include <thread>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "base/check.h"
#include "cli/coordination/process_tree.h"
#include "cli/coordination/watchdog.h"

namespace flotilla::cli {

namespace {

std::vector<char*> EnvironmentWith(std::string& variable) {
  const std::string name = variable.substr(0, variable.find('=') + 1);
  std::vector<char*> entries = {variable.data()};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    if (!std::string_view(*entry).starts_with(name)) entries.push_back(*entry);
  }
  entries.push_back(nullptr);
  return entries;
}

void SignalAndWake(pid_t target, int number) {
  kill(target, number);
  kill(target, SIGCONT);
}

}  // namespace

Job::~Job() {
  TakeTerminalBack();
  if (watchdog_ != 0) {
    // Otherwise it would kill the daemons when the socket closes.
    kill(watchdog_, SIGKILL);
    waitpid(watchdog_, nullptr, 0);
  }
  if (reports_ >= 0) close(reports_);
  if (timer_ >= 0) close(timer_);
}

int Job::Start(std::vector<std::string> words, std::string variable, MonoTime deadline) {
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  timer_ = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
  if (timer_ < 0) return errno;
  ExtendTo(deadline);
  // If the watchdog is killed, this process inherits the job.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  const int error = StartWatchdog(arguments.data(), EnvironmentWith(variable).data());
  if (error == 0 && recv(reports_, &command_, sizeof command_, 0) > 0) return 0;
  ReapWatchdog(0);
  return error != 0 ? error : ECHILD;
}

int Job::StartWatchdog(char** words, char** environment) {
  std::array<int, 2> sockets{};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets.data()) != 0) return errno;
  reports_ = sockets[0];
  const absl::Cleanup close_other_end = [&sockets] { close(sockets[1]); };
  std::array<int, 2> errors{};
  if (pipe2(errors.data(), O_CLOEXEC) != 0) return errno;
  WatchdogOptions options{.words = words,
                          .environment = environment,
                          .errors = errors[1],
                          .reports = sockets[1],
                          .timer = timer_};
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &options.signal_mask);
  const pid_t child = fork();
  if (child == 0) BecomeWatchdog(options);
  int error = child < 0 ? errno : 0;
  watchdog_ = std::max(child, 0);
  pthread_sigmask(SIG_SETMASK, &options.signal_mask, nullptr);
  close(errors[1]);
  // A successful exec closes the pipe, and the group exists by then.
  while (read(errors[0], &error, sizeof error) < 0 && errno == EINTR) {
  }
  close(errors[0]);
  return error;
}

void Job::ExtendTo(MonoTime deadline) {
  if (deadline <= deadline_) return;
  deadline_ = deadline;
  constexpr std::chrono::seconds kOneSecond{1};
  const Duration time = deadline.time_since_epoch();
  const itimerspec setting{.it_value = {time / kOneSecond, (time % kOneSecond).count()}};
  FLOTILLA_CHECK(timerfd_settime(timer_, TFD_TIMER_ABSTIME, &setting, nullptr) == 0);
}

std::optional<int> Job::Poll() {
  ReapWatchdog(WNOHANG);
  TakeReports();
  if (watchdog_ == 0) return exit_code_.value_or(128 + SIGKILL);
  if (!exit_code_.has_value()) {
    if (wants_terminal_) OfferTerminal();
    return std::nullopt;
  }
  // A shell's background processes ignore Ctrl-C, so this process takes it and sends SIGTERM.
  TakeTerminalBack();
  if (is_interrupted_ && !has_sent_sigterm_) Signal(SIGTERM);
  return !is_interrupted_ && HasOnlyDaemons() ? exit_code_ : std::nullopt;
}

void Job::ReapWatchdog(int wait_options) {
  int ending = 0;
  if (watchdog_ == 0 || waitpid(watchdog_, &ending, wait_options) != watchdog_) return;
  watchdog_ = 0;
  if (WIFSIGNALED(ending)) KillDescendants();
}

void Job::TakeReports() {
  int ending = 0;
  while (recv(reports_, &ending, sizeof ending, MSG_DONTWAIT) > 0) {
    if (WIFEXITED(ending)) {
      exit_code_ = WEXITSTATUS(ending);
    } else if (WIFSIGNALED(ending)) {
      exit_code_ = 128 + WTERMSIG(ending);
      is_interrupted_ = true;
    } else if (WSTOPSIG(ending) == SIGTSTP) {
      // After Ctrl-Z the shell would not get the terminal back, because this process still runs.
      kill(-command_, SIGCONT);
    } else if (WSTOPSIG(ending) != SIGSTOP) {
      wants_terminal_ = true;
    }
  }
}

bool Job::HasOnlyDaemons() {
  const auto is_in_session = [](pid_t pid) { return getsid(pid) == getsid(0); };
  // Listing all processes is too expensive for every poll.
  if (awaited_ != 0 && is_in_session(awaited_)) return false;
  const std::vector<pid_t> left = DescendantsOf(watchdog_);
  // A process that has gone since may have started another.
  const auto found =
      std::ranges::find_if(left, [&](pid_t pid) { return is_in_session(pid) || getsid(pid) < 0; });
  awaited_ = found == left.end() ? 0 : *found;
  return awaited_ == 0;
}

// Handing it over from the start would take it from a pager in the same pipeline.
void Job::OfferTerminal() {
  if (terminal_ < 0) terminal_ = open("/dev/tty", O_RDWR | O_CLOEXEC);
  if (tcgetpgrp(terminal_) != getpgrp() || tcsetpgrp(terminal_, command_) != 0) return;
  wants_terminal_ = false;
  kill(-command_, SIGCONT);
}

void Job::TakeTerminalBack() {
  if (terminal_ < 0) return;
  // A shell may have passed the terminal on to a group that was killed with it.
  const pid_t owner = tcgetpgrp(terminal_);
  if (owner != command_ && (owner <= 1 || kill(-owner, 0) == 0 || errno != ESRCH)) return;
  // This process is in the background now, so the call would otherwise stop it.
  const auto former = std::signal(SIGTTOU, SIG_IGN);
  tcsetpgrp(terminal_, getpgrp());
  (void)std::signal(SIGTTOU, former);
  close(std::exchange(terminal_, -1));
}

void Job::Signal(int number) {
  if (watchdog_ == 0) return;
  const bool ends = number == SIGINT || number == SIGTERM || number == SIGHUP || number == SIGQUIT;
  is_interrupted_ |= ends;
  has_sent_sigterm_ |= number == SIGTERM;
  std::vector<pid_t> others = DescendantsOf(watchdog_);
  const size_t members = std::erase_if(others, [&](pid_t pid) { return getpgid(pid) == command_; });
  // The number of an empty group may have been reused.
  if (members > 0 || !exit_code_.has_value()) SignalAndWake(-command_, number);
  if (!ends) return;
  for (const pid_t pid : others) SignalAndWake(pid, number);
}

void Job::Stop(std::chrono::milliseconds grace) {
  Signal(SIGTERM);
  const auto end_of_grace = std::chrono::steady_clock::now() + grace;
  while (!Poll().has_value() && std::chrono::steady_clock::now() < end_of_grace) {
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  if (watchdog_ == 0) return;
  shutdown(reports_, SHUT_WR);
  kill(watchdog_, SIGCONT);
  ReapWatchdog(0);
}

}  // namespace flotilla::cli
