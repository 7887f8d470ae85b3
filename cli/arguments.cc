#include "cli/arguments.h"

#include "absl/strings/str_cat.h"

namespace flotilla::cli {

namespace {

// A command also accepts the options of the commands above it.
const CLI::Option* FindOption(const CLI::App* command, const std::string& name) {
  for (; command != nullptr; command = command->get_parent()) {
    if (const CLI::Option* option = command->get_option_no_throw(name)) return option;
  }
  return nullptr;
}

bool TakesValue(const CLI::App* command, const std::string& name) {
  const CLI::Option* option = FindOption(command, name);
  return option != nullptr && option->get_items_expected_max() > 0;
}

// An unset variable without quotes leaves an option without its value. A stored value may be any
// text, and comparing with the wrong one changes nothing.
bool LacksValue(const CLI::App* command, const std::string& name, const std::string& next) {
  return name != "--if-value" && next.starts_with("--") &&
         FindOption(command, next.substr(0, next.find('='))) != nullptr;
}

}  // namespace

absl::Status CheckArguments(const CLI::App& app, const std::vector<std::string>& arguments) {
  const CLI::App* command = &app;
  for (auto word = arguments.begin(); word != arguments.end() && *word != "--"; ++word) {
    if (*word == "++")
      return absl::InvalidArgumentError("write -- before the arguments if one is ++");
    if (!word->starts_with('-')) {
      const auto named = command->get_subcommands(
          [&word](const CLI::App* each) { return !word->empty() && each->check_name(*word); });
      if (!named.empty()) command = named.front();
    } else if (word->starts_with("--") && word->find('=') == word->size() - 1) {
      const std::string name = word->substr(0, word->size() - 1);
      if (!TakesValue(command, name)) return absl::InvalidArgumentError(*word + " is not expected");
      return absl::InvalidArgumentError(
          absl::StrCat(name, " needs a value; to give an empty one, write ", name, " ''"));
    } else if (TakesValue(command, *word) && word + 1 != arguments.end()) {
      const std::string& name = *word++;
      if (!LacksValue(command, name, *word)) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(name, " needs a value; to give this one, write ", name, "=", *word));
    }
  }
  return absl::OkStatus();
}

}  // namespace flotilla::cli
