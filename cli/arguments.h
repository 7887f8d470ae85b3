// Corrects the arguments that CLI11 would misread without an error.
#ifndef FLOTILLA_CLI_ARGUMENTS_H_
#define FLOTILLA_CLI_ARGUMENTS_H_

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace flotilla::cli {

// An unset shell variable leaves `--name=`. CLI11 would take the next argument as that option's
// value, or set that flag. It would also drop the argument `++`. Returns the arguments with each
// empty value as an argument of its own, and throws CLI::ParseError in the other two cases.
std::vector<std::string> CorrectArguments(const CLI::App& app, std::vector<std::string> arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_ARGUMENTS_H_
