// What the files that declare commands share.
#ifndef FLOTILLA_CLI_COMMAND_TREE_H_
#define FLOTILLA_CLI_COMMAND_TREE_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/commands/transfer_commands.h"
#include "cli/io/context.h"
#include <CLI/CLI.hpp>

namespace flotilla::cli {

// Each command's arguments live in a shared object that its callback keeps.
class CommandTree {
 public:
  explicit CommandTree(Context& context) : context_(context) {}

  CLI::App& app() { return app_; }
  Context& context() { return context_; }

  static CLI::App* Add(CLI::App& parent, const char* name, const char* description,
                       const char* group) {
    return parent.add_subcommand(name, description)->group(group)->fallthrough();
  }
  // Adds a command that accepts --json.
  CLI::App* AddWithJson(CLI::App& parent, const char* name, const char* description,
                        const char* group) {
    CLI::App* command = Add(parent, name, description, group);
    command->add_flag_callback(
        "--json", [this] { context_.options.output = OutputFormat::kJson; }, "Short for -o json");
    return command;
  }
  CLI::App* AddAdminCommand(CLI::App& noun, const char* name, const char* description) {
    return AddWithJson(noun, name, description, "Commands");
  }

  void OnRun(CLI::App* command, std::function<ExitCode()> run) {
    command->final_callback([this, run = std::move(run)] { chosen_ = run; });
  }
  template <typename Arguments>
  void OnRun(CLI::App* command, ExitCode (*run)(Context&, const Arguments&),
             const std::shared_ptr<Arguments>& arguments) {
    OnRun(command, [this, run, arguments] { return run(context_, *arguments); });
  }

 protected:
  Context& context_;
  CLI::App app_{"The CLI of Flotilla, a distributed key-value store", "flotilla"};
  // Runs the command that the parsed arguments name.
  std::function<ExitCode()> chosen_;
};

// CLI11 treats a group of options as a subcommand without a name. These functions tell them apart.
std::vector<const CLI::App*> SubcommandsOf(const CLI::App& command);
std::vector<const CLI::App*> OptionGroupsOf(const CLI::App& command);
// Returns null if there is none.
const CLI::App* FindSubcommand(const CLI::App& command, const std::string& name);
// The arguments and options of a command and its groups, except --help and hidden ones.
std::vector<const CLI::Option*> OptionsOf(const CLI::App& command);
// A command also accepts the options of the commands above it. Returns null if there is none.
const CLI::Option* FindOption(const CLI::App& command, const std::string& name);
// As in "shard split"; empty for the root.
std::string PathOf(const CLI::App& command);
// As in "flotilla shard split".
std::string InvocationOf(const CLI::App& command);

// Adds the commands that read and write keys.
void AddDataCommands(CommandTree& tree);
// Adds the commands watch, lease, lock, elect and observe.
void AddCoordination(CommandTree& tree);
// Adds the options for credentials, and the commands cert, auth, user and role.
void AddSecurity(CommandTree& tree);
void AddBackup(CommandTree& tree, const char* group);
void AddKept(CommandTree& tree, const char* group);
void AddCopy(CommandTree& tree, const char* group);

// Add the options of import and export. The arguments outlive the parsing.
void AddImportOptions(CLI::App& command, ImportArguments& arguments);
void AddExportOptions(CLI::App& command, ExportArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMAND_TREE_H_
