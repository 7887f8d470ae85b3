// flotilla.v1.KvService on a node.
#ifndef FLOTILLA_SERVER_GRPC_KV_SERVICE_H_
#define FLOTILLA_SERVER_GRPC_KV_SERVICE_H_

#include <memory>

#include "server/codec/request_codec.h"
#include "server/gateway/gateway.h"
#include "server/rpc/rpc_service.h"

namespace flotilla::server {

// Both outlive the service.
std::unique_ptr<RpcService> NewKvService(Gateway& gateway, const RequestCodec& codec);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GRPC_KV_SERVICE_H_
