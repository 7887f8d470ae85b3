#include "node/state/recovery_marks.h"

#include "base/status_macros.h"

namespace flotilla::node {

namespace {

constexpr uint64_t kStep = uint64_t{1} << 24;
constexpr uint64_t kStepsMax = 256;

}  // namespace

absl::Status CheckNoRecoveryIsPending(Disk& disk, const std::string& data_dir) {
  FLOTILLA_ASSIGN_OR_RETURN(const bool pending,
                            disk.Exists(JoinPath(data_dir, kPendingRecoveryFile)));
  if (!pending) return absl::OkStatus();
  return absl::FailedPreconditionError("a recovery of " + data_dir +
                                       " was interrupted: run flotilla debug recover again");
}

// Cluster ids are odd and the sum stays odd, so it is never "none".
ClusterId RecoveredClusterId(ClusterId former, uint16_t variant) {
  return ClusterId(former.value() + kStep + 2 * uint64_t{variant});
}

bool IsRecoveredFrom(ClusterId cluster, ClusterId former) {
  const uint64_t distance = cluster.value() - former.value();
  return !cluster.is_none() && !former.is_none() && distance >= kStep &&
         distance < kStepsMax * kStep;
}

}  // namespace flotilla::node
