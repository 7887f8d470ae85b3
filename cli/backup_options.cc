// Declares the commands under `flotilla backup` and `flotilla kept`.
#include <filesystem>
#include <system_error>

#include "cli/backup/backup_commands.h"
#include "cli/backup/kept_commands.h"
#include "cli/command_tree.h"
#include "cli/option_kinds.h"

namespace flotilla::cli {

namespace {

// `create` would take s3://bucket for a relative path, and report a backup that is only local.
std::string RefuseUrl(const std::string& place) {
  std::error_code unknown;
  if (place.find("://") >= place.find('/') || std::filesystem::exists(place, unknown)) return "";
  return "a URL is not supported; name a local path, or use - and a pipe";
}

void AddScratch(CLI::App& command, auto& given) {
  command
      .add_option("--scratch", given.scratch,
                  "Directory for temporary files (default: TMPDIR or /var/tmp)")
      ->type_name("DIR");
}

void AddBackupPrune(CommandTree& tree, CLI::App& backup,
                    const std::shared_ptr<BackupArguments>& given) {
  CLI::App* command =
      tree.AddAdminCommand(backup, "prune", "Remove old restore points and free their space");
  command->add_option("directory", given->place, "The backup's directory")
      ->required()
      ->check(RefuseUrl)
      ->type_name("DIR");
  const auto malformed = [](const std::string& text) {
    return ParseValidity(text).has_value() ? "" : "\"" + text + "\" " + kMalformedValidity;
  };
  command
      ->add_option_function<std::string>(
          "--keep-within",
          [given](const std::string& text) { given->keep_within = ParseValidity(text); },
          "Keep this period before the newest restore point, such as 7d")
      ->check(CLI::Validator(malformed, ""))
      ->type_name("TIME");
  AddNumber<uint64_t>(*command, "--keep-last",
                      [given](uint64_t count) { given->keep_last = count; },
                      "Keep this many restore points, in addition to --keep-within", {.min = 1});
  command->add_flag("--dry-run", given->dry_run, "Show what would be removed, and change nothing");
  AddScratch(*command, *given);
  tree.OnRun(command, RunBackupPrune, given);
}

void AddRestoreOptions(CLI::App& command, BackupArguments& given) {
  CLI::Option* no_users = command.add_flag("--no-users", given.without_users,
                                           "Do not restore users, roles and access control");
  CLI::Option* live =
      command.add_flag("--live", given.live, "Write the keys into a cluster that is in use")
          ->excludes(no_users);
  command.add_flag("--all", given.all, "Restore all keys instead of one prefix")
      ->needs(live)
      ->excludes("--prefix");
  command
      .add_option_function<std::string>(
          "--to-prefix", [&given](const std::string& text) { given.new_prefix = text; },
          "Replace --prefix with this prefix in the restored keys")
      ->needs(live)
      ->type_name("PREFIX");
  command
      .add_flag("--overwrite", given.overwrite, "Replace existing keys instead of skipping them")
      ->needs(live);
  AddDatabase(command, given.database, "Only this Redis database (default: all)")->needs(live);
  command.add_flag("--dry-run", given.dry_run, "Count what would be restored, and write nothing")
      ->needs(live);
}

}  // namespace

void AddBackup(CommandTree& tree, const char* group) {
  CLI::App* backup = CommandTree::Add(tree.app(), "backup", "Back up and restore", group);
  backup->require_subcommand(1);
  const auto given = std::make_shared<BackupArguments>();

  CLI::App* command =
      tree.AddAdminCommand(*backup, "create", "Create a backup, or add a restore point to one");
  command
      ->add_option("directory", given->place,
                   "A directory, or - to write a tar archive to standard output")
      ->required()
      ->check(RefuseUrl)
      ->type_name("DIR");
  AddSize(*command, "--rate", given->bytes_per_second,
          "Bytes to copy per second; 0 is unlimited (default: 50MB)");
  CLI::Option* follow =
      command->add_flag("--follow", given->follow, "Keep adding restore points until interrupted");
  AddDuration(
      *command, "--interval", [given](std::chrono::milliseconds time) { given->interval = time; },
      "Time between restore points (default: 5s)")
      ->needs(follow);
  tree.OnRun(command, RunBackupCreate, given);

  const auto add_reading = [&](const char* name, const char* description, auto run) {
    CLI::App* added = tree.AddAdminCommand(*backup, name, description);
    added->add_option("backup", given->place, "A directory, a tar archive, or - for standard input")
        ->required()
        ->check(RefuseUrl)
        ->type_name("BACKUP");
    AddScratch(*added, *given);
    tree.OnRun(added, run, given);
    if (run == RunBackupList) return added;
    // CLI11 would take an empty text, as from an unset variable, for no time at all.
    added
        ->add_option_function<std::string>(
            "--at", [given](const std::string& text) { given->at = text; },
            "A time such as 2027-01-31T14:05:00Z (default: the newest restore point)")
        ->type_name("TIME");
    added->add_option("--prefix", given->prefix, "Only the keys that begin with this prefix")
        ->type_name("PREFIX");
    return added;
  };
  add_reading("list", "List the periods that a backup can restore", RunBackupList);
  add_reading("verify", "Check that a backup is intact and can be restored", RunBackupVerify);
  AddRestoreOptions(
      *add_reading("restore", "Restore into an empty cluster, or with --live into one in use",
                   RunBackupRestore),
      *given);
  AddBackupPrune(tree, *backup, given);
}

void AddKept(CommandTree& tree, const char* group) {
  CLI::App* kept = CommandTree::Add(tree.app(), "kept",
                                    "Inspect and restore replicas that a node has kept", group);
  kept->require_subcommand(1);
  const auto given = std::make_shared<KeptArguments>();
  const auto add = [&](const char* name, const char* description, auto run) {
    CLI::App* added = tree.AddAdminCommand(*kept, name, description);
    const char* const what = run == RunKeptList ? "The node's data directory"
                                                : "A kept replica, as flotilla kept list shows it";
    added->add_option("directory", given->dir, what)->required()->type_name("DIR");
    tree.OnRun(added, run, given);
    if (run == RunKeptList || run == RunKeptDiscard) return added;
    added->add_option("--prefix", given->prefix, "Only the keys that begin with this prefix")
        ->type_name("PREFIX");
    AddScratch(*added, *given);
    return added;
  };
  add("list", "List the replicas that a node has kept", RunKeptList);
  add("export", "Print the keys of a kept replica, in the format of flotilla export",
      RunKeptExport);
  add("diff", "List the keys in which a kept replica and the cluster differ", RunKeptDiff);
  CLI::App* restore =
      add("restore", "Write the keys of a kept replica into the cluster", RunKeptRestore);
  restore->add_flag("--overwrite", given->overwrite,
                    "Replace existing keys instead of skipping them");
  restore->add_flag("--dry-run", given->dry_run, "Count what would be restored, and write nothing");
  add("discard", "Delete a kept replica for good", RunKeptDiscard);
}

}  // namespace flotilla::cli
