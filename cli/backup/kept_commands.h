// flotilla kept list, export, diff, restore and discard (docs/kept-replicas.md). They read a kept
// replica's files, so they run on its node's machine. The node may be running.
#ifndef FLOTILLA_CLI_BACKUP_KEPT_COMMANDS_H_
#define FLOTILLA_CLI_BACKUP_KEPT_COMMANDS_H_

#include <string>

#include "cli/io/context.h"

namespace flotilla::cli {

struct KeptArguments {
  std::string dir;  // of one kept replica; for list, a data directory
  std::string prefix;
  std::string scratch;
  bool overwrite = false;
  bool dry_run = false;
};

ExitCode RunKeptList(Context& context, const KeptArguments& arguments);
ExitCode RunKeptExport(Context& context, const KeptArguments& arguments);
ExitCode RunKeptDiff(Context& context, const KeptArguments& arguments);
ExitCode RunKeptRestore(Context& context, const KeptArguments& arguments);
ExitCode RunKeptDiscard(Context& context, const KeptArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BACKUP_KEPT_COMMANDS_H_
