#include "server/rest/key_call.h"

#include <memory>
#include <utility>
#include <vector>

#include "flotilla/v1/kv.pb.h"
#include "node/api/errors.h"
#include "server/access/key_set.h"
#include "server/codec/reply_codec.h"
#include "server/gateway/merged_scan.h"
#include "server/rest/json_reply.h"
#include "server/rest/key_reply.h"
#include "server/rest/key_request.h"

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

// Moves the value out. Returns the header of the operation.
v1::RequestHeader& EncodeOperation(KeyRequest& asked, v1::PipelineOperation& operation) {
  const bool is_conditional = asked.if_match.has_value() || asked.if_none_match.has_value();
  if (asked.kind == Kind::kGet) {
    v1::GetRequest& get = *operation.mutable_get();
    get.set_key(asked.key);
    get.set_consistency(ConsistencyOf(asked));
    return *get.mutable_header();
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

void RespondWithError(bool is_write, const node::Error& why, const HttpResponder& respond) {
  respond([error = ToHttpError(is_write, why)] { return ErrorReply(error); });
}

// Lives on the node's executor, until its last operation is answered.
class KeyCall : public AnswerSink, public std::enable_shared_from_this<KeyCall> {
 public:
  KeyCall(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<AuthContext> caller,
          KeyRequest asked, HttpResponder respond)
      : AnswerSink(gateway.budget(), std::move(caller)),
        gateway_(gateway),
        codec_(codec),
        asked_(std::move(asked)),
        respond_(std::move(respond)) {}

  void Start(const HttpRequest& request) {
    // A listing takes several rounds, which share this deadline.
    Duration patience = KeyRequest::kLongestTimeout;
    if (asked_.timeout_ms != 0)
      patience = std::min<Duration>(patience, std::chrono::milliseconds(asked_.timeout_ms));
    call_.deadline = gateway_.clock().Now() + patience;
    call_.principal = auth()->user();
    call_.request_id = request.Header("x-request-id");
    call_.traceparent = request.Header("traceparent");
    if (asked_.kind == Kind::kList) return BeginListing();
    std::vector<v1::PipelineOperation> operations(1);
    EncodeOperation(asked_, operations.front()).set_timeout_ms(asked_.timeout_ms);
    Submit(std::move(operations));
  }

  void OnAnswer(ClientAnswer answer) override {
    --unanswered_;
    // Another shard has failed the listing.
    if (respond_ == nullptr) return;
    v1::PipelineResult result;
    EncodeAnswer(std::move(answer), &result);
    if (!result.has_scan()) return Finish(std::move(result));
    listing_->Take(result.id(), std::move(*result.mutable_scan()));
    if (unanswered_ == 0) ContinueListing();
  }

 private:
  void BeginListing() {
    const absl::Status begun = listing_.emplace(codec_.limits()).BeginPage(ScanOf(asked_));
    if (!begun.ok()) return RespondWithError(false, node::InvalidRequest(begun), respond_);
    ContinueListing();
  }

  void ContinueListing() {
    std::vector<v1::PipelineOperation> questions = listing_->Questions();
    if (!questions.empty()) return Submit(std::move(questions));
    v1::PipelineResult result;
    listing_->EndPage(result.mutable_scan());
    Finish(std::move(result));
  }

  void Submit(std::vector<v1::PipelineOperation> messages) {
    call_.now = gateway_.clock().Now();
    std::vector<ClientOperation> operations;
    for (v1::PipelineOperation& message : messages)
      operations.emplace_back(codec_.Decode(message, call_)).joint = admission_;
    unanswered_ = operations.size();
    gateway_.Submit(std::move(operations), shared_from_this());
  }

  void Finish(v1::PipelineResult result) {
    std::exchange(respond_, nullptr)(
        [asked = std::move(asked_), done = std::move(result)] { return KeyReply(asked, done); });
  }

  Gateway& gateway_;
  const RequestCodec& codec_;
  KeyRequest asked_;
  HttpResponder respond_;  // null once it has been used
  CallInfo call_;
  std::optional<MergedScan> listing_;
  const std::shared_ptr<JointAdmission> admission_ = std::make_shared<JointAdmission>();
  size_t unanswered_ = 0;
};

}  // namespace

GuardedHandler KeysHandler(Gateway& gateway, const RequestCodec& codec) {
  return [&gateway, &codec](HttpRequest request, const std::shared_ptr<AuthContext>& auth,
                            HttpResponder respond) {
    absl::StatusOr<KeyRequest> asked = ParseKeyRequest(request);
    if (!asked.ok())
      return RespondWithError(!request.only_reads(), node::InvalidRequest(asked.status()), respond);
    // The gateway answers and counts a caller's refusal.
    std::make_shared<KeyCall>(gateway, codec, auth, *std::move(asked), std::move(respond))
        ->Start(request);
  };
}

}  // namespace flotilla::server
