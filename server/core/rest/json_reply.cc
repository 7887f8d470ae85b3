#include "server/core/rest/json_reply.h"

#include <memory>
#include <utility>

#include "absl/strings/strip.h"
#include "flotilla/v1/error.pb.h"
#include "nlohmann/json.hpp"
#include "node/api/errors.h"
#include "server/core/codec/error_codec.h"
#include "server/core/http/browser_guard.h"

namespace flotilla::server {

namespace {

int HttpStatusOf(v1::Reason reason) {
  switch (reason) {
    case v1::REASON_INVALID_REQUEST:
    case v1::REASON_UNSUPPORTED:
      return 400;
    case v1::REASON_UNAUTHENTICATED:
      return 401;
    case v1::REASON_PERMISSION_DENIED:
      return 403;
    case v1::REASON_COMPACTED:
    case v1::REASON_SNAPSHOT_LOST:
      return 410;
    case v1::REASON_VALUE_TOO_LARGE:
      return 413;
    case v1::REASON_RATE_LIMITED:
    case v1::REASON_QUOTA_EXCEEDED:
      return 429;
    case v1::REASON_INTERNAL:
      return 500;
    case v1::REASON_DEADLINE_EXCEEDED:
      return 504;
    case v1::REASON_DISK_FULL:
      return 507;
    default:
      return 503;
  }
}

}  // namespace

HttpReply JsonReply(std::string json, int status) {
  return {.status = status, .body = std::move(json) + "\n", .content_type = "application/json"};
}

HttpError Refusal(bool is_write, int status, std::string reason, std::string message) {
  return {status, std::move(reason), std::move(message), is_write ? "NOT_APPLIED" : ""};
}

HttpError ToHttpError(const v1::Error& error) {
  HttpError converted{
      .status = HttpStatusOf(error.reason()),
      .reason = std::string(absl::StripPrefix(v1::Reason_Name(error.reason()), "REASON_")),
      .message = error.message(),
      .retry_after_ms = error.retry_after_ms()};
  if (error.outcome() != v1::OUTCOME_UNSPECIFIED) {
    converted.outcome =
        std::string(absl::StripPrefix(v1::Outcome_Name(error.outcome()), "OUTCOME_"));
  }
  return converted;
}

HttpError ToHttpError(bool is_write, const node::Error& error) {
  v1::Error message;
  EncodeError(error, is_write ? Effect::kWrite : Effect::kRead, &message);
  return ToHttpError(message);
}

HttpReply ErrorReply(const HttpError& error) {
  using Json = nlohmann::ordered_json;
  Json fields = {{"reason", error.reason}, {"message", error.message}};
  if (!error.outcome.empty()) fields["outcome"] = error.outcome;
  if (error.retry_after_ms != 0) fields["retry_after_ms"] = error.retry_after_ms;
  // A message may quote the caller's bytes.
  HttpReply reply = JsonReply(
      Json{{"error", fields}}.dump(-1, ' ', false, Json::error_handler_t::replace), error.status);
  if (error.retry_after_ms != 0)
    reply.headers["Retry-After"] = std::to_string((error.retry_after_ms + 999) / 1000);
  return reply;
}

HttpReply RefusalReply(const HttpRequest& request, const HttpRefusal& why) {
  HttpError error = Refusal(!request.only_reads(), why.status, why.reason, why.message);
  // The node has the request, and may still apply it.
  if (why.status == 504 && !request.only_reads() && !request.has_unread_body)
    error.outcome = "UNKNOWN";
  if (why.status == 503) error.retry_after_ms = 100;
  HttpReply reply = ErrorReply(error);
  Confine(reply);
  return reply;
}

bool CountInBudget(HttpReply& reply, AnswerBudget& budget) {
  constexpr size_t kSmallReplyBytes = 4 << 10;
  if (reply.status != 200 || reply.body.size() <= kSmallReplyBytes) return true;
  const auto account = std::make_shared<AnswerAccount>(budget);
  if (reply.body.size() > account->room() && budget.used() > 0) return false;
  account->Take(reply.body.size());
  reply.held_until_sent = account;
  return true;
}

HttpError NoRoomForReply() {
  return ToHttpError(false, node::Overloaded("too many bytes of answers wait to be read"));
}

}  // namespace flotilla::server
