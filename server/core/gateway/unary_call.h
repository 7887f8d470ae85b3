// A call with one operation: a unary call of KvService, or an HTTP request for one key. It takes
// the same path as an operation of a Pipeline.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_UNARY_CALL_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_UNARY_CALL_H_

#include <memory>

#include "absl/functional/any_invocable.h"
#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"

namespace flotilla::v1 {
class PipelineOperation;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::server {

// Sends the result. The answer's bytes count against the budget until `sent` is destroyed.
using UnaryReply =
    absl::AnyInvocable<void(v1::PipelineResult& result, absl::AnyInvocable<void(bool)> sent)>;

// Empties the operation. The caller has been identified.
void StartUnaryCall(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<AuthContext> auth,
                    CallInfo call, v1::PipelineOperation& operation, UnaryReply reply);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_UNARY_CALL_H_
