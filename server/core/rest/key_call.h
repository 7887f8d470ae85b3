// Serves /v1/keys. A request becomes an operation of the gRPC API and goes through the gateway, so
// permissions, limits and metrics are those of the other ports.
#ifndef FLOTILLA_SERVER_CORE_REST_KEY_CALL_H_
#define FLOTILLA_SERVER_CORE_REST_KEY_CALL_H_

#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "server/core/http/guarded_pages.h"

namespace flotilla::server {

// Both outlive the handler and its calls. The gateway has a guard.
GuardedHandler KeysHandler(Gateway& gateway, const RequestCodec& codec);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_KEY_CALL_H_
