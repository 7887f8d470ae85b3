// flotilla cluster upgrade.
#ifndef FLOTILLA_CLI_COMMANDS_UPGRADE_COMMAND_H_
#define FLOTILLA_CLI_COMMANDS_UPGRADE_COMMAND_H_

#include "cli/io/context.h"

namespace flotilla::client::cli {

struct ClusterUpgradeArguments {
  bool check = false;
};

// Prints a row for each node. Exits with code 3 if a node is in the way of the upgrade.
ExitCode RunClusterUpgrade(Context& context, const ClusterUpgradeArguments& arguments);

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLI_COMMANDS_UPGRADE_COMMAND_H_
