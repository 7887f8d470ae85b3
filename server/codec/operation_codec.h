// The bodies of the public API's requests as kv/'s commands and reads. Values are moved out of the
// messages.
#ifndef FLOTILLA_SERVER_CODEC_OPERATION_CODEC_H_
#define FLOTILLA_SERVER_CODEC_OPERATION_CODEC_H_

#include <cstdint>
#include <variant>

#include "absl/status/statusor.h"
#include "kv/command.h"
#include "kv/commands/limits.h"
#include "kv/read.h"
#include "node/api/request.h"

namespace flotilla::v1 {
class PipelineOperation;
}  // namespace flotilla::v1

namespace flotilla::server {

struct DecodedRead {
  kv::ReadRequest read;
  node::ReadLevel level = node::ReadLevel::kLinearizable;
};
struct DecodedOperation {
  std::variant<kv::Command, DecodedRead> body;
  uint32_t range_fingerprint = 0;  // Scan, DeleteRange
};

// Decodes the body only; the session and shard come from the header. Returns kInvalidArgument for a
// meaningless message (a missing condition, an unknown consistency, a page token of another range)
// and kUnimplemented for an unknown operation. kv::Validate checks the sizes.
absl::StatusOr<DecodedOperation> DecodeOperation(v1::PipelineOperation& operation,
                                                 const kv::Limits& limits);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CODEC_OPERATION_CODEC_H_
