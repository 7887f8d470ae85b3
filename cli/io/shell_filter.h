// Passes bytes through a shell command of the user.
#ifndef FLOTILLA_CLI_IO_SHELL_FILTER_H_
#define FLOTILLA_CLI_IO_SHELL_FILTER_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "flotilla/status.h"

namespace flotilla::cli {

// Runs `command` with sh, gives it `input`, and returns its output. Its standard error is ours.
// Fails if the command fails or prints more than `limit` bytes.
StatusOr<std::string> RunShellFilter(const std::string& command, std::string_view input,
                                     size_t limit);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_SHELL_FILTER_H_
