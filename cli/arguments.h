// Refuses the arguments that CLI11 would misread, and explains those that it has refused.
#ifndef FLOTILLA_CLI_ARGUMENTS_H_
#define FLOTILLA_CLI_ARGUMENTS_H_

#include <optional>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace flotilla::cli {

struct UsageError {
  std::string why;
  std::string next_step;
};

// An unset shell variable leaves `--name=` or a bare `--name`, and CLI11 would take the next
// argument for the value. Assuming an empty value is unsafe too, because an empty prefix matches
// all keys. CLI11 would also read `--flag=` as true, and drop `++`.
std::optional<UsageError> CheckArguments(const CLI::App& app,
                                         const std::vector<std::string>& arguments);

// Finds the first unknown command or option, and suggests a replacement. Call it only when no
// command will run, because CLI11 accepts some values that look like options.
std::optional<UsageError> FindUnknownWord(const CLI::App& app,
                                          const std::vector<std::string>& arguments);

// Explains why `command`, whose words are all known, was refused.
UsageError ExplainParseError(const CLI::App& command, const CLI::ParseError& error);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_ARGUMENTS_H_
