#include "cli/io/password_prompt.h"

#include <termios.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <iostream>

namespace flotilla::cli {

namespace {

constexpr std::array kPromptSignals = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGCONT};

// Set before the handler is installed, and constant while it is.
termios echoing_mode;
termios hiding_mode;
std::array<struct sigaction, kPromptSignals.size()> former_actions;

void RestoreTerminalAndSignals() {
  for (size_t i = 0; i < kPromptSignals.size(); ++i) {
    sigaction(kPromptSignals[i], &former_actions[i], nullptr);
  }
  tcsetattr(STDIN_FILENO, TCSANOW, &echoing_mode);
}

void OnSignalDuringPrompt(int number) {
  if (number == SIGCONT) {
    // The shell has switched the echo on while the process was suspended.
    tcsetattr(STDIN_FILENO, TCSANOW, &hiding_mode);
    return;
  }
  RestoreTerminalAndSignals();
  (void)raise(number);
}

}  // namespace

std::string PromptForPassword(const std::string& prompt) {
  tcgetattr(STDIN_FILENO, &echoing_mode);
  hiding_mode = echoing_mode;
  hiding_mode.c_lflag = (hiding_mode.c_lflag & ~ECHO) | ECHONL;
  for (size_t i = 0; i < kPromptSignals.size(); ++i) {
    sigaction(kPromptSignals[i], nullptr, &former_actions[i]);
  }
  struct sigaction action {};
  action.sa_handler = OnSignalDuringPrompt;
  action.sa_flags = SA_RESTART;
  for (size_t i = 0; i < kPromptSignals.size(); ++i) {
    // A signal that the caller has ignored, as nohup does, stays ignored.
    if (former_actions[i].sa_handler != SIG_IGN) sigaction(kPromptSignals[i], &action, nullptr);
  }
  tcsetattr(STDIN_FILENO, TCSANOW, &hiding_mode);
  std::cerr << prompt << std::flush;
  std::string password;
  // The user may have ended an earlier input, such as a transaction, with Ctrl-D.
  std::cin.clear();
  // Ctrl-D ends the input without echoing a line end.
  if (!std::getline(std::cin, password)) std::cerr << "\n";
  RestoreTerminalAndSignals();
  return password;
}

}  // namespace flotilla::cli
