// watch: prints the changes to a key or a range as they happen.
#ifndef FLOTILLA_CLI_COORDINATION_WATCH_COMMAND_H_
#define FLOTILLA_CLI_COORDINATION_WATCH_COMMAND_H_

#include <cstdint>
#include <optional>
#include <string>

#include "cli/io/context.h"
#include "flotilla/types.h"

namespace flotilla::cli {

struct WatchArguments {
  std::optional<std::string> key;  // none: the range
  KeyRange range;
  bool initial = false;
  std::optional<std::string> cursor_file;
  uint64_t limit = 0;  // events; 0: no limit
};
// The cursor file never gets ahead of the output. Exit code 8 if the changes after it are gone.
ExitCode RunWatch(Context& context, const WatchArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_WATCH_COMMAND_H_
