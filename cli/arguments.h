// Corrects the arguments that CLI11 would misread without an error.
#ifndef FLOTILLA_CLI_ARGUMENTS_H_
#define FLOTILLA_CLI_ARGUMENTS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include <CLI/CLI.hpp>

namespace flotilla::cli {

// An unset shell variable leaves `--name=` or a bare `--name`, and CLI11 would take the next
// argument for the value. This makes each empty value an argument of its own. It refuses an option
// in place of a value, `--flag=`, which CLI11 would set, and `++`, which it would drop.
absl::Status CorrectArguments(const CLI::App& app, std::vector<std::string>& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_ARGUMENTS_H_
