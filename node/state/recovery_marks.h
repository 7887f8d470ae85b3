// What a running node must know of offline recoveries (node/recovery/, decision 32): how a
// recovered cluster's id follows from its former one, and whether a directory is half recovered.
#ifndef FLOTILLA_NODE_STATE_RECOVERY_MARKS_H_
#define FLOTILLA_NODE_STATE_RECOVERY_MARKS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/disk.h"
#include "base/ids.h"

namespace flotilla::node {

// Exists in a data directory from the first change of a recovery until its last.
inline constexpr std::string_view kPendingRecoveryFile = "RECOVERY";
// The same file afterwards. A node only reports that it exists (docs/health.md).
inline constexpr std::string_view kFinishedRecoveryFile = "RECOVERED";

// kFailedPrecondition while a recovery of the data directory is unfinished.
absl::Status CheckNoRecoveryIsPending(Disk& disk, const std::string& data_dir);

// The id of a cluster after a recovery. `variant` tells apart two recoveries of one cluster from
// different survivors, whose nodes must refuse each other.
ClusterId RecoveredClusterId(ClusterId former, uint16_t variant);
// Whether up to 255 recoveries lead from `former` to `cluster`. Two unrelated ids pass with a
// chance of one in 2^32.
bool IsRecoveredFrom(ClusterId cluster, ClusterId former);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_RECOVERY_MARKS_H_
