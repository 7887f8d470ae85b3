#include "cli/arguments.h"

namespace flotilla::cli {

namespace {

// A command also accepts the options of the commands above it.
bool TakesValue(const CLI::App* command, const std::string& name) {
  for (; command != nullptr; command = command->get_parent()) {
    const CLI::Option* option = command->get_option_no_throw(name);
    if (option != nullptr) return option->get_items_expected_max() > 0;
  }
  return false;
}

}  // namespace

std::vector<std::string> CorrectArguments(const CLI::App& app, std::vector<std::string> arguments) {
  const CLI::App* command = &app;
  for (auto word = arguments.begin(); word != arguments.end() && *word != "--"; ++word) {
    if (*word == "++") throw CLI::ValidationError("write -- before the arguments if one is ++");
    if (!word->starts_with('-')) {
      const auto named = command->get_subcommands(
          [&word](const CLI::App* each) { return !word->empty() && each->check_name(*word); });
      if (!named.empty()) command = named.front();
    } else if (word->starts_with("--") && word->find('=') == word->size() - 1) {
      word->pop_back();
      if (!TakesValue(command, *word)) throw CLI::ValidationError(*word + "= is not expected");
      word = arguments.emplace(word + 1);
    } else if (TakesValue(command, *word) && word + 1 != arguments.end()) {
      ++word;
    }
  }
  return arguments;
}

}  // namespace flotilla::cli
