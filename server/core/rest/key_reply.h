// From the result of an operation on keys to its HTTP reply (docs/console.md).
#ifndef FLOTILLA_SERVER_CORE_REST_KEY_REPLY_H_
#define FLOTILLA_SERVER_CORE_REST_KEY_REPLY_H_

#include <string>

#include "server/core/http/http_message.h"
#include "server/core/rest/key_request.h"

namespace flotilla::v1 {
class KeyValue;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::server {

// One line without its end.
std::string RowJson(const v1::KeyValue& row, bool keys_only);

// Thread-safe. It may take milliseconds, so keep it off the node's executor.
HttpReply KeyReply(const KeyRequest& asked, const v1::PipelineResult& result);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_KEY_REPLY_H_
