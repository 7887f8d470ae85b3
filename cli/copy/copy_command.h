// copy: moves keys in from a running etcd, Redis or Flotilla (docs/migration.md).
#ifndef FLOTILLA_CLI_COPY_COPY_COMMAND_H_
#define FLOTILLA_CLI_COPY_COPY_COMMAND_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "cli/io/context.h"
#include "flotilla/credentials.h"

namespace flotilla::cli::copy {

struct CopyArguments {
  std::string from;
  Credentials credentials;           // for the source
  std::optional<uint32_t> database;  // of the target
  std::string prefix;
  std::set<std::string> excluded;
  // At most one of these four is set.
  bool follow = false;
  bool verify = false;
  bool status = false;
  bool finish = false;

  bool overwrite = false;
  bool remove = false;
  bool allow_skipped = false;
  bool force = false;
};
ExitCode RunCopy(Context& context, const CopyArguments& arguments);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_COPY_COMMAND_H_
