#include "server/process/signals.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <ctime>
#include <optional>
#include <thread>

#include "server/process/crash_handler.h"

namespace flotilla::server {
namespace {

using std::chrono::milliseconds;

// `timeout` and the like send one request twice, a moment apart.
constexpr Duration kSameMoment = milliseconds(10);
// A terminal signals the whole process group, and a wrapper script then forwards its own copy.
constexpr Duration kPassedOnWithin = std::chrono::seconds(1);
// Time is counted in steps of this length, so a suspension of the process counts as one step.
constexpr Duration kStep = milliseconds(100);

// These signals stay blocked until the watching thread takes them.
sigset_t WatchedSet() {
  sigset_t set;
  ::sigemptyset(&set);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2}) ::sigaddset(&set, signal);
  return set;
}

bool AsksToStop(const siginfo_t& info) {
  return info.si_signo == SIGTERM || info.si_signo == SIGINT;
}

bool IsFromParent(const siginfo_t& info) {
  return info.si_code == SI_USER && info.si_pid == ::getppid();
}

// Waits one step for a signal, at most `limit`, and deducts the wait from `limit`.
std::optional<siginfo_t> NextSignal(Duration* limit) {
  const sigset_t set = WatchedSet();
  const Duration step = std::min(*limit, kStep);
  const timespec wait{.tv_sec = 0, .tv_nsec = step.count()};
  siginfo_t info{};
  const auto before = std::chrono::steady_clock::now();
  const bool came = ::sigtimedwait(&set, &info, &wait) > 0;
  *limit -= std::min<Duration>(std::chrono::steady_clock::now() - before, step);
  return came ? std::optional(info) : std::nullopt;
}

}  // namespace

void PrepareSignals() {
  const sigset_t set = WatchedSet();
  ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
  // A closed peer or reader, a background write to a terminal, or a file size limit should affect
  // only that one write.
  for (const int signal : {SIGPIPE, SIGTTOU, SIGXFSZ}) std::signal(signal, SIG_IGN);
}

StopSignals::StopSignals(Duration overdue, JsonLogger& logger)
    : overdue_(overdue), logger_(logger) {
  // Lives as long as the process; nothing could wake it but a signal.
  std::thread([this] { Watch(); }).detach();
}

siginfo_t StopSignals::AwaitRequest() {
  const sigset_t set = WatchedSet();
  siginfo_t info{};
  while (true) {
    // sigwaitinfo fails when the process resumes after a suspension.
    if (::sigwaitinfo(&set, &info) < 0) continue;
    if (AsksToStop(info)) break;
    PassOver(info);
  }
  for (Duration left = kSameMoment; left > Duration(0);) NextSignal(&left);
  return info;
}

bool StopSignals::IsAskedAgain(const siginfo_t& first) {
  for (Duration left = overdue_; left > Duration(0);) {
    const std::optional<siginfo_t> info = NextSignal(&left);
    if (!info.has_value()) continue;
    const bool passed_on =
        IsFromParent(*info) != IsFromParent(first) && overdue_ - left < kPassedOnWithin;
    if (!AsksToStop(*info)) {
      PassOver(*info);
    } else if (!passed_on) {
      return true;
    }
  }
  return false;
}

void StopSignals::PassOver(const siginfo_t& info) {
  logger_.Info("signal_ignored", {{"signal", info.si_signo},
                                  {"why", "SIGTERM stops a node; there is nothing to reload"}});
}

void StopSignals::Watch() {
  const siginfo_t first = AwaitRequest();
  logger_.Info("stop_asked", {{"signal", first.si_signo}});
  if (!started_) {
    logger_.Info("stopped");
    FlushLogAndExit(logger_, ExitCode::kOk);
  }
  {
    MutexLock lock(mu_);
    asked_ = true;
  }
  asked_changed_.NotifyAll();

  const bool again = IsAskedAgain(first);
  // A crash is safe at any moment: what was acknowledged is durable.
  logger_.Warning("stop_forced", {{"why", again ? "asked again" : "overdue"}});
  FlushLogAndExit(logger_, ExitCode::kStopOverdue);
}

void StopSignals::Wait() {
  MutexLock lock(mu_);
  while (!asked_) asked_changed_.Wait(mu_);
}

}  // namespace flotilla::server
