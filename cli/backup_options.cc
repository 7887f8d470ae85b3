// Declares the commands under `flotilla backup`.
#include "cli/backup/backup_commands.h"
#include "cli/command_tree.h"
#include "cli/option_kinds.h"

namespace flotilla::cli {

void AddBackup(CommandTree& tree, const char* group) {
  CLI::App* backup = CommandTree::Add(tree.app(), "backup", "Back up and restore", group);
  backup->require_subcommand(1);
  const auto given = std::make_shared<BackupArguments>();

  CLI::App* command = tree.AddAdminCommand(*backup, "create", "Back up, or add to a backup");
  command->add_option("folder", given->place, "A folder, or - for a tar archive on standard output")
      ->required()
      ->type_name("FOLDER");
  AddSize(*command, "--rate", given->bytes_per_second, "Bytes a second; 50MB, and 0 is no limit");
  CLI::Option* follow =
      command->add_flag("--follow", given->follow, "Go on adding the log until interrupted");
  AddDuration(
      *command, "--interval", [given](std::chrono::milliseconds time) { given->interval = time; },
      "Between two points; 5s")
      ->needs(follow);
  tree.OnRun(command, RunBackupCreate, given);

  const auto add_reading = [&](const char* name, const char* description, auto run) {
    CLI::App* added = tree.AddAdminCommand(*backup, name, description);
    added->add_option("backup", given->place, "A folder, a tar archive, or - for standard input")
        ->required()
        ->type_name("BACKUP");
    added->add_option("--scratch", given->scratch, "For work files; else TMPDIR or /var/tmp")
        ->type_name("FOLDER");
    tree.OnRun(added, run, given);
    if (run == RunBackupList) return added;
    // CLI11 would take an empty text, as from an unset variable, for no time at all.
    added
        ->add_option_function<std::string>(
            "--at", [given](const std::string& text) { given->at = text; },
            "As 2027-01-31T14:05:00Z; else the newest point")
        ->type_name("TIME");
    added->add_option("--prefix", given->prefix, "Only keys that begin with this")
        ->type_name("PREFIX");
    return added;
  };
  add_reading("list", "The times that a backup can restore", RunBackupList);
  add_reading("verify", "Check every file, and rebuild all shards", RunBackupVerify);
  add_reading("restore", "Fill an empty cluster from a backup", RunBackupRestore)
      ->add_flag("--no-users", given->without_users, "Leave out users, roles and access control");
}

}  // namespace flotilla::cli
