// The JSON replies of all routes below /v1 (docs/console.md).
#ifndef FLOTILLA_SERVER_CORE_REST_JSON_REPLY_H_
#define FLOTILLA_SERVER_CORE_REST_JSON_REPLY_H_

#include <string>
#include <string_view>

#include "node/api/request.h"
#include "server/core/gateway/answer_budget.h"
#include "server/core/http/http_message.h"

namespace flotilla::v1 {
class Error;
}  // namespace flotilla::v1

namespace flotilla::server {

// `json` is one line without its end.
HttpReply JsonReply(std::string json, int status = 200);

struct HttpError {
  int status = 400;
  std::string reason;
  std::string message;
  std::string outcome;  // of a write only
  uint32_t retry_after_ms = 0;
};

// The error of a request that has had no effect.
HttpError Refusal(bool is_write, int status, std::string reason, std::string message);
// These keep the reason and outcome that gRPC would give.
HttpError ToHttpError(const v1::Error& error);
HttpError ToHttpError(bool is_write, const node::Error& error);

HttpReply ErrorReply(const HttpError& error);
HttpReply RefusalReply(const HttpRequest& request, const HttpRefusal& why);

// Counts a large reply until its caller has read it. Returns false if it finds no room. Only reads
// have large replies, so the caller can be refused with NoRoomForReply.
bool CountInBudget(HttpReply& reply, AnswerBudget& budget);
HttpError NoRoomForReply();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_JSON_REPLY_H_
