// The parser of the command line. RunCommandLine is declared in io/environment.h.
#ifndef FLOTILLA_CLI_COMMAND_LINE_H_
#define FLOTILLA_CLI_COMMAND_LINE_H_

#include <string>
#include <vector>

#include "flotilla/status.h"

namespace flotilla::cli {

// Parses `args` without running anything, and returns the command that they name, as in
// "shard split". INVALID_ARGUMENT carries the usage error.
StatusOr<std::string> ParseCommandLine(const std::vector<std::string>& args);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMAND_LINE_H_
