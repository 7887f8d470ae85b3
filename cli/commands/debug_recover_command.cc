#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <random>
#include <set>
#include <sstream>
#include <utility>

#include "base/decimal.h"
#include "base/posix/posix_background_pool.h"
#include "base/posix/posix_clock.h"
#include "base/posix/posix_disk.h"
#include "base/status_macros.h"
#include "cli/commands/debug_commands.h"
#include "cli/commands/debug_recover_report.h"
#include "cli/io/output_file.h"
#include "cli/io/progress.h"
#include "node/recovery/offline_recovery.h"
#include "storage/leveldb/leveldb_engine_source.h"

namespace flotilla::cli {

namespace {

constexpr const char* kRunAgain =
    "fix the cause and run the same command again; the nodes will not start until it has finished";

ExitCode ReportFailure(std::ostream& err, const absl::Status& why, std::string_view what_next) {
  const Status status(static_cast<StatusCode>(why.raw_code()), std::string(StdView(why.message())));
  return ReportError(err, "debug recover", status, what_next);
}

absl::StatusOr<std::vector<node::NodeSurvey>> ReadSurveys(Disk& disk,
                                                          const std::vector<std::string>& files) {
  std::vector<node::NodeSurvey> all;
  for (const std::string& file : files) {
    const absl::StatusOr<std::string> bytes = ReadWholeFile(disk, file);
    auto surveys = bytes.ok() ? node::DecodeSurveys(*bytes) : bytes.status();
    if (!surveys.ok()) return Annotate(surveys.status(), file);
    for (node::NodeSurvey& survey : *surveys) all.push_back(std::move(survey));
  }
  return all;
}

// The node could not open files that root has made.
absl::Status CheckOwner(const std::vector<std::string>& dirs) {
  for (const std::string& dir : dirs) {
    struct stat log {};
    if (stat(JoinPath(dir, "log").c_str(), &log) == 0 && log.st_uid != geteuid()) {
      return absl::PermissionDeniedError(dir + " belongs to user " + std::to_string(log.st_uid));
    }
  }
  return absl::OkStatus();
}

bool IsConfirmed(const node::OfflineRecovery& recovery, const DebugRecoverArguments& arguments) {
  const node::RecoveryPlan& plan = recovery.plan();
  if (!recovery.losses().empty() && arguments.accept_loss != LossCodeOf(recovery)) return false;
  std::set<NodeId> named;
  std::istringstream list(arguments.lost);
  for (std::string item; std::getline(list, item, ',');) {
    named.emplace(ParseNumber<uint64_t>(item).value_or(0));
  }
  return named == plan.lost &&
         (arguments.allow_empty || plan.Count(node::ShardPlan::Fate::kEmptied) == 0);
}

ExitCode SaveSurvey(Context& context, const node::OfflineRecovery& recovery,
                    const std::string& file) {
  // It holds no secret, and other users carry it to the other machines.
  OutputFile out;
  if (!out.Open(file) || !out.Write(node::EncodeSurveys(recovery.surveys())) || !out.Commit()) {
    const int error = errno;
    return ReportFailure(context.environment().err, DiskError(error, "write " + file),
                         "name a writable file in --save-survey");
  }
  context.PrintResult({{"survey", file, Field::Use::kValue}}, "Wrote " + file);
  return kExitOk;
}

ExitCode Apply(Context& context, node::OfflineRecovery& recovery,
               const DebugRecoverArguments& arguments, StatusLine& line) {
  std::ostream& err = context.environment().err;
  if (!IsConfirmed(recovery, arguments)) {
    return ReportUsageError(err, "this recovery needs " + ConfirmationOf(recovery),
                            "run the command without --apply, and read its report first");
  }
  if (const absl::Status owned = CheckOwner(arguments.dirs); !owned.ok()) {
    return ReportFailure(err, owned, "run it as that user, as with sudo -u flotilla");
  }
  const absl::Status applied = recovery.Apply();
  line.Clear();
  if (!applied.ok()) return ReportFailure(err, applied, kRunAgain);
  PrintRecoveryReport(context, recovery, /*applied=*/true);
  return kExitOk;
}

}  // namespace

ExitCode RunDebugRecover(Context& context, const DebugRecoverArguments& arguments) {
  std::ostream& err = context.environment().err;
  PosixDisk disk;
  PosixClock clock;
  PosixBackgroundPool pool(1);
  std::random_device device;
  Random random((uint64_t{device()} << 32) | device());
  storage::LevelDBOptions options{.open_tables_max = 256};
  options.reserved_disk_bytes = 1 << 20;
  // Nothing can be promised after a failed sync, and ending here is as safe as a crash.
  storage::LevelDBEngineSource engines(options, disk, clock, pool, [&err](const absl::Status& why) {
    (void)ReportFailure(err, why, kRunAgain);
    std::_Exit(kExitOther);
  });
  const auto places_of = [&](const std::vector<std::string>& dirs) {
    std::vector<node::DirPlace> places;
    for (const std::string& dir : dirs) places.push_back({dir, disk, clock, engines, pool, random});
    return places;
  };
  auto surveys = ReadSurveys(disk, arguments.surveys);
  if (!surveys.ok())
    return ReportFailure(err, surveys.status(), "--save-survey writes a survey file");
  StatusLine line(context.environment());
  auto recovery = node::OfflineRecovery::Prepare(
      places_of(arguments.dirs), *std::move(surveys),
      [&line](const std::string& what) { line.Show(what); }, places_of(arguments.copies));
  line.Clear();
  if (!recovery.ok()) {
    return ReportFailure(err, recovery.status(),
                         "stop all nodes, and name the data directory of each surviving node once; "
                         "a node whose data directory "
                         "is unreadable counts as lost (docs/disaster-recovery.md)");
  }
  if (!arguments.save_survey.empty()) {
    return SaveSurvey(context, *recovery, arguments.save_survey);
  }
  if (arguments.apply && recovery->plan().ChangesAnything()) {
    return Apply(context, *recovery, arguments, line);
  }
  PrintRecoveryReport(context, *recovery, /*applied=*/false);
  return kExitOk;
}

}  // namespace flotilla::cli
