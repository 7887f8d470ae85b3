// debug recover: brings back shards that have lost their majority for good. Works on the folders of
// stopped nodes, not on a cluster (docs/disaster-recovery.md).
#ifndef FLOTILLA_CLI_COMMANDS_DEBUG_RECOVER_COMMAND_H_
#define FLOTILLA_CLI_COMMANDS_DEBUG_RECOVER_COMMAND_H_

#include <string>
#include <vector>

#include "cli/io/context.h"

namespace flotilla::client::cli {

struct DebugRecoverArguments {
  std::vector<std::string> folders;
  std::vector<std::string> surveys;  // files
  std::string save_survey;           // a file; empty: none is saved
  bool apply = false;
  std::string lost;  // "2,3"
  bool allow_empty = false;
};
// Exit code 2, with nothing changed, if the confirmation differs from the plan.
ExitCode RunDebugRecover(Context& context, const DebugRecoverArguments& arguments);

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLI_COMMANDS_DEBUG_RECOVER_COMMAND_H_
