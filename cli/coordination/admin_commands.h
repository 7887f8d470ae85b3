// The commands with which administrators list leases, locks and watches, and revoke others' leases.
#ifndef FLOTILLA_CLI_COORDINATION_ADMIN_COMMANDS_H_
#define FLOTILLA_CLI_COORDINATION_ADMIN_COMMANDS_H_

#include <cstdint>
#include <string>

#include "cli/io/context.h"

namespace flotilla::cli {

struct OwnerArguments {
  std::string owner;   // empty: all users
  uint64_t limit = 0;  // of the rows in a listing; 0: the default
};
ExitCode RunLeaseList(Context& context, const OwnerArguments& arguments);
ExitCode RunLeaseRevokeAll(Context& context, const OwnerArguments& arguments);
ExitCode RunLocks(Context& context, const OwnerArguments& arguments);
// If nodes fail to answer, this prints the watches of the others and then an error for each.
ExitCode RunWatches(Context& context, const OwnerArguments& arguments);

StatusOr<RevokeResult> RevokeAsAdministrator(Context& context, const std::string& lease_id);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_ADMIN_COMMANDS_H_
