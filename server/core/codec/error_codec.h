// Failures in the public API's terms.
#ifndef FLOTILLA_SERVER_CORE_CODEC_ERROR_CODEC_H_
#define FLOTILLA_SERVER_CORE_CODEC_ERROR_CODEC_H_

#include "kv/result.h"
#include "node/api/request.h"
#include "server/core/codec/client_operation.h"

namespace flotilla::v1 {
class Error;
}  // namespace flotilla::v1

namespace flotilla::server {

enum class Effect { kRead, kWrite };

// Only a write has an outcome.
void EncodeError(const node::Error& error, Effect effect, v1::Error* out);

// Encodes the result of a command that a shard executed or refused, if its code denotes a failure.
void EncodeFailure(const kv::CommandResult& result, v1::Error* out);

// EncodeError and EncodeFailure describe one try of a write. Call this if earlier tries may have
// been applied or may still be: it keeps "not applied" only if that holds for them too.
void CoverEarlierTries(OperationKind kind, v1::Error* error);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_CODEC_ERROR_CODEC_H_
