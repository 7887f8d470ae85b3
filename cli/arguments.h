// Refuses the arguments that CLI11 would misread without an error.
#ifndef FLOTILLA_CLI_ARGUMENTS_H_
#define FLOTILLA_CLI_ARGUMENTS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include <CLI/CLI.hpp>

namespace flotilla::cli {

// An unset shell variable leaves `--name=` or a bare `--name`, and CLI11 would take the next
// argument for the value. Assuming an empty value is unsafe too, because an empty prefix matches
// all keys. CLI11 would also read `--flag=` as true, and drop `++`.
absl::Status CheckArguments(const CLI::App& app, const std::vector<std::string>& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_ARGUMENTS_H_
