// Reads a stopped node's replicas from end to end, and changes nothing.
#ifndef FLOTILLA_NODE_RECOVERY_DIR_SURVEY_H_
#define FLOTILLA_NODE_RECOVERY_DIR_SURVEY_H_

#include <span>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/recovery/stopped_dir.h"
#include "node/recovery/survey.h"

namespace flotilla::node {

// A damaged replica is noted in the survey. Any other error fails it: a missing permission must not
// pass for lost data. `begins` hears of each shard before it is read.
absl::StatusOr<NodeSurvey> SurveyDir(StoppedDir& dir, absl::FunctionRef<void(ShardId)> begins);

// Gives a replica that has a `true_end` the states that can be assembled from `sources`, which
// include `home`. `survey` is that of `home`. Returns whether they reach the end of its log.
absl::StatusOr<bool> SurveyAssembly(StoppedDir& home, std::span<StoppedDir* const> sources,
                                    const sharding::ShardDescriptor& shard, NodeSurvey& survey);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_DIR_SURVEY_H_
