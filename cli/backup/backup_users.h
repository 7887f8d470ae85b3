// Restores the users and roles of a backup, and turns access control on if it was on.
#ifndef FLOTILLA_CLI_BACKUP_BACKUP_USERS_H_
#define FLOTILLA_CLI_BACKUP_BACKUP_USERS_H_

#include <string>

#include "absl/status/status.h"
#include "cli/backup/backup_client.h"
#include "cli/io/context.h"

namespace flotilla::cli {

// The keys must never lie open in the new cluster if they were guarded in the old one, so the
// restore must not go on after an error. Without any credentials it fails before it changes
// anything.
absl::Status RestoreUsers(Context& context, BackupClient& cluster, const std::string& policy);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_BACKUP_USERS_H_
