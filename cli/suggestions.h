// Guesses what a user meant by an unknown command or option: a typing error, or the word that
// etcdctl, redis-cli, kubectl or git has for the same thing.
#ifndef FLOTILLA_CLI_SUGGESTIONS_H_
#define FLOTILLA_CLI_SUGGESTIONS_H_

#include <span>
#include <string>

#include <CLI/CLI.hpp>

namespace flotilla::cli {

struct Suggestion {
  const CLI::App* command = nullptr;  // null: there is no likely guess
  std::string option{};               // may be empty
};

// `words` begins with a word that is not a subcommand of `parent`. The words after it refine the
// guess, so that "member list" leads to "node list".
Suggestion SuggestCommand(const CLI::App& parent, std::span<const std::string> words);

// `name` is an option that `command` lacks. The guess may name another command.
Suggestion SuggestOption(const CLI::App& command, const std::string& name);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_SUGGESTIONS_H_
