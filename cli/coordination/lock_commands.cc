#include "cli/coordination/lock_commands.h"

#include <cerrno>
#include <chrono>
#include <optional>
#include <system_error>
#include <utility>

#include "base/posix/posix_clock.h"
#include "cli/coordination/caught_signals.h"
#include "cli/coordination/job.h"
#include "cli/coordination/streaming.h"

namespace flotilla::cli {

namespace {

// How often the holder looks at its lock. A signal wakes it at once.
constexpr std::chrono::milliseconds kLockCheckInterval{20};
// Most processes that outlast a command do so only for a moment, which needs no explanation.
constexpr int kChecksBeforeNote = std::chrono::seconds(1) / kLockCheckInterval;

class LockHolder {
 public:
  LockHolder(Context& context, const LockArguments& arguments)
      : context_(context),
        arguments_(arguments),
        what_(context.command + " " + Quoted(arguments.key)) {}

  ExitCode Run(KvClient& client) {
    LockOptions options = arguments_.options;
    const Cancellation cancellation;
    options.cancellation = cancellation;
    auto pending = client.LockAsync(arguments_.key, std::move(options));
    std::optional<int> interruption;
    while (!interruption.has_value() && !pending.wait_for(kLockCheckInterval)) {
      interruption = TakeRequest({});
    }
    // A waiter that merely died could still get the lock, and block the others for a whole TTL.
    if (interruption.has_value()) cancellation.Cancel();
    StatusOr<HeldLock> lock = pending.get();
    if (!interruption.has_value()) interruption = TakeRequest({});
    if (interruption.has_value()) {
      if (lock.ok()) Unlock(*lock);
      return static_cast<ExitCode>(kExitSignalBase + *interruption);
    }
    if (!lock.ok()) return context_.Report(what_, lock.status());
    const ExitCode code = arguments_.command.empty() ? Hold(*lock) : Supervise(*lock);
    // The handle of a lost lock revokes in the background, without waiting out an outage.
    if (!lock->Lost()) Unlock(*lock);
    return code;
  }

 private:
  // Takes a signal that is meant for the command. A suspended holder would stop renewing while its
  // command goes on, so Ctrl-Z has no effect.
  std::optional<int> TakeRequest(std::chrono::milliseconds time) {
    const std::optional<int> number = signals_.Take(time);
    return number == SIGCHLD || number == SIGTSTP ? std::nullopt : number;
  }

  ExitCode Hold(const HeldLock& lock) {
    const char* const verb = context_.command == "elect" ? "Elected in " : "Locked ";
    context_.PrintResult({{"key", lock.key()}, {"token", lock.token(), Field::Use::kValue}},
                         verb + Quoted(lock.key()) + " (token " + std::to_string(lock.token()) +
                             "); holding until interrupted");
    if (!context_.environment().out.flush()) return kExitOther;
    bool is_interrupted = false;
    while (!is_interrupted && !lock.Lost()) {
      is_interrupted = TakeRequest(kLockCheckInterval).has_value();
    }
    return lock.Lost() ? ReportLoss(lock) : kExitOk;
  }

  ExitCode Supervise(const HeldLock& lock) {
    if (lock.Lost()) return ReportLoss(lock);
    {
      Job job;
      const int error =
          job.Start(arguments_.command, "FLOTILLA_FENCING_TOKEN=" + std::to_string(lock.token()),
                    JobDeadline(lock));
      if (error != 0) return ReportUnrunnable(error);
      int64_t late_checks = 0;
      // The lock is checked after the job, so a success means that it was held throughout.
      for (std::optional<int> code = job.Poll(); !lock.Lost(); code = job.Poll()) {
        if (code.has_value()) return static_cast<ExitCode>(*code);
        job.ExtendTo(JobDeadline(lock));
        if (job.awaited() != 0 && ++late_checks == kChecksBeforeNote) NoteWaitFor(job.awaited());
        if (const std::optional<int> number = TakeRequest(kLockCheckInterval)) job.Signal(*number);
      }
      job.Stop(grace());
    }
    return ReportLoss(lock);
  }

  // The job must be gone a little before the lease can run out, even if this process is stopped.
  MonoTime JobDeadline(const HeldLock& lock) const {
    // In this order, a pause between the two readings cannot postpone the deadline.
    const MonoTime now = PosixClock().Now();
    const Duration left = lock.lease().TimeLeft();
    return left > Duration(0) ? now + left + grace() * 4 / 5 : now;
  }

  // The client reports a loss this long before the lease can run out.
  std::chrono::milliseconds grace() const { return arguments_.options.ttl / 10; }

  void NoteWaitFor(pid_t process) {
    context_.environment().err << "note: the command has exited, but " << Quoted(arguments_.key)
                               << " stays locked while its process " << process << " runs\n";
  }

  void Unlock(HeldLock& lock) {
    const Status status = lock.Unlock();
    if (status.ok()) return;
    context_.environment().err << "warning: " << Quoted(lock.key())
                               << " may stay locked until its TTL has passed: " << status << "\n";
  }

  ExitCode ReportLoss(const HeldLock& lock) {
    (void)ReportError(context_.environment().err, "hold " + Quoted(lock.key()), lock.status(),
                      "another client may hold it now; a longer --ttl survives longer pauses and "
                      "outages");
    return kExitLost;
  }

  ExitCode ReportUnrunnable(int error) {
    (void)ReportError(context_.environment().err, "run " + Quoted(arguments_.command.front()),
                      Status(error == ENOENT ? StatusCode::kNotFound : StatusCode::kInternal,
                             std::generic_category().message(error)),
                      "name a program after --; for a line of shell, write -- sh -c 'LINE'");
    return error == ENOENT ? kExitNoSuchCommand : kExitCannotRun;
  }

  Context& context_;
  const LockArguments& arguments_;
  const std::string what_;
  CaughtSignals signals_{
      {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGPIPE, SIGTSTP, SIGCHLD}};
};

void PrintLeader(Context& context, const Leader& leader) {
  if (context.WantsSentences()) {
    return context.Confirm(leader.elected ? "The leader is " + Quoted(leader.value) + " (token " +
                                                std::to_string(leader.token) + ")"
                                          : "There is no leader");
  }
  Field value{"value", nullptr, Field::Use::kValue};
  if (leader.elected) value.value = leader.value;
  MakeStreamPrinter(context).Print(
      {{"elected", leader.elected, Field::Use::kDetail}, {"token", leader.token}, value});
}

}  // namespace

ExitCode RunLock(Context& context, const LockArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  return LockHolder(context, arguments).Run(*client);
}

ExitCode RunObserve(Context& context, const ObserveArguments& arguments) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  Observer observer = client->Observe(arguments.key);
  for (uint64_t printed = 0; arguments.limit == 0 || printed < arguments.limit; ++printed) {
    const auto leader = NextWhileRead(context.environment(), observer);
    if (!leader.has_value()) return kExitOther;
    if (!leader->ok()) return context.Report("observe " + Quoted(arguments.key), leader->status());
    PrintLeader(context, **leader);
    context.environment().out.flush();
  }
  return kExitOk;
}

}  // namespace flotilla::cli
