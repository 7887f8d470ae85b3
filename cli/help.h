// Renders the declared commands as help pages and as docs/cli-reference.md.
#ifndef FLOTILLA_CLI_HELP_H_
#define FLOTILLA_CLI_HELP_H_

#include <string>

#include <CLI/CLI.hpp>

namespace flotilla::cli {

// The manual page and the Bash completion in packaging/ read these pages. They rely on the word
// SUBCOMMAND in the usage line, and on two spaces before and after each command's name.
std::string HelpPage(const CLI::App& command);

std::string MarkdownReference(const CLI::App& root);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_HELP_H_
