// Decodes what a node reports about itself and its cluster.
#ifndef FLOTILLA_HEALTH_STATUS_CODEC_H_
#define FLOTILLA_HEALTH_STATUS_CODEC_H_

#include <vector>

#include "flotilla/cluster_status.h"

namespace flotilla::v1 {
class GetClusterStatusResponse;
class ListOperationsResponse;
}  // namespace flotilla::v1

namespace flotilla::health {

// Fills in every field except endpoint and status.
NodeStatus DecodeNodeStatus(const v1::GetClusterStatusResponse& response);
std::vector<ClusterOperation> DecodeOperations(const v1::ListOperationsResponse& response);

}  // namespace flotilla::health

#endif  // FLOTILLA_HEALTH_STATUS_CODEC_H_
