#include "cli/coordination/caught_signals.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <tuple>

#include "base/check.h"

namespace flotilla::cli {

namespace {

// A handler may run on any of the client's threads, also just after it was removed. So it writes to
// a pipe that is never closed.
std::array<int, 2> signal_pipe = {-1, -1};

void RecordSignal(int number) {
  const int saved_errno = errno;
  const auto byte = static_cast<unsigned char>(number);
  std::ignore = write(signal_pipe[1], &byte, 1);
  errno = saved_errno;
}

}  // namespace

CaughtSignals::CaughtSignals(std::initializer_list<int> numbers, Repeat repeat) {
  if (signal_pipe[0] < 0) FLOTILLA_CHECK(pipe2(signal_pipe.data(), O_CLOEXEC | O_NONBLOCK) == 0);
  struct sigaction action {};
  action.sa_handler = RecordSignal;
  action.sa_flags = SA_RESTART;
  if (repeat == Repeat::kHasUsualEffect) action.sa_flags |= static_cast<int>(SA_RESETHAND);
  for (const int number : numbers) {
    struct sigaction former {};
    sigaction(number, nullptr, &former);
    if (former.sa_handler == SIG_IGN && number != SIGCHLD) continue;
    former_.emplace_back(number, former);
    sigaction(number, &action, nullptr);
  }
}

CaughtSignals::~CaughtSignals() {
  Restore();
  while (Take().has_value()) {
  }
}

std::optional<int> CaughtSignals::Take(std::chrono::milliseconds time) {
  pollfd readable{.fd = signal_pipe[0], .events = POLLIN};
  if (time.count() > 0) poll(&readable, 1, static_cast<int>(time.count()));
  unsigned char number = 0;
  if (read(signal_pipe[0], &number, 1) != 1) return std::nullopt;
  return number;
}

void CaughtSignals::Deliver() {
  Restore();
  while (const std::optional<int> number = Take()) (void)raise(*number);
}

void CaughtSignals::Restore() {
  for (const auto& [number, action] : former_) sigaction(number, &action, nullptr);
  former_.clear();
}

}  // namespace flotilla::cli
