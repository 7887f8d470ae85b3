// Converts between the core's values and the messages of flotilla.v1. It links no gRPC, so that the
// simulator's clients can use the same encoding.
#ifndef FLOTILLA_CLIENT_WIRE_WIRE_CODEC_H_
#define FLOTILLA_CLIENT_WIRE_WIRE_CODEC_H_

#include <span>

#include "client/routing/kv_channel.h"
#include "flotilla/cluster_plan.h"
#include "flotilla/cluster_settings.h"

namespace flotilla::v1 {
class ClusterSettings;
class GetShardMapResponse;
class KeyValue;
class PipelineRequest;
class PipelineResult;
class PlanChangesResponse;
}  // namespace flotilla::v1

namespace flotilla::client {

// What most operations have in common (shard, session) is written once, in the message's header.
void EncodeBatch(std::span<const OutgoingOperation> batch, v1::PipelineRequest& message,
                 uint32_t database = 0);

// Moves keys and values out of `result`. A result of an unknown kind becomes an error.
Reply DecodeReply(v1::PipelineResult& result);
// Moves the key and the value out of `row`.
void DecodeRow(v1::KeyValue& row, Entry& entry);

ShardMap DecodeShardMap(const v1::GetShardMapResponse& response);
ClusterPlan DecodePlan(const v1::PlanChangesResponse& response);
void EncodeSettings(const ClusterSettings& settings, v1::ClusterSettings& message);
ClusterSettings DecodeSettings(const v1::ClusterSettings& message);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_WIRE_WIRE_CODEC_H_
