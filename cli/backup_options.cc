// Declares the commands under `flotilla backup`.
#include "cli/backup/backup_commands.h"
#include "cli/command_tree.h"
#include "cli/option_kinds.h"

namespace flotilla::cli {

namespace {

void AddScratch(CLI::App& command, BackupArguments& given) {
  command.add_option("--scratch", given.scratch, "For work files; else TMPDIR or /var/tmp")
      ->type_name("FOLDER");
}

void AddBackupPrune(CommandTree& tree, CLI::App& backup,
                    const std::shared_ptr<BackupArguments>& given) {
  CLI::App* command =
      tree.AddAdminCommand(backup, "prune", "Remove old points, and free their space");
  command->add_option("folder", given->place, "The folder of a backup")
      ->required()
      ->type_name("FOLDER");
  const auto malformed = [](const std::string& text) {
    return ParseValidity(text).has_value() ? "" : "\"" + text + "\" " + kMalformedValidity;
  };
  command
      ->add_option_function<std::string>(
          "--keep-within",
          [given](const std::string& text) { given->keep_within = ParseValidity(text); },
          "Keep this much time before the newest point, as 7d")
      ->check(CLI::Validator(malformed, ""))
      ->type_name("TIME");
  AddNumber<uint64_t>(
      *command, "--keep-last", [given](uint64_t count) { given->keep_last = count; },
      "Keep this many points; with both, a point stays if either keeps it", {.min = 1});
  command->add_flag("--dry-run", given->dry_run, "Only show what would be removed");
  AddScratch(*command, *given);
  tree.OnRun(command, RunBackupPrune, given);
}

}  // namespace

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
    AddScratch(*added, *given);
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
  AddBackupPrune(tree, *backup, given);
}

}  // namespace flotilla::cli
