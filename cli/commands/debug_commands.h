// The commands that work on the data directories of stopped nodes.
#ifndef FLOTILLA_CLI_COMMANDS_DEBUG_COMMANDS_H_
#define FLOTILLA_CLI_COMMANDS_DEBUG_COMMANDS_H_

#include <string>
#include <vector>

#include "cli/io/context.h"

namespace flotilla::cli {

// debug recover: brings back shards that have lost their majority for good
// (docs/disaster-recovery.md).
struct DebugRecoverArguments {
  std::vector<std::string> dirs;
  std::vector<std::string> surveys;  // files
  std::vector<std::string> copies;   // directories
  std::string save_survey;           // a file; empty: none is saved
  bool apply = false;
  std::string lost;  // "2,3"
  bool allow_empty = false;
  std::string accept_loss;  // the code from the report
};
// Exit code 2, with nothing changed, if the confirmation differs from the plan.
ExitCode RunDebugRecover(Context& context, const DebugRecoverArguments& arguments);

// debug wal dump: what the write-ahead log of a node holds.
struct DebugWalArguments {
  std::string dir;
};
ExitCode RunDebugWalDump(Context& context, const DebugWalArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_DEBUG_COMMANDS_H_
