// Extracts the deadline and metadata of a gRPC call.
#ifndef FLOTILLA_SERVER_API_CALL_INFO_H_
#define FLOTILLA_SERVER_API_CALL_INFO_H_

#include "base/clock.h"
#include "server/codec/request_codec.h"

namespace grpc {
class ServerContext;
}  // namespace grpc

namespace flotilla::server {

// Converts the deadline to the node's clock, leaving time for the answer to travel. The principal
// is empty (anonymous) until connections have identities.
CallInfo InfoOf(const grpc::ServerContext& context, const Clock& clock);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_API_CALL_INFO_H_
