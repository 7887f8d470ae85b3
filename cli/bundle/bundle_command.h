// debug bundle: all that a bug report needs, as one tar archive (docs/troubleshooting.md).
#ifndef FLOTILLA_CLI_BUNDLE_BUNDLE_COMMAND_H_
#define FLOTILLA_CLI_BUNDLE_BUNDLE_COMMAND_H_

#include <string>

#include "cli/io/context.h"

namespace flotilla::cli {

struct BundleArguments {
  std::string file;  // empty: named by the time
  std::string tool_version;
};
// Writes what it can get, and lists the rest as missing. Exit code 4 if no node answers.
ExitCode RunDebugBundle(Context& context, const BundleArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_BUNDLE_BUNDLE_COMMAND_H_
