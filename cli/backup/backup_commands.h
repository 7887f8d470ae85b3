// flotilla backup create, list, verify, restore and prune (docs/backup.md).
#ifndef FLOTILLA_CLI_BACKUP_BACKUP_COMMANDS_H_
#define FLOTILLA_CLI_BACKUP_BACKUP_COMMANDS_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "cli/io/context.h"

namespace flotilla::cli {

struct BackupArguments {
  std::string place;  // a directory, a tar archive to read, or "-"

  std::optional<uint64_t> bytes_per_second = 50'000'000;
  bool follow = false;
  std::chrono::milliseconds interval = std::chrono::seconds(5);

  std::optional<std::string> at;  // none: the newest point
  std::string prefix;
  std::string scratch;
  bool without_users = false;

  bool live = false;  // restore keys into a cluster that is in use
  bool all = false;
  std::optional<std::string> new_prefix;
  std::optional<uint32_t> database;  // none: all
  bool overwrite = false;

  std::optional<uint64_t> keep_last;
  std::optional<std::chrono::milliseconds> keep_within;
  bool dry_run = false;
};

ExitCode RunBackupCreate(Context& context, const BackupArguments& arguments);
ExitCode RunBackupList(Context& context, const BackupArguments& arguments);
ExitCode RunBackupVerify(Context& context, const BackupArguments& arguments);
ExitCode RunBackupRestore(Context& context, const BackupArguments& arguments);
ExitCode RunBackupPrune(Context& context, const BackupArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_BACKUP_COMMANDS_H_
