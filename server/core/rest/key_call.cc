#include "server/core/rest/key_call.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "flotilla/v1/kv.pb.h"
#include "node/api/errors.h"
#include "server/core/access/key_set.h"
#include "server/core/gateway/paged_scan.h"
#include "server/core/gateway/unary_call.h"
#include "server/core/rest/json_reply.h"
#include "server/core/rest/key_reply.h"
#include "server/core/rest/key_request.h"

namespace flotilla::server {

namespace {

using Kind = KeyRequest::Kind;

v1::ReadConsistency ConsistencyOf(const KeyRequest& asked) {
  return asked.stale ? v1::READ_CONSISTENCY_STALE : v1::READ_CONSISTENCY_LINEARIZABLE;
}

void EncodeCondition(const KeyRequest& asked, v1::Condition& condition) {
  condition.set_key(asked.key);
  if (!asked.if_match.has_value()) return condition.set_absent(true);
  if (!asked.if_match->version.has_value()) return condition.set_exists(true);
  condition.set_version(*asked.if_match->version);
}

v1::ScanRequest ScanOf(const KeyRequest& asked) {
  v1::ScanRequest scan;
  scan.mutable_header()->set_timeout_ms(asked.timeout_ms);
  scan.set_start_key(asked.key);
  scan.set_end_key(EndOfPrefix(asked.key));
  scan.set_consistency(ConsistencyOf(asked));
  scan.set_keys_only(asked.keys_only);
  scan.set_page_size(asked.limit);
  scan.set_page_token(asked.page_token);
  return scan;
}

// Moves the value out. Returns the header of the operation.
v1::RequestHeader& EncodeOperation(KeyRequest& asked, v1::PipelineOperation& operation) {
  const bool is_conditional = asked.if_match.has_value() || asked.if_none_match.has_value();
  if (asked.kind == Kind::kList) {
    *operation.mutable_snapshot_scan() = ScanOf(asked);
    return *operation.mutable_snapshot_scan()->mutable_header();
  }
  if (asked.kind == Kind::kGet) {
    v1::GetRequest& get = *operation.mutable_get();
    get.set_key(asked.key);
    get.set_consistency(ConsistencyOf(asked));
    return *get.mutable_header();
  }
  if (asked.keeps_ttl) {
    v1::TxnRequest& txn = *operation.mutable_txn();
    if (is_conditional) EncodeCondition(asked, *txn.add_conditions());
    v1::WriteOperation::SetValue& set = *txn.add_then()->mutable_set_value();
    set.set_key(asked.key);
    set.set_value(std::move(asked.value));
    return *txn.mutable_header();
  }
  if (asked.kind == Kind::kPut && is_conditional) {
    v1::CompareAndSwapRequest& swap = *operation.mutable_compare_and_swap();
    EncodeCondition(asked, *swap.mutable_condition());
    swap.set_value(std::move(asked.value));
    swap.set_ttl_ms(asked.ttl_ms);
    return *swap.mutable_header();
  }
  if (asked.kind == Kind::kPut) {
    v1::PutRequest& put = *operation.mutable_put();
    put.set_key(asked.key);
    put.set_value(std::move(asked.value));
    put.set_ttl_ms(asked.ttl_ms);
    return *put.mutable_header();
  }
  if (is_conditional) {
    v1::TxnRequest& txn = *operation.mutable_txn();
    EncodeCondition(asked, *txn.add_conditions());
    txn.add_then()->mutable_delete_()->set_key(asked.key);
    return *txn.mutable_header();
  }
  operation.mutable_delete_()->set_key(asked.key);
  return *operation.mutable_delete_()->mutable_header();
}

void RespondWithError(bool is_write, const node::Error& why, const HttpResponder& respond) {
  respond([error = ToHttpError(is_write, why)] { return ErrorReply(error); });
}

void RespondWithResult(KeyRequest asked, v1::PipelineResult result, const HttpResponder& respond) {
  respond([asked = std::move(asked), done = std::move(result)] { return KeyReply(asked, done); });
}

CallInfo CallInfoOf(const HttpRequest& request, const KeyRequest& asked, MonoTime now) {
  // A listing takes several rounds, which share this deadline.
  Duration patience = KeyRequest::kLongestTimeout;
  if (asked.timeout_ms != 0)
    patience = std::min<Duration>(patience, std::chrono::milliseconds(asked.timeout_ms));
  return {.now = now,
          .deadline = now + patience,
          .request_id = std::string(request.Header("x-request-id")),
          .traceparent = std::string(request.Header("traceparent"))};
}

// Answers the head of a put whose body is unread or too large.
HttpReply AnswerHead(const HttpRequest& request, const std::string& key, const AuthContext& auth,
                     Guard& guard, size_t max_value_bytes) {
  if (!auth.refusal().ok()) return ErrorReply(ToHttpError(true, auth.refusal()));
  const absl::Status allowed =
      guard.Authorize(auth.user(), node::Action::kWrite, {key, key + '\0'});
  if (!allowed.ok()) return ErrorReply(ToHttpError(true, node::NotAuthorized(allowed)));
  if (request.body_bytes > max_value_bytes)
    return RefusalReply(request, HttpRefusal::BodyTooLarge(max_value_bytes));
  return HttpReply::Continue(max_value_bytes);
}

// One page of keys.
class KeyListing final : public PagedScan {
 public:
  KeyListing(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<AuthContext> auth,
             KeyRequest asked, HttpResponder respond)
      : PagedScan(gateway, codec, std::move(auth)),
        listing_(std::move(asked)),
        respond_(std::move(respond)) {}

 private:
  void OnPage(v1::PipelineResult result) override {
    RespondWithResult(std::move(listing_), std::move(result), std::exchange(respond_, nullptr));
  }

  KeyRequest listing_;
  HttpResponder respond_;
};

}  // namespace

GuardedHandler KeysHandler(Gateway& gateway, const RequestCodec& codec) {
  return [&gateway, &codec](HttpRequest request, const std::shared_ptr<AuthContext>& auth,
                            HttpResponder respond) {
    absl::StatusOr<KeyRequest> asked = ParseKeyRequest(request);
    if (!asked.ok())
      return RespondWithError(!request.only_reads(), node::InvalidRequest(asked.status()), respond);
    const size_t max_value_bytes = codec.limits().max_value_bytes;
    if (request.has_unread_body || request.body_bytes > max_value_bytes) {
      HttpReply answer = AnswerHead(request, asked->key, *auth, *gateway.guard(), max_value_bytes);
      return respond([answer = std::move(answer)] { return answer; });
    }
    // The gateway answers and counts the refusal of a caller with bad credentials.
    CallInfo call = CallInfoOf(request, *asked, gateway.clock().Now());
    if (asked->kind == Kind::kList && !asked->snapshot) {
      const v1::ScanRequest scan = ScanOf(*asked);
      return std::make_shared<KeyListing>(gateway, codec, auth, *std::move(asked),
                                          std::move(respond))
          ->ReadPage(scan, std::move(call));
    }
    v1::PipelineOperation operation;
    EncodeOperation(*asked, operation).set_timeout_ms(asked->timeout_ms);
    auto reply = [asked = *std::move(asked), respond = std::move(respond)](
                     v1::PipelineResult& result, const auto& /*sent*/) mutable {
      RespondWithResult(std::move(asked), std::move(result), respond);
    };
    StartUnaryCall(gateway, codec, auth, std::move(call), operation, std::move(reply));
  };
}

}  // namespace flotilla::server
