// Declares the commands that read and write keys.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/command_tree.h"
#include "cli/commands/conditions.h"
#include "cli/commands/data_commands.h"
#include "cli/commands/txn_command.h"
#include "cli/io/text_encoding.h"
#include "cli/option_kinds.h"

namespace flotilla::cli {

namespace {

constexpr const char* kReads = "Read keys";
constexpr const char* kWrites = "Write keys";

void AddKeys(CLI::App& command, std::vector<std::string>& keys) {
  AddWords(command, "keys", keys, "One or more keys")->required()->type_name("KEY");
}

void AddReads(CommandTree& tree) {
  auto get = std::make_shared<GetArguments>();
  get->keys.resize(1);
  CLI::App* command = tree.AddWithJson(tree.app(), "get", "Print the value of a key", kReads);
  AddKey(*command, get->keys.front());
  AddStale(*command, get->stale);
  command->add_flag("--expiry", get->expiry, "Print the expiry time instead of the value");
  tree.OnRun(command, RunGet, get);

  auto mget = std::make_shared<GetArguments>();
  command = tree.AddWithJson(tree.app(), "mget", "Print the values of several keys", kReads);
  AddKeys(*command, mget->keys);
  AddStale(*command, mget->stale);
  AddSnapshot(*command, mget->snapshot);
  tree.OnRun(command, RunMultiGet, mget);
}

void AddScan(CommandTree& tree) {
  auto scan = std::make_shared<ScanArguments>();
  CLI::App* command =
      tree.AddWithJson(tree.app(), "scan", "List keys and their values in key order", kReads);
  AddRange(*command, scan->range);
  AddPrefix(*command, "prefix,--prefix", scan->range);
  ScanOptions& options = scan->options;
  command->add_flag("--reverse", options.reverse, "List in descending order");
  command->add_flag("--keys-only", options.keys_only, "Omit the values");
  command->add_flag("--count", scan->count, "Print only the number of keys");
  AddNumber(*command, "--limit", options.limit, "Stop after this many keys (default: no limit)",
            {.min = 1});
  AddNumber(*command, "--page-size", options.page_size, "Number of keys to fetch per request",
            {.min = 1, .max = 1000});
  command
      ->add_option_function<std::string>(
          "--page-token",
          [&options](const std::string& text) { options.page_token = *FromBase64(text); },
          "Continue an earlier scan of the same range")
      ->check(CLI::Validator(
          [](const std::string& text) {
            return FromBase64(text).has_value()
                       ? ""
                       : std::string("this is not a token that scan has printed");
          },
          ""))
      ->type_name("TOKEN");
  command->add_flag_callback(
      "--stale", [&options] { options.level = ReadLevel::kStale; }, kStaleDescription);
  AddSnapshot(*command, options.snapshot);
  tree.OnRun(command, RunScan, scan);
}

void AddLocate(CommandTree& tree) {
  auto locate = std::make_shared<LocateArguments>();
  CLI::App* command = tree.AddWithJson(tree.app(), "locate",
                                       "Show the slot, shard and nodes that hold a key", kReads);
  AddKeys(*command, locate->keys);
  command->footer("The key does not have to exist.");
  tree.OnRun(command, RunLocate, locate);
}

template <typename Arguments>
struct KeyWrite {
  CLI::App& command;
  Arguments& arguments;  // owned by the command
};

// Adds a command that writes one key, which is its first argument.
template <typename Arguments>
KeyWrite<Arguments> AddKeyWrite(CommandTree& tree, const char* name, const char* description,
                                ExitCode (*run)(Context&, const Arguments&)) {
  auto arguments = std::make_shared<Arguments>();
  CLI::App* command = tree.AddWithJson(tree.app(), name, description, kWrites);
  AddKey(*command, arguments->key);
  tree.OnRun(command, run, arguments);
  return {*command, *arguments};
}

void AddWrites(CommandTree& tree) {
  const auto put = AddKeyWrite(tree, "put", "Set a key to a value", RunPut);
  AddValue(put.command, put.arguments.value);
  AddTtl(put.command, put.arguments.ttl);

  const auto append = AddKeyWrite(tree, "append", "Append to the value of a key", RunAppend);
  AddValue(append.command, append.arguments.value);

  const auto [command, increment] =
      AddKeyWrite(tree, "incr", "Add to an integer value; a missing key counts as 0", RunIncrement);
  AddNumber(command, "amount,--by", increment.delta, "The amount to add, which may be negative")
      ->default_str(std::to_string(increment.delta));
}

void AddExpire(CommandTree& tree) {
  const auto [command, expire] =
      AddKeyWrite(tree, "expire", "Set or remove the TTL of a key, keeping its value", RunExpire);
  CLI::Option_group* when = command.add_option_group("Expiry", "exactly one");
  when->require_option(1);
  AddTtl(*when, expire.ttl, "Expire the key after this time, such as 30s or 7d");
  when->add_flag_callback(
          "--never", [] {}, "Remove the TTL")
      ->disable_flag_override();
  command.footer("The key gets a new version. The exit code is 3 if it does not exist.");
}

void AddUpdate(CommandTree& tree) {
  const auto [command, update] = AddKeyWrite(
      tree, "update", "Change a value with a shell command, retrying on conflicts", RunUpdate);
  command.add_option("command", update.command, "Reads the old value and prints the new one")
      ->required()
      ->check(CLI::Validator(
          [](const std::string& text) {
            return text.find_first_not_of(" \t\n") == std::string::npos ? "it is empty" : "";
          },
          ""))
      ->type_name("COMMAND");
  AddTtl(command, update.ttl, "Expire the key after this time (default: keep its TTL)");
  command.footer(
      "For a missing key the input is empty, and the command must print a value. A final line feed "
      "in the output is dropped, "
      "unless the old value has one. The command runs again if another writer changes the key "
      "meanwhile. If the command fails, nothing is written.");
}

// The condition gets its key when the command runs.
void AddConditions(CLI::Option_group& group, std::optional<Condition>& condition) {
  group
      .add_flag_callback(
          "--if-absent", [&condition] { condition = Condition::Absent(""); },
          "The key does not exist")
      ->disable_flag_override();
  group
      .add_flag_callback(
          "--if-exists", [&condition] { condition = Condition::Exists(""); }, "The key exists")
      ->disable_flag_override();
  AddNumber<uint64_t>(
      group, "--if-version",
      [&condition](uint64_t version) { condition = Condition::VersionIs("", version); },
      "The key has this version; 0 means that it does not exist");
  group
      .add_option_function<std::string>(
          "--if-value",
          [&condition](const std::string& value) { condition = Condition::ValueIs("", value); },
          "The key has this value")
      ->type_name("VALUE");
  const std::string form = std::string("version, value or number; then ") + kRelationSigns +
                           "; then an operand, as in 'number >= 10'";
  group
      .add_option_function<std::string>(
          "--if", [&condition](const std::string& text) { condition = ParseComparison(text); },
          "A comparison: " + form)
      ->check(CLI::Validator(
          [form](const std::string& text) {
            return ParseComparison(text).has_value() ? "" : "expected " + form;
          },
          ""))
      ->type_name("TEST");
}

void AddCas(CommandTree& tree) {
  auto cas = std::make_shared<CasArguments>();
  CLI::App* command = tree.AddWithJson(
      tree.app(), "cas", "Set a key if a condition holds (compare-and-swap)", kWrites);
  AddKey(*command, cas->write.key);
  AddValue(*command, cas->write.value);
  AddTtl(*command, cas->write.ttl);
  CLI::Option_group* expected = command->add_option_group("Condition", "exactly one");
  expected->require_option(1);
  AddConditions(*expected, cas->condition);
  command->footer("The exit code is 3 if the condition does not hold.");
  tree.OnRun(command, RunCas, cas);
}

void AddDelete(CommandTree& tree) {
  auto del = std::make_shared<DeleteArguments>();
  CLI::App* command =
      tree.AddWithJson(tree.app(), "del", "Delete a key, a prefix or a range of keys", kWrites);
  CLI::Option_group* what = command->add_option_group("Ranges", "instead of KEY");
  CLI::Option* key = AddKeyOrRange(*what, del->key, del->range);
  what->add_flag("--all", del->all, "Delete all keys")
      ->excludes(key)
      ->excludes("--from")
      ->excludes("--to")
      ->excludes("--prefix");
  CLI::Option_group* expected = command->add_option_group("Condition", "at most one, for KEY");
  expected->require_option(0, 1);
  AddConditions(*expected, del->condition);
  command->footer("The exit code is 3 if nothing was deleted.");
  tree.OnRun(command, RunDelete, del);
}

void AddTxn(CommandTree& tree) {
  auto txn = std::make_shared<TxnArguments>();
  CLI::App* command = tree.AddWithJson(
      tree.app(), "txn", "Read and write several keys atomically, under conditions", kWrites);
  // CLI11 2.4 refuses an argument that is named like an option, such as --json.
  command->add_option("transaction", txn->json, "The transaction (default: standard input)")
      ->type_name("JSON");
  command->add_flag("--current", txn->current,
                    "If a condition does not hold, print the current values of the tested keys");
  command->footer(
      R"(If all conditions in "if" hold, the operations in "then" run, and otherwise those in )"
      R"("else". A condition has a "key" and one of "absent", "exists", "created_version", )"
      R"("version", "value" and "number"; the last three take an "op" such as ">=", and )"
      R"("created_version" tests a lock's fencing token. A "range_count" condition tests the )"
      R"(number of keys with a "prefix", or between "from" and "to". An operation is a "get", )"
      R"("put", "append", "increment", "expire" or "delete". The keys may be in any shards, but )"
      R"("else" and --current need keys with the same {hash tag}. The exit code is 3 if a )"
      R"(condition does not hold.)");
  tree.OnRun(command, RunTxn, txn);
}

}  // namespace

void AddDataCommands(CommandTree& tree) {
  AddReads(tree);
  AddScan(tree);
  AddLocate(tree);
  AddWrites(tree);
  AddExpire(tree);
  AddUpdate(tree);
  AddCas(tree);
  AddDelete(tree);
  AddTxn(tree);
}

}  // namespace flotilla::cli
