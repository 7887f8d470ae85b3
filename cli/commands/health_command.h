// cluster health: shows a cluster's state, its problems, how many failures it tolerates, and the
// running steps.
#ifndef FLOTILLA_CLI_COMMANDS_HEALTH_COMMAND_H_
#define FLOTILLA_CLI_COMMANDS_HEALTH_COMMAND_H_

#include "cli/io/context.h"

namespace flotilla::client::cli {

struct ClusterHealthArguments {
  // Prints the report again at every change, until the user interrupts.
  bool watch = false;
};
// Exit code 4 unless the cluster is healthy.
ExitCode RunClusterHealth(Context& context, const ClusterHealthArguments& arguments);

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLI_COMMANDS_HEALTH_COMMAND_H_
