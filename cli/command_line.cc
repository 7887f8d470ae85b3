// Declares the commands and options of `flotilla`. The files in commands/ implement them.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "cli/arguments.h"
#include "cli/bundle/bundle_command.h"
#include "cli/command_tree.h"
#include "cli/commands/cluster_commands.h"
#include "cli/commands/data_commands.h"
#include "cli/commands/debug_commands.h"
#include "cli/commands/node_command.h"
#include "cli/commands/op_command.h"
#include "cli/commands/shard_command.h"
#include "cli/commands/transfer_commands.h"
#include "cli/commands/txn_command.h"
#include "cli/io/context.h"
#include "cli/io/environment.h"
#include "cli/io/exit_code.h"
#include "cli/io/terminal_filter.h"
#include "cli/io/text_encoding.h"
#include "cli/option_kinds.h"
#include "sharding/slot.h"
#include <CLI/CLI.hpp>

namespace flotilla::cli {

namespace {

constexpr const char* kExitCodes =
    "Exit codes: 0 ok, 1 other, 2 usage, 3 not found or condition failed, 4 unavailable,\n"
    "5 denied, 6 outcome unknown.";

constexpr const char* kReads = "Reading";
constexpr const char* kWrites = "Writing";
constexpr const char* kTransfers = "Many at once";
constexpr const char* kOperations = "Looking after a cluster";

class CommandLine : CommandTree {
 public:
  explicit CommandLine(Context& context);
  ExitCode Run(std::vector<std::string> args);

 private:
  void AddGlobalOptions();
  void AddReads();
  void AddScan();
  void AddWrites();
  void AddCas();
  void AddDelete();
  void AddTxn();
  void AddTransfers();
  void AddCluster();
  void AddNodes();
  void AddSteps();
  void AddShards();
  void AddDebug();
  void AddRecover(CLI::App& debug);
};

CommandLine::CommandLine(Context& context) : CommandTree(context) {
  app_.footer(kExitCodes);
  app_.require_subcommand(1);
  app_.fallthrough();
  app_.get_formatter()->column_width(32);
  app_.set_version_flag("--version", "flotilla " FLOTILLA_VERSION, "Print the version and exit");
  AddGlobalOptions();
  AddReads();
  AddScan();
  AddWrites();
  AddCas();
  AddDelete();
  AddTxn();
  AddTransfers();
  AddCluster();
  AddNodes();
  AddShards();
  AddSteps();
  AddBackup(*this, kOperations);
  AddDebug();
  AddSecurity(*this);
}

void CommandLine::AddGlobalOptions() {
  GlobalOptions& options = context_.options;
  app_.add_option("--endpoints", options.endpoints, "Some nodes of the cluster, comma-separated")
      ->envname("FLOTILLA_ENDPOINTS")
      ->type_name("HOST:PORT,...")
      ->capture_default_str();
  AddDuration(
      app_, "--timeout", [&options](auto time) { options.timeout = time; },
      "Of a call, all tries together; else 5s, import 60s")
      ->envname("FLOTILLA_TIMEOUT");
  const std::map<std::string, OutputFormat> formats = {{"table", OutputFormat::kTable},
                                                       {"plain", OutputFormat::kPlain},
                                                       {"json", OutputFormat::kJson},
                                                       {"raw", OutputFormat::kRaw}};
  app_.add_option_function<std::string>(
          "-o,--output",
          [&options, formats](const std::string& name) { options.output = formats.at(name); },
          "table, plain, json or raw; else table on a terminal")
      ->check(CLI::IsMember({"table", "plain", "json", "raw"}).description(""))
      ->type_name("FORMAT");
}

void CommandLine::AddReads() {
  auto get = std::make_shared<GetArguments>();
  get->keys.resize(1);
  CLI::App* command = Add(app_, "get", "Print the value of a key", kReads);
  AddKey(*command, get->keys.front());
  AddStale(*command, get->stale);
  command->add_flag("--expiry", get->expiry, "When the key expires, in place of its value");
  OnRun(command, RunGet, get);

  auto mget = std::make_shared<GetArguments>();
  command = Add(app_, "mget", "Print the values of several keys", kReads);
  // With an ordinary list option, CLI11 would read "[a,b]" as two keys and "{}" as none. An option
  // that expects more values than it gets takes each one literally.
  constexpr int kNeverEnough = 1 << 20;
  const auto set_keys = [mget = mget.get()](const CLI::results_t& keys) {
    mget->keys = keys;
    return true;
  };
  command->add_option("keys", set_keys, "The keys")
      ->required()
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
      ->expected(kNeverEnough, -1)
      ->type_name("KEY");
  AddStale(*command, mget->stale);
  OnRun(command, RunMultiGet, mget);
}

void CommandLine::AddScan() {
  auto scan = std::make_shared<ScanArguments>();
  CLI::App* command = Add(app_, "scan", "Print the keys of a range, in order", kReads);
  AddRange(*command, scan->range);
  AddPrefix(*command, "prefix", scan->range);
  ScanOptions& options = scan->options;
  command->add_flag("--reverse", options.reverse, "From the highest key down");
  command->add_flag("--keys-only", options.keys_only, "Without values");
  command->add_flag("--count", scan->count, "Only how many there are");
  AddNumber(*command, "--limit", options.limit, "So many at most; else all", {.min = 1});
  AddNumber(*command, "--page-size", options.page_size, "Entries of one request",
            {.min = 1, .max = 1000});
  command
      ->add_option_function<std::string>(
          "--page-token",
          [&options](const std::string& text) { options.page_token = *FromBase64(text); },
          "Go on where an earlier scan of the same range stopped")
      ->check(CLI::Validator(
          [](const std::string& text) {
            return FromBase64(text).has_value() ? "" : std::string("it is no token of a scan");
          },
          ""))
      ->type_name("TOKEN");
  command->add_flag_callback(
      "--stale", [&options] { options.level = ReadLevel::kStale; },
      "What the asked node has, without asking a majority");
  OnRun(command, RunScan, scan);
}

void CommandLine::AddWrites() {
  const auto add = [this](const char* name, const char* description,
                          ExitCode (*run)(Context&, const WriteArguments&)) {
    auto write = std::make_shared<WriteArguments>();
    CLI::App* command = Add(app_, name, description, kWrites);
    AddKey(*command, write->key);
    AddValue(*command, write->value);
    if (run == RunPut) AddTtl(*command, write->ttl);
    OnRun(command, run, write);
  };
  add("put", "Set a key to a value", RunPut);
  add("append", "Add to the end of a value", RunAppend);

  auto increment = std::make_shared<IncrementArguments>();
  CLI::App* command = Add(app_, "incr", "Add to a number; an absent key counts as 0", kWrites);
  AddKey(*command, increment->key);
  AddNumber(*command, "--by", increment->delta, "What to add; may be negative")
      ->default_str(std::to_string(increment->delta));
  OnRun(command, RunIncrement, increment);
}

void CommandLine::AddCas() {
  auto cas = std::make_shared<CasArguments>();
  CLI::App* command = Add(app_, "cas", "Set a key to a value if it is as expected", kWrites);
  Condition& condition = cas->condition;
  command
      ->add_option_function<std::string>(
          "key",
          [arguments = cas.get()](const std::string& key) {
            arguments->write.key = arguments->condition.key = key;
          },
          "The key")
      ->required()
      ->type_name("KEY");
  AddValue(*command, cas->write.value);
  AddTtl(*command, cas->write.ttl);
  CLI::Option_group* expected = command->add_option_group("Expected", "Exactly one of");
  expected->require_option(1);
  const auto set = [&condition](Condition::Kind kind) {
    return [&condition, kind] { condition.kind = kind; };
  };
  expected->add_flag_callback("--if-absent", set(Condition::Kind::kAbsent), "There is no such key");
  expected->add_flag_callback("--if-exists", set(Condition::Kind::kExists), "There is such a key");
  AddNumber<uint64_t>(
      *expected, "--if-version",
      [&condition](uint64_t version) {
        condition.kind = Condition::Kind::kVersion;
        condition.version = version;
      },
      "It has this version; 0: absent");
  expected
      ->add_option_function<std::string>(
          "--if-value",
          [&condition](const std::string& value) {
            condition.kind = Condition::Kind::kValue;
            condition.value = value;
          },
          "It has this value")
      ->type_name("VALUE");
  OnRun(command, RunCas, cas);
}

void CommandLine::AddDelete() {
  auto del = std::make_shared<DeleteArguments>();
  CLI::App* command = Add(app_, "del", "Delete a key, or all keys of a range", kWrites);
  CLI::Option_group* what = command->add_option_group("What", "A key, or a range");
  what->require_option(1, 2);
  CLI::Option* key = what->add_option("key", del->key, "The key")->type_name("KEY");
  AddRange(*what, del->range);
  AddPrefix(*what, "--prefix", del->range)->excludes(key);
  key->excludes("--from")->excludes("--to");
  what->add_flag("--all", del->all, "All keys there are")
      ->excludes(key)
      ->excludes("--from")
      ->excludes("--to")
      ->excludes("--prefix");
  OnRun(command, RunDelete, del);
}

void CommandLine::AddTxn() {
  auto txn = std::make_shared<TxnArguments>();
  CLI::App* command =
      Add(app_, "txn", "If all conditions hold do some writes, else others", kWrites);
  command->add_option("json", txn->json, "The transaction; without it, standard input")
      ->type_name("JSON");
  command->footer(
      "Example: flotilla txn '{\"if\":[{\"key\":\"{a}lock\",\"absent\":true}],\n"
      "  \"then\":[{\"put\":\"{a}lock\",\"value\":\"me\"},{\"increment\":\"{a}n\",\"by\":2}],\n"
      "  \"else\":[{\"append\":\"{a}log\",\"value\":\"busy\"},{\"delete\":\"{a}x\"}]}'\n"
      "A put with \"ttl\":\"30s\" expires.\n"
      "Conditions: absent, exists (true), version (a number), value. All keys share a {hash tag}.");
  OnRun(command, RunTxn, txn);
}

void CommandLine::AddTransfers() {
  auto import = std::make_shared<ImportArguments>();
  CLI::App* command = Add(app_, "import", "Put records from CSV, TSV or JSON", kTransfers);
  AddImportOptions(*command, *import);
  OnRun(command, RunImport, import);

  auto exported = std::make_shared<ExportArguments>();
  command = Add(app_, "export", "Write a range as lines that import reads", kTransfers);
  AddExportOptions(*command, *exported);
  OnRun(command, RunExport, exported);
}

void CommandLine::AddCluster() {
  CLI::App* cluster = Add(app_, "cluster", "See how a cluster is", kOperations);
  cluster->require_subcommand(1);
  auto status = std::make_shared<ClusterStatusArguments>();
  CLI::App* command = AddAdminCommand(*cluster, "status", "Nodes, replicas and what is wrong");
  AddDuration(
      *command, "--wait", [status = status.get()](auto time) { status->wait = time; },
      "Until it is healthy, so long at most");
  command->add_flag("--all", status->all, "List every replica, also on a terminal");
  OnRun(command, RunClusterStatus, status);

  auto health = std::make_shared<ClusterHealthArguments>();
  command = AddAdminCommand(*cluster, "health",
                            "Whether all is well, how many nodes may fail, and what is moving");
  command->add_flag("--watch", health->watch, "Again whenever it changes, until interrupted");
  OnRun(command, RunClusterHealth, health);

  OnRun(AddAdminCommand(*cluster, "plan", "What the balancer would do now, and what it cannot"),
        RunClusterPlan, std::make_shared<ClusterPlanArguments>());

  auto upgrade = std::make_shared<ClusterUpgradeArguments>();
  command = AddAdminCommand(*cluster, "upgrade",
                            "Raise the cluster version for good, once all nodes run this release");
  command->add_flag("--check", upgrade->check, "Only show what is in the way");
  OnRun(command, RunClusterUpgrade, upgrade);
}

void CommandLine::AddNodes() {
  CLI::App* node = Add(app_, "node", "See, empty and remove nodes", kOperations);
  node->require_subcommand(1);
  OnRun(AddAdminCommand(*node, "list", "Addresses, zone, weight, state and replicas of all nodes"),
        RunNodeList, std::make_shared<NodeListArguments>());

  const auto add = [&](const char* name, const char* description,
                       ExitCode (*run)(Context&, const NodeDutyArguments&)) {
    auto arguments = std::make_shared<NodeDutyArguments>();
    CLI::App* command = AddAdminCommand(*node, name, description);
    AddNode(*command, "node", arguments->node, "A node's number");
    CLI::Option* dry_run = command->add_flag(
        "--dry-run", arguments->dry_run, "Only show what would be moved, and what could not be");
    if (run != RunNodeServe) {
      command->add_flag("--force", arguments->force,
                        "Also when no other node is left that could take what it holds");
    }
    if (run == RunNodeDrain) {
      command->add_flag("--wait", arguments->wait, "Until it holds nothing")->excludes(dry_run);
    }
    if (run == RunNodeRemove) {
      arguments->wait = true;
      command
          ->add_flag_callback(
              "--no-wait", [arguments = arguments.get()] { arguments->wait = false; },
              "Do not wait until it holds nothing")
          ->excludes(dry_run);
    }
    OnRun(command, run, arguments);
  };
  add("drain", "Move everything away from a node, which stays", RunNodeDrain);
  add("serve", "Let a drained node have its share again", RunNodeServe);
  add("remove", "Move everything away from a node, dead or alive, and forget it", RunNodeRemove);
}

void CommandLine::AddSteps() {
  CLI::App* op = Add(app_, "op", "See and cancel what is being moved and split", kOperations);
  op->require_subcommand(1);
  auto list = std::make_shared<OperationListArguments>();
  CLI::App* command = AddAdminCommand(*op, "list", "The steps under way, and how far they are");
  command->add_flag("--all", list->all, "The last operations that have ended, too");
  OnRun(command, RunOperationList, list);

  auto watch = std::make_shared<OperationWatchArguments>();
  command = AddAdminCommand(*op, "watch",
                            "Steps as they begin and end, until interrupted; or one until it ends");
  AddNumber(*command, "operation", watch->operation, "An operation's number; else all", {.min = 1});
  OnRun(command, RunOperationWatch, watch);

  const auto add = [&](const char* name, const char* description, auto run) {
    auto arguments = std::make_shared<OperationArguments>();
    CLI::App* of_one = AddAdminCommand(*op, name, description);
    AddNumber(*of_one, "operation", arguments->operation, "An operation's number")->required();
    OnRun(of_one, run, arguments);
  };
  add("show", "One operation: why, how far, how it ended", RunOperationShow);
  add("cancel", "Undo what was done of an operation; it is not begun again for ten minutes",
      RunOperationCancel);
}

void CommandLine::AddShards() {
  CLI::App* shard = Add(app_, "shard", "See and change how data is spread", kOperations);
  shard->require_subcommand(1);
  OnRun(AddAdminCommand(*shard, "list", "Slots, leader, replicas, size and load of all shards"),
        RunShardList, std::make_shared<ShardListArguments>());

  auto split = std::make_shared<ShardSplitArguments>();
  CLI::App* command = AddAdminCommand(*shard, "split", "Cut a shard in two");
  const auto add_number = [](CLI::App* to, const char* name, uint64_t& number, const char* text) {
    return AddNumber(*to, name, number, text)->required();
  };
  add_number(command, "shard", split->shard, "The shard");
  AddNumber<uint16_t>(*command, "--at",
                      [split = split.get()](uint16_t slot) { split->options.at = slot; },
                      "The first slot of the new shard; else the one that halves it",
                      {.max = sharding::kSlotCount - 1});
  OnRun(command, RunShardSplit, split);

  const auto add = [&](const char* name, const char* description,
                       ExitCode (*run)(Context&, const ShardReplicaArguments&)) {
    auto arguments = std::make_shared<ShardReplicaArguments>();
    CLI::App* added = AddAdminCommand(*shard, name, description);
    add_number(added, "shard", arguments->shard, "The shard");
    const bool moves = run == RunShardMove;
    AddNode(*added, moves ? "from" : "node", arguments->node, "A node's number");
    if (moves) AddNode(*added, "to", arguments->to, "Another node's number");
    OnRun(added, run, arguments);
  };
  add("transfer", "Let another replica lead", RunShardTransfer);
  add("add-replica", "Give a shard one more replica", RunShardAddReplica);
  add("remove-replica", "Take a replica away", RunShardRemoveReplica);
  add("move", "Move a replica from one node to another", RunShardMove);
}

void CommandLine::AddDebug() {
  CLI::App* debug = Add(app_, "debug", "Look inside", kOperations);
  debug->require_subcommand(1);
  CLI::App* wal = Add(*debug, "wal", "The write-ahead log", "Commands");
  wal->require_subcommand(1);
  auto dump = std::make_shared<DebugWalArguments>();
  CLI::App* command = Add(*wal, "dump", "Print what a log folder holds", "Commands");
  command->add_option("folder", dump->folder, "The log's folder, of a node that is down")
      ->required()
      ->type_name("FOLDER");
  OnRun(command, RunDebugWalDump, dump);

  auto bundle = std::make_shared<BundleArguments>();
  bundle->tool_version = FLOTILLA_VERSION;
  command = AddAdminCommand(*debug, "bundle", "Collect what a bug report needs, without any data");
  command->add_option("file", bundle->file, "The tar archive; else one named by the time")
      ->type_name("FILE");
  OnRun(command, RunDebugBundle, bundle);
  AddRecover(*debug);
}

void CommandLine::AddRecover(CLI::App& debug) {
  auto recover = std::make_shared<DebugRecoverArguments>();
  CLI::App* command =
      AddAdminCommand(debug, "recover", "Bring back shards whose majority is lost for good");
  command->add_option("folders", recover->folders, "The data folders of the survivors, all stopped")
      ->required()
      ->type_name("FOLDER");
  CLI::Option* apply =
      command->add_flag("--apply", recover->apply, "Change the folders; else only report");
  command->add_option("--lost", recover->lost, "The nodes to give up, as the report names them")
      ->needs(apply)
      ->type_name("N,...");
  command->add_flag("--allow-empty", recover->allow_empty, "Begin empty where nothing is left")
      ->needs(apply);
  CLI::Option* surveys =
      command->add_option("--surveys", recover->surveys, "The saved surveys of all survivors")
          ->type_name("FILE");
  command
      ->add_option("--save-survey", recover->save_survey,
                   "Only describe the folders, for survivors on other machines")
      ->excludes(apply)
      ->excludes(surveys)
      ->type_name("FILE");
  command->footer("Acknowledged writes may be lost. Read docs/disaster-recovery.md first.");
  OnRun(command, RunDebugRecover, recover);
}

// Returns the parsed commands, outermost first: "shard", "list". Skips option groups, which CLI11
// treats as unnamed commands.
std::vector<const CLI::App*> Understood(const CLI::App& app) {
  std::vector<const CLI::App*> levels = {&app};
  for (const CLI::App* level = &app; !level->get_subcommands().empty();) {
    level = level->get_subcommands().front();
    if (!level->get_name().empty()) levels.push_back(level);
  }
  return levels;
}

bool HasCommands(const CLI::App& app) {
  return !app.get_subcommands([](const CLI::App* each) { return !each->get_name().empty(); })
              .empty();
}

ExitCode CommandLine::Run(std::vector<std::string> args) {
  Environment& environment = context_.environment();
  if (const absl::Status checked = CheckArguments(app_, args); !checked.ok()) {
    return ReportUsageError(environment.err, std::string(checked.message()), "flotilla --help");
  }
  // CLI11 takes the arguments in reverse.
  std::reverse(args.begin(), args.end());
  try {
    app_.parse(std::move(args));
    return exit_code_;
  } catch (const CLI::Success& asked) {
    // --help or --version.
    (void)app_.exit(asked, environment.out, environment.err);
    return kExitOk;
  } catch (const CLI::ParseError& error) {
    std::string path;
    const std::vector<const CLI::App*> understood = Understood(app_);
    for (const CLI::App* level : understood) path += level->get_name() + " ";
    const std::vector<std::string> unknown = app_.remaining(/*recurse=*/true);
    const bool no_command = HasCommands(*understood.back()) && !unknown.empty();
    return ReportUsageError(
        environment.err,
        no_command ? "there is no command " + Quoted(unknown.front()) : std::string(error.what()),
        path + "--help");
  }
}

}  // namespace

int RunCommandLine(std::vector<std::string> args, Environment& environment) {
  std::optional<TerminalFilter> out_filter;
  std::optional<TerminalFilter> err_filter;
  if (environment.out_is_terminal) out_filter.emplace(environment.out);
  if (environment.err_is_terminal) err_filter.emplace(environment.err);
  Context context(environment);
  const ExitCode code = CommandLine(context).Run(std::move(args));
  environment.out.flush();
  if (environment.out) return code;
  return ReportError(environment.err, "write the results",
                     Status(StatusCode::kInternal, "standard output cannot be written"));
}

}  // namespace flotilla::cli
