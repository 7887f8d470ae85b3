// The commands with which administrators list leases, locks and watches, and revoke others' leases.
#ifndef FLOTILLA_CLI_COORDINATION_ADMIN_COMMANDS_H_
#define FLOTILLA_CLI_COORDINATION_ADMIN_COMMANDS_H_

#include <string>

#include "cli/io/context.h"

namespace flotilla::cli {

struct OwnerArguments {
  std::string owner;  // empty: all users
};
ExitCode RunLeaseList(Context& context, const OwnerArguments& arguments);
ExitCode RunLeaseRevokeAll(Context& context, const OwnerArguments& arguments);
ExitCode RunLocks(Context& context, const OwnerArguments& arguments);
// If a node fails to answer, this prints the watches of the others and then the error.
ExitCode RunWatches(Context& context, const OwnerArguments& arguments);

StatusOr<RevokeResult> RevokeAsAdministrator(Context& context, const std::string& lease_id);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COORDINATION_ADMIN_COMMANDS_H_
