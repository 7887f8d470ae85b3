// Reports the errors of the backup commands, each with a hint that fits its cause.
#ifndef FLOTILLA_CLI_BACKUP_BACKUP_ERRORS_H_
#define FLOTILLA_CLI_BACKUP_BACKUP_ERRORS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "cli/io/context.h"

namespace flotilla::cli {

enum class BackupCommand : uint8_t { kCreate, kList, kVerify, kRestore, kLiveRestore, kPrune };

// A hint that the error carries (backup/hint.h) takes precedence. It may refer to the command
// as "backup COMMAND -", which reads standard input and is followed by `options`.
ExitCode ReportBackupError(Context& context, BackupCommand command, const absl::Status& why,
                           const std::string& options = "");

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_BACKUP_ERRORS_H_
