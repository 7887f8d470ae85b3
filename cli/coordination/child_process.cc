#include "cli/coordination/child_process.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <string_view>
#include <thread>
#include <tuple>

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

// The parent has other threads, so this may not allocate or take a lock.
[[noreturn]] void BecomeCommand(pid_t parent, char** words, char** environment, int errors) {
  setpgid(0, 0);
  // A parent that is killed renews no lease, and cannot stop the command either.
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() == parent) execvpe(words[0], words, environment);
  const int error = errno;
  std::ignore = write(errors, &error, sizeof error);
  _exit(1);
}

}  // namespace

ChildProcess::~ChildProcess() {
  if (terminal_ < 0) return;
  if (tcgetpgrp(terminal_) == pid_) {
    // This process is in the background now, so the call would otherwise stop it.
    const auto former = std::signal(SIGTTOU, SIG_IGN);
    tcsetpgrp(terminal_, getpgrp());
    (void)std::signal(SIGTTOU, former);
  }
  close(terminal_);
}

int ChildProcess::Start(std::vector<std::string> words, std::string variable) {
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  std::vector<char*> environment = EnvironmentWith(variable);
  std::array<int, 2> errors{};
  if (pipe2(errors.data(), O_CLOEXEC) != 0) return errno;
  const pid_t parent = getpid();
  pid_ = fork();
  if (pid_ == 0) BecomeCommand(parent, arguments.data(), environment.data(), errors[1]);
  int error = pid_ < 0 ? errno : 0;
  close(errors[1]);
  // A successful exec closes the pipe, and the group exists by then.
  while (read(errors[0], &error, sizeof error) < 0 && errno == EINTR) {
  }
  close(errors[0]);
  if (error != 0 && pid_ > 0) waitpid(pid_, nullptr, 0);
  return error;
}

std::optional<int> ChildProcess::Poll() {
  int ending = 0;
  while (!exit_code_.has_value() && waitpid(pid_, &ending, WNOHANG | WUNTRACED) == pid_) {
    if (WIFEXITED(ending)) {
      exit_code_ = WEXITSTATUS(ending);
    } else if (WIFSIGNALED(ending)) {
      exit_code_ = 128 + WTERMSIG(ending);
    } else if (WSTOPSIG(ending) == SIGTSTP) {
      // After Ctrl-Z the shell would not get the terminal back, because this process still runs.
      kill(-pid_, SIGCONT);
    } else if (WSTOPSIG(ending) != SIGSTOP) {
      wants_terminal_ = true;
    }
  }
  if (wants_terminal_) OfferTerminal();
  return exit_code_;
}

// Handing it over from the start would take it from a pager in the same pipeline.
void ChildProcess::OfferTerminal() {
  if (terminal_ < 0) terminal_ = open("/dev/tty", O_RDWR | O_CLOEXEC);
  if (tcgetpgrp(terminal_) != getpgrp() || tcsetpgrp(terminal_, pid_) != 0) return;
  wants_terminal_ = false;
  kill(-pid_, SIGCONT);
}

void ChildProcess::Signal(int number) const {
  kill(-pid_, number);
  kill(-pid_, SIGCONT);
}

void ChildProcess::Stop(std::chrono::milliseconds grace) {
  Signal(SIGTERM);
  const auto deadline = std::chrono::steady_clock::now() + grace;
  while (std::chrono::steady_clock::now() < deadline) {
    if (Poll().has_value() && kill(-pid_, 0) != 0) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  Signal(SIGKILL);
  if (exit_code_.has_value()) return;
  // The child may have moved to another group.
  kill(pid_, SIGKILL);
  waitpid(pid_, nullptr, 0);
  exit_code_ = 128 + SIGKILL;
}

}  // namespace flotilla::cli
