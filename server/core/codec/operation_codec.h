// Maps each request of the public API to an operation or a read of kv/commands/, and its result to
// the response. Values are moved, not copied.
#ifndef FLOTILLA_SERVER_CORE_CODEC_OPERATION_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_OPERATION_CODEC_H_

#include <cstdint>
#include <memory>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "kv/command.h"
#include "kv/commands/limits.h"
#include "kv/read.h"
#include "kv/result.h"
#include "node/api/request.h"
#include "server/core/codec/client_operation.h"
#include "sharding/slot.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineResult;
class RequestHeader;
class SlotRange;
}  // namespace flotilla::v1

namespace flotilla::server {

class SessionSeal;

struct DecodedRead {
  kv::ReadRequest read;
  node::ReadLevel level = node::ReadLevel::kLinearizable;
};
struct DecodedOperation {
  OperationKind kind = OperationKind::kNone;
  const v1::RequestHeader* header = nullptr;  // the request's own, in the message; never null
  // The status is kInvalidArgument for a meaningless message (a missing condition, an unknown
  // consistency, a page token of another range), kNotFound for the lease of another user, and
  // kUnimplemented for an unknown operation.
  std::variant<absl::Status, kv::Command, DecodedRead> body;
  uint32_t range_fingerprint = 0;           // Scan, DeleteRange
  ClusterId lease_cluster{};                // as in ClientOperation
  std::shared_ptr<SnapshotUse> snapshot{};  // likewise
  std::vector<kv::RangeCount> ranges{};     // the conditions of a Txn that count keys
};

// The session and the shard come from the header later, and kv::Validate checks the sizes.
DecodedOperation DecodeOperation(v1::PipelineOperation& operation, const kv::Limits& limits,
                                 SessionSeal* seal = nullptr);

// These set the response that belongs to the kind of operation. They return false, and set none, if
// the result is a failure or does not fit that kind.
bool EncodeResponse(const AnswerContext& answer, kv::CommandResult& result,
                    v1::PipelineResult* out);
bool EncodeResponse(const AnswerContext& answer, node::ReadReply& reply, v1::PipelineResult* out);

void EncodeSlotRange(const sharding::SlotRange& slot_range, v1::SlotRange* out);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_OPERATION_CODEC_H_
