// The server's end of one Scan. The stream requests each page after it has sent the previous one,
// so a slow reader holds only one page. The caller's deadline covers all pages together. Without a
// deadline, a scan may take as long as its reader likes.
#ifndef FLOTILLA_SERVER_CORE_GRPC_SCAN_STREAM_H_
#define FLOTILLA_SERVER_CORE_GRPC_SCAN_STREAM_H_

#include <memory>

#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "server/core/rpc/server_calls.h"

namespace flotilla::server {

void StartScanStream(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<StreamRpc> rpc);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_SCAN_STREAM_H_
