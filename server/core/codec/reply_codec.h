// From the node's replies to the public API's messages. Values are moved, not copied.
#ifndef FLOTILLA_SERVER_CORE_CODEC_REPLY_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_REPLY_CODEC_H_

#include <cstddef>

#include "server/core/codec/client_operation.h"

namespace flotilla::v1 {
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::server {

// `out` is empty before; afterwards it has the id and one result: the response that belongs to the
// kind of the operation, or an Error.
void EncodeAnswer(ClientAnswer answer, v1::PipelineResult* out);

// Estimates the answer's size in a message from its keys and values.
size_t EstimateBytes(const ClientAnswer& answer);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_REPLY_CODEC_H_
