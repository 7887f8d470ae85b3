// The op commands show the balancer's running and recent moves and splits.
#ifndef FLOTILLA_CLI_COMMANDS_OP_COMMAND_H_
#define FLOTILLA_CLI_COMMANDS_OP_COMMAND_H_

#include <cstdint>

#include "cli/io/context.h"

namespace flotilla::cli {

struct OperationListArguments {
  bool all = false;  // includes finished operations
};
// Exit code 4 when the metadata leader does not answer: only that node knows the operations.
ExitCode RunOperationList(Context& context, const OperationListArguments& arguments);

struct OperationArguments {
  uint64_t operation = 0;
};
// Exit code 3 when there is no such operation, or it has ended long ago.
ExitCode RunOperationShow(Context& context, const OperationArguments& arguments);
// Returns once the cancellation is durable in the metadata shard.
ExitCode RunOperationCancel(Context& context, const OperationArguments& arguments);

struct OperationWatchArguments {
  uint64_t operation = 0;  // 0: all
};
// Without an operation id, prints a line whenever a step begins or ends, until interrupted. With an
// id, prints each state change until that operation ends; exit code 1 unless it succeeded. Keeps
// polling through transient errors.
ExitCode RunOperationWatch(Context& context, const OperationWatchArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_OP_COMMAND_H_
