// Reads a password from the terminal.
#ifndef FLOTILLA_CLI_IO_PASSWORD_PROMPT_H_
#define FLOTILLA_CLI_IO_PASSWORD_PROMPT_H_

#include <string>

namespace flotilla::cli {

// Prints the prompt to standard error and reads a line from standard input, without echo. The echo
// is restored even if a signal ends the process. Only one thread may call this at a time.
std::string PromptForPassword(const std::string& prompt);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_PASSWORD_PROMPT_H_
