// lock and elect. Both hold a key under a lease, until a command ends or a signal arrives.
#ifndef FLOTILLA_CLI_COORDINATION_LOCK_COMMANDS_H_
#define FLOTILLA_CLI_COORDINATION_LOCK_COMMANDS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cli/io/context.h"
#include "flotilla/lock.h"

namespace flotilla::cli {

struct LockArguments {
  std::string key;
  LockOptions options;
  std::vector<std::string> command;  // empty: hold the lock until interrupted
};
// An election is a lock whose value names the leader, so this serves both. Returns the command's
// exit code; otherwise 3 if the wait has ended, 7 if the lock was lost, and 126 or 127 if the
// command cannot be run.
ExitCode RunLock(Context& context, const LockArguments& arguments);

struct ObserveArguments {
  std::string key;
  uint64_t limit = 0;  // states; 0: no limit
};
ExitCode RunObserve(Context& context, const ObserveArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_LOCK_COMMANDS_H_
