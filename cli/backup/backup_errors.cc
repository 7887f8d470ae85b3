#include "cli/backup/backup_errors.h"

#include <cstddef>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "backup/hint.h"
#include "cli/io/client_port.h"

namespace flotilla::cli {

namespace {

// Returns "" if the CLI's general hint for the error fits.
std::string HintForClusterError(BackupCommand command, const absl::Status& why) {
  const bool is_live = command == BackupCommand::kLiveRestore;
  if (absl::IsPermissionDenied(why)) {
    return is_live ? "log in as a user who may read and write these keys"
                   : "log in as a user with the role admin";
  }
  if (absl::IsFailedPrecondition(why) && !is_live) {
    return absl::StrContains(why.message(), "another cluster")
               ? "check that --endpoints names the nodes of one cluster"
               : "flotilla cluster upgrade --check shows whether the cluster needs an upgrade";
  }
  return "";
}

std::string HintForLocalError(BackupCommand command, const absl::Status& why) {
  const bool creates = command == BackupCommand::kCreate;
  const bool writes = creates || command == BackupCommand::kPrune;
  switch (why.code()) {
    case absl::StatusCode::kPermissionDenied:
      return "run it as a system user who has access to this path, such as the backup's owner";
    case absl::StatusCode::kResourceExhausted:
      if (absl::StrContains(why.message(), "open files"))
        return "raise the limit, and run it again";
      if (creates) return "free disk space, for example with flotilla backup prune";
      return "free disk space, or name a directory with more room in --scratch";
    case absl::StatusCode::kDataLoss:
      return writes ? "replace the file from a copy of the backup, or back up into a new directory"
                    : "use another copy of the backup, or choose an earlier time with --at";
    case absl::StatusCode::kOutOfRange:
      return "flotilla backup list shows the times that the backup can restore; for a later time, "
             "run flotilla backup create first";
    case absl::StatusCode::kNotFound:
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kInvalidArgument:
      return creates ? "name a new or empty directory, or the directory of an earlier backup"
                     : "name a directory or a tar archive that flotilla backup create has written";
    case absl::StatusCode::kUnimplemented:
      return "use the CLI of the release that wrote the backup, or a newer one";
    case absl::StatusCode::kFailedPrecondition:
      if (creates) return "back up into a new directory";
      break;
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kAborted:
      return "run it again; if it keeps failing, check flotilla cluster health";
    default:
      break;
  }
  return "check the file, pipe or disk that this command reads or writes, and run it again";
}

}  // namespace

ExitCode ReportBackupError(Context& context, BackupCommand command, const absl::Status& why,
                           const std::string& options) {
  constexpr const char* kNames[] = {"create", "list", "verify", "restore", "restore", "prune"};
  const std::string what = std::string("backup ") + kNames[static_cast<size_t>(command)];
  // Every command is safe to repeat, so the outcome of its last call does not matter.
  const Status last = FromAbsl(why);
  const Status status(last.code(), last.message(), last.reason());
  std::string hint =
      absl::StrReplaceAll(backup::HintOf(why), {{"backup COMMAND -", what + " -" + options}});
  if (hint.empty()) {
    hint = IsFromCluster(why) ? HintForClusterError(command, why) : HintForLocalError(command, why);
  }
  if (hint.empty()) return context.Report(what, status);
  return ReportError(context.environment().err, what, status, hint);
}

}  // namespace flotilla::cli
