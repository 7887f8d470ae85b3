#include "cli/arguments.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/command_tree.h"
#include "cli/io/context.h"
#include "cli/suggestions.h"

namespace flotilla::cli {

namespace {

UsageError WithHelp(const CLI::App& command, std::string why) {
  return {std::move(why), InvocationOf(command) + " --help"};
}

bool TakesValue(const CLI::App& command, const std::string& name) {
  const CLI::Option* option = FindOption(command, name);
  return option != nullptr && option->get_items_expected_max() > 0;
}

// An unset variable without quotes leaves an option without its value. A stored value may be any
// text, and comparing with the wrong one changes nothing.
bool LacksValue(const CLI::App& command, const std::string& name, const std::string& next) {
  return name != "--if-value" && next.starts_with("--") &&
         FindOption(command, next.substr(0, next.find('='))) != nullptr;
}

// A negative number and a single dash are values.
bool LooksLikeOption(const std::string& word) {
  return word.size() > 1 && word[0] == '-' && !absl::ascii_isdigit(word[1]);
}

bool IsOptionBelow(const CLI::App& command, const std::string& name) {
  return std::ranges::any_of(SubcommandsOf(command), [&name](const CLI::App* each) {
    return each->get_option_no_throw(name) != nullptr || IsOptionBelow(*each, name);
  });
}

std::string Spelling(const Suggestion& guess) {
  return PathOf(*guess.command) + (guess.option.empty() ? "" : " " + guess.option);
}

UsageError UnknownCommand(const CLI::App& parent, std::span<const std::string> words) {
  const std::string why = "there is no command " + Quoted(words.front()) +
                          (parent.get_parent() == nullptr ? "" : " in " + InvocationOf(parent));
  const Suggestion guess = SuggestCommand(parent, words);
  if (guess.command == nullptr) return WithHelp(parent, why);
  return WithHelp(*guess.command, why + "; did you mean \"" + Spelling(guess) + "\"?");
}

UsageError UnknownOption(const CLI::App& command, const std::string& name) {
  if (IsOptionBelow(command, name)) {
    return WithHelp(command, name + " must come after the command that it belongs to");
  }
  const std::string why = InvocationOf(command) + " has no option " + Quoted(name);
  const Suggestion guess = SuggestOption(command, name);
  if (guess.command == nullptr) {
    const bool takes_arguments =
        std::ranges::any_of(OptionsOf(command), &CLI::Option::get_positional);
    return WithHelp(command, takes_arguments
                                 ? why + "; write -- before an argument that begins with a dash"
                                 : why);
  }
  const bool is_same_command = guess.command == &command;
  const std::string meant = is_same_command ? guess.option : Spelling(guess);
  // A global option is described on the first page only.
  const CLI::App* page = guess.command;
  while (!guess.option.empty() && page->get_option_no_throw(guess.option) == nullptr) {
    page = page->get_parent();
  }
  return WithHelp(*page, why + "; did you mean \"" + meant + "\"?");
}

// lock and elect run the words after "--". CLI11 would take the first of them for a missing key or
// value, and the CLI would then hold the lock forever without running anything.
std::optional<UsageError> CheckProgram(const CLI::App& command, size_t given,
                                       std::span<const std::string> rest) {
  const std::string path = PathOf(command);
  if (path != "lock" && path != "elect") return std::nullopt;
  if (rest.empty()) return WithHelp(command, "a command must follow --");
  if (given >= (path == "lock" ? 1 : 2) || rest.front().starts_with('-')) return std::nullopt;
  return WithHelp(command, absl::StrCat(path == "lock" ? "KEY" : "NAME and VALUE",
                                        " must come before -- and the command"));
}

}  // namespace

std::optional<UsageError> CheckArguments(const CLI::App& app,
                                         const std::vector<std::string>& arguments) {
  const CLI::App* command = &app;
  size_t given = 0;  // arguments that are neither commands nor options
  for (auto word = arguments.begin(); word != arguments.end(); ++word) {
    if (*word == "--") return CheckProgram(*command, given, {word + 1, arguments.end()});
    if (*word == "++") return WithHelp(*command, "write -- before the arguments if one is ++");
    if (const CLI::App* named = FindSubcommand(*command, *word)) {
      command = named;
    } else if (!LooksLikeOption(*word)) {
      ++given;
    } else if (word->starts_with("--") && word->find('=') == word->size() - 1) {
      const std::string name = word->substr(0, word->size() - 1);
      if (FindOption(*command, name) == nullptr) return UnknownOption(*command, name);
      if (!TakesValue(*command, name)) return WithHelp(*command, name + " takes no value");
      return WithHelp(*command, absl::StrCat(name, " needs a value; to give an empty one, write ",
                                             name, " ''"));
    } else if (TakesValue(*command, *word)) {
      const std::string& name = *word++;
      if (word == arguments.end()) return WithHelp(*command, name + " needs a value");
      if (!LacksValue(*command, name, *word)) continue;
      return WithHelp(*command, absl::StrCat(name, " needs a value; to give this one, write ", name,
                                             "=", *word));
    }
  }
  return std::nullopt;
}

std::optional<UsageError> FindUnknownWord(const CLI::App& app,
                                          const std::vector<std::string>& arguments) {
  const CLI::App* command = &app;
  for (size_t i = 0; i < arguments.size() && arguments[i] != "--"; ++i) {
    const std::string& word = arguments[i];
    if (LooksLikeOption(word)) {
      // The text after the equals sign stays out of the message, because it may be a password.
      const std::string name = word.substr(0, word.find('='));
      const bool is_short_with_value = TakesValue(*command, word.substr(0, 2));
      if (FindOption(*command, name) == nullptr && !is_short_with_value) {
        return UnknownOption(*command, name);
      }
      if (TakesValue(*command, word)) ++i;
    } else if (const CLI::App* named = FindSubcommand(*command, word)) {
      command = named;
    } else if (!SubcommandsOf(*command).empty()) {
      return UnknownCommand(*command, std::span(arguments).subspan(i));
    }
  }
  return std::nullopt;
}

UsageError ExplainParseError(const CLI::App& command, const CLI::ParseError& error) {
  // The argument is not quoted, because it may have a password.
  if (error.get_exit_code() == static_cast<int>(CLI::ExitCodes::ExtrasError) &&
      PathOf(command) == "copy") {
    return WithHelp(command, "copy takes only options; write --from before the source's URL");
  }
  if (error.get_name() != "RequiredError") return WithHelp(command, error.what());
  std::vector<std::string> names;
  for (const CLI::App* each : SubcommandsOf(command)) names.push_back(each->get_name());
  if (!names.empty()) {
    return WithHelp(command, InvocationOf(command) +
                                 " needs one of these commands: " + absl::StrJoin(names, ", "));
  }
  const bool lacks_argument = std::ranges::any_of(OptionsOf(command), [](const auto* option) {
    return option->get_required() && option->count() == 0;
  });
  if (lacks_argument || OptionGroupsOf(command).empty()) return WithHelp(command, error.what());
  // The last group of del holds its conditions, of which it takes at most one.
  const std::vector<const CLI::App*> groups = OptionGroupsOf(command);
  const CLI::App& group = *(groups.back()->count_all() > 1 ? groups.back() : groups.front());
  for (const CLI::Option* option : OptionsOf(group)) {
    names.push_back(option->nonpositional() ? option->get_name() : option->get_type_name());
  }
  const char* const rule = group.count_all() == 0 ? " needs one of: " : " takes only one of: ";
  return WithHelp(command, InvocationOf(command) + rule + absl::StrJoin(names, ", "));
}

}  // namespace flotilla::cli
