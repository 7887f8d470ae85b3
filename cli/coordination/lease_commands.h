// lease grant, keep-alive, put, revoke and ttl. Users see a lease's id in hexadecimal.
#ifndef FLOTILLA_CLI_COORDINATION_LEASE_COMMANDS_H_
#define FLOTILLA_CLI_COORDINATION_LEASE_COMMANDS_H_

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "cli/io/context.h"

namespace flotilla::cli {

// Returns nullopt if the text is not an id as lease grant prints it.
std::optional<std::string> ParseLeaseId(std::string_view text);

struct LeaseArguments {
  std::string id;                                      // all but grant; as bytes
  std::string key;                                     // grant and put
  std::optional<std::string> value;                    // put; none: all of standard input
  std::chrono::milliseconds ttl = LeaseOptions().ttl;  // grant
  bool has_ttl = false;                                // grant; --ttl was given
  bool once = false;                                   // keep-alive
  bool keys = false;                                   // ttl
};
// Exit code 3 if the lease has ended.
ExitCode RunLeaseGrant(Context& context, const LeaseArguments& arguments);
ExitCode RunLeasePut(Context& context, const LeaseArguments& arguments);
ExitCode RunLeaseRevoke(Context& context, const LeaseArguments& arguments);
ExitCode RunLeaseTtl(Context& context, const LeaseArguments& arguments);
// Exit code 7 if the lease is lost after the first renewal.
ExitCode RunLeaseKeepAlive(Context& context, const LeaseArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_LEASE_COMMANDS_H_
