// The examples on the help pages and in docs/cli-reference.md.
#ifndef FLOTILLA_CLI_EXAMPLES_H_
#define FLOTILLA_CLI_EXAMPLES_H_

#include <string_view>
#include <vector>

namespace flotilla::cli {

struct Example {
  std::string_view path;       // as in "shard split"; empty for the page of `flotilla` itself
  std::string_view line;       // a shell command that runs `flotilla` once, with single quotes only
  std::string_view comment{};  // may be empty
};

// Every command without subcommands needs at least one, and tests/cli/cli_help_test.cc parses them
// all. The page of a command with subcommands shows the first example of each subcommand.
std::vector<Example> AllExamples();

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_EXAMPLES_H_
