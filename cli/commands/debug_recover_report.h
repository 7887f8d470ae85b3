// Says what a recovery does to each shard and what may be missing, in words or as JSON.
#ifndef FLOTILLA_CLI_COMMANDS_DEBUG_RECOVER_REPORT_H_
#define FLOTILLA_CLI_COMMANDS_DEBUG_RECOVER_REPORT_H_

#include <string>

#include "cli/io/context.h"
#include "node/recovery/offline_recovery.h"

namespace flotilla::cli {

void PrintRecoveryReport(Context& context, const node::OfflineRecovery& recovery, bool applied);

// The options with which an operator accepts the plan: "--apply --lost 2,3".
std::string ConfirmationOf(const node::OfflineRecovery& recovery);
// A checksum of the lost rows, so that an operator accepts exactly the loss that was reported.
std::string LossCodeOf(const node::OfflineRecovery& recovery);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_DEBUG_RECOVER_REPORT_H_
