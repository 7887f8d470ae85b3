#include "cli/command_tree.h"

namespace flotilla::cli {

std::vector<const CLI::App*> SubcommandsOf(const CLI::App& command) {
  return command.get_subcommands([](const CLI::App* each) { return !each->get_name().empty(); });
}

const CLI::App* FindSubcommand(const CLI::App& command, const std::string& name) {
  for (const CLI::App* each : SubcommandsOf(command)) {
    if (each->get_name() == name) return each;
  }
  return nullptr;
}

std::vector<const CLI::App*> OptionGroupsOf(const CLI::App& command) {
  return command.get_subcommands([](const CLI::App* each) { return each->get_name().empty(); });
}

std::vector<const CLI::Option*> OptionsOf(const CLI::App& command) {
  std::vector<const CLI::Option*> options =
      command.get_options([&command](const CLI::Option* option) {
        return option != command.get_help_ptr() && !option->get_group().empty();
      });
  for (const CLI::App* group : OptionGroupsOf(command)) {
    for (const CLI::Option* option : OptionsOf(*group)) options.push_back(option);
  }
  return options;
}

const CLI::Option* FindOption(const CLI::App& command, const std::string& name) {
  for (const CLI::App* level = &command; level != nullptr; level = level->get_parent()) {
    if (const CLI::Option* option = level->get_option_no_throw(name)) return option;
  }
  return nullptr;
}

std::string PathOf(const CLI::App& command) {
  if (command.get_parent() == nullptr) return "";
  const std::string above = PathOf(*command.get_parent());
  return above.empty() ? command.get_name() : above + " " + command.get_name();
}

std::string InvocationOf(const CLI::App& command) {
  return command.get_parent() == nullptr ? "flotilla" : "flotilla " + PathOf(command);
}

}  // namespace flotilla::cli
