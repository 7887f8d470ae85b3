// One unary call of KvService. It takes the same path as a single operation of a Pipeline.
#ifndef FLOTILLA_SERVER_GRPC_UNARY_CALL_H_
#define FLOTILLA_SERVER_GRPC_UNARY_CALL_H_

#include "server/codec/request_codec.h"
#include "server/gateway/gateway.h"
#include "server/rpc/grpc_loop.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::server {

// Sends the result. `sent` holds the answer's share of the budget until it has left.
using UnaryReply = absl::AnyInvocable<void(v1::PipelineResult& result, Completion sent)>;

// Empties the operation. The caller has been identified.
void StartUnaryCall(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<AuthContext> auth,
                    CallInfo call, v1::PipelineOperation& operation, UnaryReply reply);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GRPC_UNARY_CALL_H_
