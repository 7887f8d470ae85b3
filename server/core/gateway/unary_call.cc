#include "server/core/gateway/unary_call.h"

#include <memory>
#include <utility>
#include <vector>

#include "flotilla/v1/kv.pb.h"
#include "server/core/codec/reply_codec.h"

namespace flotilla::server {

namespace {

class UnaryCall : public AnswerSink, public std::enable_shared_from_this<UnaryCall> {
 public:
  UnaryCall(AnswerBudget& budget, std::shared_ptr<AuthContext> auth, UnaryReply reply)
      : AnswerSink(budget, std::move(auth)), reply_(std::move(reply)) {}

  void OnAnswer(ClientAnswer answer) override {
    v1::PipelineResult result;
    EncodeAnswer(std::move(answer), &result);
    std::exchange(reply_, nullptr)(result, [self = shared_from_this()](bool) {});
  }

 private:
  UnaryReply reply_;
};

}  // namespace

void StartUnaryCall(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<AuthContext> auth,
                    CallInfo call, v1::PipelineOperation& operation, UnaryReply reply) {
  call.principal = auth->user();
  call.seal = auth.get();
  std::vector<ClientOperation> operations;
  operations.push_back(codec.Decode(operation, call));
  gateway.Submit(std::move(operations),
                 std::make_shared<UnaryCall>(gateway.budget(), std::move(auth), std::move(reply)));
}

}  // namespace flotilla::server
