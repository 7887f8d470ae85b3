// The server's end of one SnapshotService.Scan. Like a plain Scan it requests each page after it
// has sent the previous one. Each page passes the gateway, so the caller's permissions and limits
// apply anew.
#ifndef FLOTILLA_SERVER_CORE_GRPC_SNAPSHOT_READ_STREAM_H_
#define FLOTILLA_SERVER_CORE_GRPC_SNAPSHOT_READ_STREAM_H_

#include <memory>

#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "server/core/rpc/server_calls.h"

namespace flotilla::server {

void StartSnapshotStream(Gateway& gateway, const RequestCodec& codec,
                         std::shared_ptr<StreamRpc> rpc);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_SNAPSHOT_READ_STREAM_H_
