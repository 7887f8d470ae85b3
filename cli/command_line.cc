// Declares the commands and options of `flotilla`. The files in commands/ implement them.
#include "cli/command_line.h"

#include <map>
#include <memory>
#include <optional>
#include <sstream>
#include <utility>

#include "cli/arguments.h"
#include "cli/bundle/bundle_command.h"
#include "cli/command_tree.h"
#include "cli/commands/cluster_commands.h"
#include "cli/commands/debug_commands.h"
#include "cli/commands/node_command.h"
#include "cli/commands/op_command.h"
#include "cli/commands/shard_command.h"
#include "cli/commands/transfer_commands.h"
#include "cli/help.h"
#include "cli/io/context.h"
#include "cli/io/environment.h"
#include "cli/io/exit_code.h"
#include "cli/io/terminal_filter.h"
#include "cli/option_kinds.h"
#include "sharding/cluster_settings.h"
#include "sharding/slot.h"
#include <CLI/CLI.hpp>

namespace flotilla::cli {

namespace {

constexpr const char* kTransfers = "Import and export";
constexpr const char* kOperations = "Manage the cluster";
constexpr const char* kOther = "Help and version";

constexpr const char* kVersionLine = "flotilla " FLOTILLA_VERSION;

class CommandLine : CommandTree {
 public:
  CommandLine(Context& context, std::vector<std::string> args);
  // Chooses what to run, without running it.
  std::optional<UsageError> Parse();
  ExitCode Run();

 private:
  // The innermost command that the parser has recognized.
  const CLI::App& Understood() const;
  ExitCode Print(const std::string& text);
  ExitCode Report(const UsageError& error);

  void AddGlobalOptions();
  void AddTransfers();
  void AddCluster();
  void AddNodes();
  void AddSteps();
  void AddShards();
  void AddDebug();
  void AddRecover(CLI::App& debug);
  void AddHelpAndVersion();

  const std::vector<std::string> args_;
};

CommandLine::CommandLine(Context& context, std::vector<std::string> args)
    : CommandTree(context), args_(std::move(args)) {
  app_.require_subcommand(1);
  app_.fallthrough();
  app_.set_help_flag("-h,--help", "Print this help and exit");
  app_.set_version_flag("--version", kVersionLine, "Print the version and exit");
  AddGlobalOptions();
  AddDataCommands(*this);
  AddCoordination(*this);
  AddTransfers();
  AddCopy(*this, kTransfers);
  AddCluster();
  AddNodes();
  AddShards();
  AddSteps();
  AddBackup(*this, kOperations);
  AddKept(*this, kOperations);
  AddDebug();
  AddSecurity(*this);
  AddHelpAndVersion();
}

void CommandLine::AddGlobalOptions() {
  GlobalOptions& options = context_.options;
  app_.add_option("--endpoints", options.endpoints,
                  "Addresses of one or more nodes, separated by commas")
      ->envname("FLOTILLA_ENDPOINTS")
      ->type_name("HOST:PORT,...")
      ->capture_default_str();
  AddDuration(
      app_, "--timeout", [&options](auto time) { options.timeout = time; },
      "Time limit of a request, including its retries (default: 5s for reads and writes, 60s for "
      "import)")
      ->envname("FLOTILLA_TIMEOUT");
  app_.add_option("--zone", options.zone, "Send stale reads to a replica in this zone")
      ->envname("FLOTILLA_ZONE")
      ->type_name("NAME");
  const std::map<std::string, OutputFormat> formats = {{"table", OutputFormat::kTable},
                                                       {"plain", OutputFormat::kPlain},
                                                       {"json", OutputFormat::kJson},
                                                       {"raw", OutputFormat::kRaw}};
  app_.add_option_function<std::string>(
          "-o,--output",
          [&options, formats](const std::string& name) { options.output = formats.at(name); },
          "Output format: table, plain, json or raw (default: table on a terminal, otherwise "
          "plain)")
      ->check(CLI::IsMember({"table", "plain", "json", "raw"}).description(""))
      ->type_name("FORMAT");
}

void CommandLine::AddTransfers() {
  auto import = std::make_shared<ImportArguments>();
  CLI::App* command = Add(app_, "import", "Load keys from a CSV, TSV or JSON file", kTransfers);
  AddImportOptions(*command, *import);
  OnRun(command, RunImport, import);

  auto exported = std::make_shared<ExportArguments>();
  command = Add(app_, "export", "Write keys to a file that import can load", kTransfers);
  AddExportOptions(*command, *exported);
  OnRun(command, RunExport, exported);
}

void AddSettings(CLI::App& command, ClusterSettings& changed) {
  CLI::App& group = *command.add_option_group("Settings", "without any, they are only shown");
  const auto number = [&group](const char* name, std::optional<uint64_t>& value, const char* text) {
    AddNumber<uint64_t>(
        group, name, [&value](uint64_t given) { value = given; }, text);
  };
  const auto size = [&group](const char* name, std::optional<uint64_t>& value, const char* text) {
    AddSize(group, name, value, text);
  };
  const auto zone = [&group](const char* name, std::optional<std::string>& value,
                             const char* text) {
    const auto set = [&value](const std::string& given) { value = given; };
    group.add_option_function<std::string>(name, set, text)->type_name("ZONE");
  };
  const auto flag = [&group](const char* name, std::optional<bool>& value, const char* text) {
    const auto set = [&value](const std::string& given) { value = given == "true"; };
    group.add_option_function<std::string>(name, set, text)
        ->check(CLI::IsMember({"true", "false"}).description(""))
        ->type_name("BOOL");
  };
#define FLOTILLA_SETTING(field, kind, option, help) kind("--" option, changed.field, help);
  FLOTILLA_CLUSTER_SETTINGS(FLOTILLA_SETTING)
#undef FLOTILLA_SETTING
}

void CommandLine::AddCluster() {
  CLI::App* cluster =
      Add(app_, "cluster", "Check the cluster's health, change its settings, and finish an upgrade",
          kOperations);
  cluster->require_subcommand(1);
  // Status and health poll the nodes themselves, so the password prompt has to come first.
  const auto after_login = [this](auto run, const auto& arguments) {
    return [this, run, arguments] {
      (void)context_.LoginCredentials();
      return run(context_, *arguments);
    };
  };
  auto status = std::make_shared<ClusterStatusArguments>();
  CLI::App* command =
      AddAdminCommand(*cluster, "status", "Show the nodes, the shards and any problems");
  AddDuration(
      *command, "--wait", [status = status.get()](auto time) { status->wait = time; },
      "Wait up to this long for the cluster to become healthy");
  command->add_flag("--all", status->all, "List every replica, also on a terminal");
  OnRun(command, after_login(RunClusterStatus, status));

  auto health = std::make_shared<ClusterHealthArguments>();
  command = AddAdminCommand(*cluster, "health",
                            "Summarize health, fault tolerance and running operations");
  command->add_flag("--watch", health->watch,
                    "Print the report again on every change, until interrupted");
  OnRun(command, after_login(RunClusterHealth, health));

  OnRun(AddAdminCommand(*cluster, "plan", "Show the balancer's next steps and what blocks them"),
        RunClusterPlan, std::make_shared<ClusterPlanArguments>());

  auto settings = std::make_shared<ClusterSettingsArguments>();
  command = AddAdminCommand(*cluster, "settings",
                            "Show or change the replicas, limits, splits and leader zone");
  AddSettings(*command, settings->changed);
  OnRun(command, RunClusterSettings, settings);

  auto upgrade = std::make_shared<ClusterUpgradeArguments>();
  command =
      AddAdminCommand(*cluster, "upgrade", "Raise the cluster version after upgrading all nodes");
  command->add_flag("--check,--dry-run", upgrade->check, "Only show whether the nodes are ready");
  command->footer("Raising the version cannot be undone. See docs/upgrades.md.");
  OnRun(command, RunClusterUpgrade, upgrade);
}

// The initial value of `wait` is the default.
void AddWait(CLI::App& command, bool& wait, CLI::Option* dry_run) {
  const auto add = [&](const char* name, bool value, const std::string& description) {
    return command
        .add_flag_callback(
            name, [&wait, value] { wait = value; },
            description + (wait == value ? " (the default)" : ""))
        ->excludes(dry_run);
  };
  CLI::Option* waits = add("--wait", true, "Wait until the node has no replicas left");
  add("--no-wait", false, "Return at once, while the replicas move")->excludes(waits);
}

void CommandLine::AddNodes() {
  CLI::App* node = Add(app_, "node", "List, drain and remove nodes", kOperations);
  node->require_subcommand(1);
  OnRun(AddAdminCommand(*node, "list", "List the nodes with their addresses and states"),
        RunNodeList, std::make_shared<NodeListArguments>());

  const auto add = [&](const char* name, const char* description,
                       ExitCode (*run)(Context&, const NodeDutyArguments&)) {
    auto arguments = std::make_shared<NodeDutyArguments>();
    CLI::App* command = AddAdminCommand(*node, name, description);
    AddNode(*command, "node", arguments->node, "The node's id");
    CLI::Option* dry_run = command->add_flag(
        "--dry-run", arguments->dry_run, "Only show which replicas would move and which could not");
    if (run != RunNodeServe) {
      command->add_flag("--force", arguments->force,
                        "Proceed even if no other node can take the replicas");
      arguments->wait = run == RunNodeRemove;
      AddWait(*command, arguments->wait, dry_run);
    }
    OnRun(command, run, arguments);
  };
  add("drain", "Move all replicas off a node, but keep it in the cluster", RunNodeDrain);
  add("serve", "Let a drained node hold replicas again", RunNodeServe);
  add("remove", "Drain a live or dead node and remove it from the cluster", RunNodeRemove);
}

void CommandLine::AddSteps() {
  CLI::App* op = Add(app_, "op", "Follow and cancel replica moves and shard splits", kOperations);
  op->require_subcommand(1);
  auto list = std::make_shared<OperationListArguments>();
  CLI::App* command =
      AddAdminCommand(*op, "list", "List the running operations and their progress");
  command->add_flag("--all", list->all, "Include operations that have ended recently");
  OnRun(command, RunOperationList, list);

  auto watch = std::make_shared<OperationWatchArguments>();
  command = AddAdminCommand(*op, "watch", "Follow all operations, or one until it ends");
  AddNumber(*command, "operation", watch->operation,
            "The operation's id (default: all, until interrupted)", {.min = 1});
  OnRun(command, RunOperationWatch, watch);

  const auto add = [&](const char* name, const char* description, auto run) {
    auto arguments = std::make_shared<OperationArguments>();
    CLI::App* of_one = AddAdminCommand(*op, name, description);
    AddNumber(*of_one, "operation", arguments->operation, "The operation's id")->required();
    OnRun(of_one, run, arguments);
    return of_one;
  };
  add("show", "Show the cause, progress and result of an operation", RunOperationShow);
  add("cancel", "Cancel an operation and undo its steps", RunOperationCancel)
      ->footer("The balancer waits ten minutes before it starts the same operation again.");
}

void CommandLine::AddShards() {
  CLI::App* shard =
      Add(app_, "shard", "List and split shards, and move their replicas", kOperations);
  shard->require_subcommand(1);
  OnRun(AddAdminCommand(*shard, "list", "List the shards with their slots, replicas and load"),
        RunShardList, std::make_shared<ShardListArguments>());

  auto hot = std::make_shared<ShardHotKeysArguments>();
  CLI::App* command = AddAdminCommand(*shard, "hot-keys", "List the keys with the most requests");
  AddNumber(*command, "shard", hot->shard, "The shard's id (default: all)", {.min = 1});
  AddNumber(*command, "--limit", hot->limit, "List this many keys, up to 100 (default: 10)",
            {.min = 1, .max = 100});
  command->footer(
      "The rates are estimates for the last seconds. You see only the keys that you may read.");
  OnRun(command, RunShardHotKeys, hot);

  auto split = std::make_shared<ShardSplitArguments>();
  command = AddAdminCommand(*shard, "split", "Split a shard in two");
  const auto add_number = [](CLI::App* to, const char* name, uint64_t& number, const char* text) {
    return AddNumber(*to, name, number, text)->required();
  };
  add_number(command, "shard", split->shard, "The shard's id");
  AddNumber<uint16_t>(
      *command, "--at", [split = split.get()](uint16_t slot) { split->options.at = slot; },
      "The first slot of the new shard (default: the middle)", {.max = sharding::kSlotCount - 1});
  OnRun(command, RunShardSplit, split);

  auto scrub = std::make_shared<ShardScrubArguments>();
  command = AddAdminCommand(*shard, "scrub", "Compare the replicas of each shard now");
  AddNumber<uint64_t>(*command, "shard", [scrub = scrub.get()](uint64_t id) { scrub->shard = id; },
                      "The shard's id, or 0 for the metadata shard (default: all)", {});
  command->footer("Exits with 3 if replicas differ, and with 4 if some did not take part.");
  OnRun(command, RunShardScrub, scrub);

  const auto add = [&](const char* name, const char* description,
                       ExitCode (*run)(Context&, const ShardReplicaArguments&)) {
    auto arguments = std::make_shared<ShardReplicaArguments>();
    CLI::App* added = AddAdminCommand(*shard, name, description);
    add_number(added, "shard", arguments->shard, "The shard's id");
    const bool moves = run == RunShardMove;
    AddNode(*added, moves ? "from" : "node", arguments->node,
            moves ? "The id of the node that has the replica" : "The node's id");
    if (moves) AddNode(*added, "to", arguments->to, "The id of the node that receives it");
    OnRun(added, run, arguments);
  };
  add("transfer", "Transfer a shard's leadership to another node", RunShardTransfer);
  add("add-replica", "Add a replica of a shard on a node", RunShardAddReplica);
  add("remove-replica", "Remove a shard's replica from a node", RunShardRemoveReplica);
  add("move", "Move a replica from one node to another", RunShardMove);
}

void CommandLine::AddDebug() {
  CLI::App* debug =
      Add(app_, "debug", "Collect diagnostics, and recover from a lost majority", kOperations);
  debug->require_subcommand(1);
  CLI::App* wal = Add(*debug, "wal", "Inspect the write-ahead log", "Commands");
  wal->require_subcommand(1);
  auto dump = std::make_shared<DebugWalArguments>();
  CLI::App* command = AddAdminCommand(*wal, "dump", "Print the records of a stopped node's log");
  command->add_option("directory", dump->dir, "The directory log/ in the node's data directory")
      ->required()
      ->type_name("DIR");
  OnRun(command, RunDebugWalDump, dump);

  auto bundle = std::make_shared<BundleArguments>();
  bundle->tool_version = FLOTILLA_VERSION;
  command =
      AddAdminCommand(*debug, "bundle", "Collect diagnostics for a bug report, without user data");
  command
      ->add_option("file", bundle->file, "The archive to write (default: flotilla-bundle-TIME.tar)")
      ->type_name("FILE");
  OnRun(command, RunDebugBundle, bundle);
  AddRecover(*debug);
}

void CommandLine::AddRecover(CLI::App& debug) {
  auto recover = std::make_shared<DebugRecoverArguments>();
  CLI::App* command =
      AddAdminCommand(debug, "recover", "Recover shards that have permanently lost their majority");
  command
      ->add_option("directory", recover->dirs,
                   "The data directories of the surviving nodes, which must be stopped")
      ->required()
      ->type_name("DIR");
  CLI::Option* apply = command->add_flag("--apply", recover->apply,
                                         "Perform the recovery (default: only print a report)");
  command->add_option("--lost", recover->lost, "The ids of the lost nodes, as listed in the report")
      ->needs(apply)
      ->type_name("N,...");
  command
      ->add_flag("--allow-empty", recover->allow_empty,
                 "Recreate shards without a surviving replica as empty shards")
      ->needs(apply);
  command
      ->add_option("--accept-loss", recover->accept_loss,
                   "Recover without the rows that no replica can supply; the report names them, "
                   "and gives the code")
      ->needs(apply)
      ->type_name("CODE");
  command
      ->add_option("--copies", recover->copies,
                   "Copies of the data directories of nodes on other machines, which supply rows "
                   "that are damaged here")
      ->type_name("DIR");
  CLI::Option* surveys =
      command->add_option("--surveys", recover->surveys, "The survey files of all surviving nodes")
          ->type_name("FILE");
  command
      ->add_option("--save-survey", recover->save_survey,
                   "Only write a survey file that describes the data directories, for a recovery "
                   "across several machines")
      ->excludes(apply)
      ->excludes(surveys)
      ->type_name("FILE");
  command->footer("Acknowledged writes may be lost. Read docs/disaster-recovery.md first.");
  OnRun(command, RunDebugRecover, recover);
}

void CommandLine::AddHelpAndVersion() {
  auto words = std::make_shared<std::vector<std::string>>();
  CLI::App* command = Add(app_, "help", "Show the help page of a command", kOther);
  CLI::Option* named = command->add_option("command", *words, "The command and its subcommands")
                           ->type_name("COMMAND");
  const CLI::Option* markdown = command->add_flag("--markdown")
                                    ->description("Print the reference of all commands as Markdown")
                                    ->excludes(named);
  OnRun(command, [this, words, markdown] {
    if (markdown->count() > 0) return Print(MarkdownReference(app_));
    if (const auto unknown = FindUnknownWord(app_, *words)) return Report(*unknown);
    const CLI::App* page = &app_;
    for (const std::string& word : *words) {
      if (const CLI::App* below = FindSubcommand(*page, word)) page = below;
    }
    return Print(HelpPage(*page));
  });

  OnRun(AddWithJson(app_, "version", "Print the version of the CLI", kOther), [this] {
    if (!context_.WantsJson()) return Print(std::string(kVersionLine) + "\n");
    context_.MakePrinter().Print({{"version", std::string(FLOTILLA_VERSION)}});
    return kExitOk;
  });
}

const CLI::App& CommandLine::Understood() const {
  const CLI::App* command = &app_;
  while (!SubcommandsOf(*command).empty() && !command->get_subcommands().empty()) {
    command = command->get_subcommands().front();
  }
  return *command;
}

ExitCode CommandLine::Print(const std::string& text) {
  context_.environment().out << text;
  return kExitOk;
}

ExitCode CommandLine::Report(const UsageError& error) {
  return ReportUsageError(context_.environment().err, error.why, error.next_step);
}

std::optional<UsageError> CommandLine::Parse() {
  if (std::optional<UsageError> misread = CheckArguments(app_, args_)) return misread;
  try {
    // CLI11 takes the arguments in reverse.
    app_.parse(std::vector<std::string>(args_.rbegin(), args_.rend()));
  } catch (const CLI::CallForVersion&) {
    chosen_ = [this] { return Print(std::string(kVersionLine) + "\n"); };
  } catch (const CLI::CallForHelp&) {
    chosen_ = [this] { return Print(HelpPage(Understood())); };
    // The page of the parent would hide that the command does not exist.
    if (!SubcommandsOf(Understood()).empty()) return FindUnknownWord(app_, args_);
  } catch (const CLI::ParseError& error) {
    return FindUnknownWord(app_, args_).value_or(ExplainParseError(Understood(), error));
  }
  context_.command = PathOf(Understood());
  context_.PreferLoginOptions({.user = app_.count("--user") > 0,
                               .password_file = app_.count("--password-file") > 0,
                               .cert_file = app_.count("--cert-file") > 0,
                               .token_file = app_.count("--token-file") > 0});
  return std::nullopt;
}

ExitCode CommandLine::Run() {
  if (args_.empty()) {
    (void)Print(HelpPage(app_));
    // A script whose command is an unset variable must still fail.
    return kExitUsage;
  }
  const std::optional<UsageError> error = Parse();
  return error.has_value() ? Report(*error) : chosen_();
}

}  // namespace

StatusOr<std::string> ParseCommandLine(const std::vector<std::string>& args) {
  std::stringstream unused;
  Environment environment{.in = unused, .out = unused, .err = unused};
  Context context(environment);
  const std::optional<UsageError> error = CommandLine(context, args).Parse();
  if (error.has_value()) return Status(StatusCode::kInvalidArgument, error->why);
  return context.command;
}

int RunCommandLine(std::vector<std::string> args, Environment& environment) {
  std::optional<TerminalFilter> out_filter;
  std::optional<TerminalFilter> err_filter;
  if (environment.out_is_terminal) out_filter.emplace(environment.out);
  if (environment.err_is_terminal) err_filter.emplace(environment.err);
  Context context(environment);
  const ExitCode code = CommandLine(context, std::move(args)).Run();
  environment.out.flush();
  if (environment.out) return code;
  return ReportError(environment.err, "write the results",
                     Status(StatusCode::kInternal, "standard output cannot be written"));
}

}  // namespace flotilla::cli
