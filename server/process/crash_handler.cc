#include "server/process/crash_handler.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <exception>
#include <string>
#include <string_view>

#include "base/check.h"
#include <grpc/support/log.h>

namespace flotilla::server {
namespace {

constexpr std::array kCrashes = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGQUIT};

// These are global because the handlers have no object to keep them in.
std::atomic<JsonLogger*> global_logger = nullptr;
std::array<struct sigaction, kCrashes.size()> global_actions_before;

void ReportAbort(std::string_view why) {
  JsonLogger& logger = *global_logger;
  logger.Error("aborting", {{"why", why}});
  logger.Say(Render({.code = ExitCode::kFatal,
                     .what = "the node has stopped because of an internal error",
                     .why = std::string(why),
                     .remedy = "restart it; no acknowledged write is lost as long as a majority "
                               "of the nodes is intact"}));
}

[[noreturn]] void ReportUncaught() {
  std::string why = "terminated without an exception";
  if (const std::exception_ptr thrown = std::current_exception()) {
    try {
      std::rethrow_exception(thrown);
    } catch (const std::exception& exception) {
      why = std::string("uncaught exception: ") + exception.what();
    } catch (...) {
      why = "uncaught exception of an unknown type";
    }
  }
  ReportAbort(why);
  std::abort();
}

LogLevel LevelOf(gpr_log_severity severity) {
  switch (severity) {
    case GPR_LOG_SEVERITY_DEBUG:
      return LogLevel::kDebug;
    case GPR_LOG_SEVERITY_INFO:
      return LogLevel::kInfo;
    case GPR_LOG_SEVERITY_ERROR:
      break;
  }
  return LogLevel::kError;
}

// gRPC reports these as errors, although a load balancer causes one with each check of a port: by
// a reset, or by a handshake. The event handshake_failed reports the handshakes that matter.
bool MayComeFromPortCheck(std::string_view message) {
  constexpr std::array kSigns = {"Failed getpeername", "Handshake failed with fatal error",
                                 "No match found for server name"};
  return std::ranges::any_of(
      kSigns, [message](const char* sign) { return message.find(sign) != std::string_view::npos; });
}

// What GRPC_VERBOSITY and GRPC_TRACE ask for comes out whatever --log-level says.
void LogForGrpc(gpr_log_func_args* line) {
  const std::string_view file(line->file);
  JsonLogger& logger = *global_logger;
  const bool is_harmless = MayComeFromPortCheck(line->message);
  if (is_harmless && !logger.Enabled(LogLevel::kDebug)) return;
  logger.Write(
      is_harmless ? LogLevel::kDebug : LevelOf(line->severity), "grpc",
      {{"at", std::string(file.substr(file.rfind('/') + 1)) + ":" + std::to_string(line->line)},
       {"message", line->message}});
}

// This handler must be async-signal-safe: it neither locks nor allocates.
void OnCrash(int signal, siginfo_t* info, void*) {
  global_logger.load()->writer().FlushInHandler();
  for (size_t i = 0; i < kCrashes.size(); ++i) {
    if (kCrashes[i] == signal) ::sigaction(signal, &global_actions_before[i], nullptr);
  }
  // A fault recurs when the handler returns, but a signal that was sent must be raised again.
  if (info->si_code <= 0) ::raise(signal);
}

}  // namespace

void InstallCrashHandler(JsonLogger& logger) {
  global_logger = &logger;
  SetCheckReporter(ReportAbort);
  std::set_terminate(ReportUncaught);
  ::gpr_set_log_function(LogForGrpc);
  struct sigaction action = {};
  action.sa_sigaction = OnCrash;
  action.sa_flags = SA_SIGINFO;
  ::sigemptyset(&action.sa_mask);
  for (size_t i = 0; i < kCrashes.size(); ++i) {
    ::sigaction(kCrashes[i], &action, &global_actions_before[i]);
  }
}

void FlushLogAndExit(JsonLogger& logger, ExitCode code) {
  logger.Flush();
  std::_Exit(static_cast<int>(code));
}

void OccupyStandardStreams() {
  for (const int descriptor : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(descriptor, F_GETFD) == -1) (void)::open("/dev/null", O_RDWR);
  }
}

}  // namespace flotilla::server
