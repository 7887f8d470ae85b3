// What the files that declare commands share.
#ifndef FLOTILLA_CLI_COMMAND_TREE_H_
#define FLOTILLA_CLI_COMMAND_TREE_H_

#include <functional>
#include <memory>
#include <utility>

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
  CLI::App* AddAdminCommand(CLI::App& noun, const char* name, const char* description) {
    CLI::App* command = Add(noun, name, description, "Commands");
    command->add_flag_callback(
        "--json", [this] { context_.options.output = OutputFormat::kJson; }, "The same as -o json");
    return command;
  }

  void OnRun(CLI::App* command, std::function<ExitCode()> run) {
    command->final_callback([this, run = std::move(run)] { exit_code_ = run(); });
  }
  template <typename Arguments>
  void OnRun(CLI::App* command, ExitCode (*run)(Context&, const Arguments&),
             const std::shared_ptr<Arguments>& arguments) {
    OnRun(command, [this, run, arguments] { return run(context_, *arguments); });
  }

 protected:
  Context& context_;
  CLI::App app_{"The client of Flotilla, a distributed key-value store.", "flotilla"};
  ExitCode exit_code_ = kExitOk;
};

// Adds the options for credentials, and the commands cert, auth, user and role.
void AddSecurity(CommandTree& tree);
void AddBackup(CommandTree& tree, const char* group);

// Add the options of import and export. The arguments outlive the parsing.
void AddImportOptions(CLI::App& command, ImportArguments& arguments);
void AddExportOptions(CLI::App& command, ExportArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMAND_TREE_H_
