// flotillad: a node of a Flotilla cluster.
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "base/posix/posix_clock.h"
#include "base/status_macros.h"
#include "server/config/configuration.h"
#include "server/node_host.h"
#include "server/process/crash_handler.h"
#include "server/process/failure.h"
#include "server/process/logging/json_logger.h"
#include "server/process/signals.h"
#include "server/process/version.h"
#include "server/start_checks.h"

namespace flotilla::server {
namespace {

// How much longer than its own limit a stop may take before it is forced.
constexpr Duration kStopGrace = std::chrono::seconds(5);

int Refuse(const Failure& failure) {
  LogWriter(STDERR_FILENO).Write(Render(failure));
  return static_cast<int>(failure.code);
}

int RefuseConfiguration(const absl::Status& why) {
  return Refuse({.code = ExitCode::kUsage,
                 .what = "the settings are not valid",
                 .why = std::string(StdView(why.message())),
                 .remedy = "flotillad --help lists all settings"});
}

[[noreturn]] void End(JsonLogger& logger, const Failure& failure) {
  logger.Say(Render(failure));
  FlushLogAndExit(logger, failure.code);
}

void WarnWhenOpen(const ServerOptions& options, Logger& logger) {
  for (const Address& address : ExposedAddresses(options)) {
    logger.Warning("insecure",
                   {{"listen", FormatValue(address)},
                    {"why",
                     "this port accepts unencrypted connections from the network; "
                     "without users, anyone who reaches it can read and change all data"}});
  }
}

void LogMemory(const Configuration& configuration, Logger& logger) {
  const ServerOptions& options = configuration.options;
  logger.Info("memory_budget", {{"bytes", options.memory.bytes},
                                {"cache_bytes", options.engine_cache_bytes.bytes},
                                {"memtable_bytes", options.node.memtable_budget_bytes}});
  for (const std::string& why : configuration.memory_warnings) {
    logger.Warning("memory_overcommitted", {{"why", why}});
  }
}

void WarnOfTests(const ServerOptions& options, Logger& logger) {
  if (options.lose_unsynced) {
    logger.Warning("unsynced_is_lost",
                   {{"why", "test.lose-unsynced: unsynced data is lost when this process ends"}});
  }
  for (const BreakageKind& kind : AllBreakages()) {
    if (!(options.breakage.*kind.is_on)) continue;
    logger.Warning("broken_on_purpose", {{"broken", kind.name},
                                         {"how", kind.meaning},
                                         {"why", "test.break: THIS NODE VIOLATES ITS GUARANTEES"}});
  }
}

// A running node stops by itself when it cannot keep its promises, or must not take part.
Failure FailureOf(const ServerOptions& options, const absl::Status& why) {
  const std::string reason(StdView(why.message()));
  if (absl::IsFailedPrecondition(why)) {
    return {
        .code = ExitCode::kDataDir,
        .what = "the cluster rejects this node with the data directory " + options.node.data_dir,
        .why = reason,
        .remedy =
            "check --data-dir, --node-id and --join, and that the right disk is mounted; keep "
            "the data directory, and see docs/troubleshooting.md"};
  }
  return {.code = ExitCode::kFatal,
          .what = "the node has stopped after a fatal error",
          .why = reason,
          .remedy =
              "check the disk and the log above; no acknowledged write is lost as long as a "
              "majority of the nodes is healthy"};
}

[[noreturn]] void Serve(const Configuration& configuration) {
  const ServerOptions& options = configuration.options;
  // Debian builds Abseil with this debugging aid, which slows every lock of gRPC.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  PrepareSignals();
  PosixClock clock;
  JsonLogger logger(clock, NodeId(options.node_id), options.log_level, STDERR_FILENO);
  InstallCrashHandler(logger);
  StopSignals signals(options.stop_timeout + kStopGrace, logger);
  logger.Info("starting", {{"version", Version()}, {"data_dir", options.node.data_dir}});
  LogMemory(configuration, logger);
  WarnWhenOpen(options, logger);
  WarnOfTests(options, logger);

  const auto on_fatal = [&logger, &options](const absl::Status& why) {
    logger.Error("fatal", {{"why", why.ToString()}});
    End(logger, FailureOf(options, why));
  };
  Failure failure;
  const auto host = NodeHost::Start(options, clock, logger, on_fatal, &failure);
  if (host == nullptr) {
    logger.Error("cannot_start", {{"what", failure.what}, {"why", failure.why}});
    End(logger, failure);
  }
  signals.SetStarted();
  logger.Info("started", {{"client", FormatValue(host->options().listen_client)},
                          {"peer", FormatValue(host->options().listen_peer)},
                          {"http", FormatValue(host->options().listen_http)},
                          {"redis", FormatValue(host->options().listen_redis)},
                          {"redis_cluster", FormatValue(host->options().listen_redis_cluster)}});
  signals.Wait();
  logger.Info("stopping");
  host->Stop(options.stop_timeout);
  logger.Info("stopped");
  FlushLogAndExit(logger, ExitCode::kOk);
}

int Main(const std::vector<std::string>& arguments, const std::vector<std::string>& environment) {
  const absl::StatusOr<CommandLine> command_line = ParseCommandLine(arguments);
  if (!command_line.ok()) return RefuseConfiguration(command_line.status());
  if (command_line->action == CommandLine::Action::kHelp) {
    std::cout << Help();
    return 0;
  }
  if (command_line->action == CommandLine::Action::kVersion) {
    std::cout << "flotillad " << Version() << "\n";
    return 0;
  }
  const absl::StatusOr<Configuration> configuration = Configure(*command_line, environment);
  if (!configuration.ok()) return RefuseConfiguration(configuration.status());
  if (command_line->action == CommandLine::Action::kCheckConfig) {
    std::vector<Failure> warnings;
    if (const std::optional<Failure> failure = CheckStart(configuration->options, &warnings)) {
      return Refuse(*failure);
    }
    for (const std::string& why : configuration->memory_warnings) {
      warnings.push_back(
          {.code = ExitCode::kOk,
           .what = "the node may run out of memory",
           .why = why,
           .remedy =
               "adjust --memory or the settings that it is divided among (docs/resources.md)"});
    }
    // The exit code says only whether the node would start, since scripts gate restarts on it.
    for (Failure& warning : warnings) {
      warning.what.insert(0, "warning: ");
      std::cerr << Render(warning);
    }
    std::cout << "the settings are valid\n";
    return 0;
  }
  if (command_line->action == CommandLine::Action::kPrintConfig) {
    std::cout << PrintConfiguration(*configuration);
    return 0;
  }
  Serve(*configuration);
}

}  // namespace
}  // namespace flotilla::server

int main(int argc, char** argv) {
  flotilla::server::OccupyStandardStreams();
  std::vector<std::string> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    environment.emplace_back(*variable);
  }
  return flotilla::server::Main({argv + 1, argv + argc}, environment);
}
