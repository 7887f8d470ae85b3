// The gateway is the one way from the ports (gRPC, Redis, HTTP) to the node. It applies the user's
// limits to each operation, passes it to the node, and measures and counts the answer.
//
//   PipelineStream, StartUnaryCall ---.   single operations, as the client sent them
//   PagedScan ------------------------+-> Gateway --> node::Node
//   ShardCaller ----------------------'   operations that the server retries in its own sessions
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_GATEWAY_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_GATEWAY_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/limit.h"
#include "base/log_limit.h"
#include "base/logger.h"
#include "node/node.h"
#include "server/core/access/auth_context.h"
#include "server/core/codec/client_operation.h"
#include "server/core/gateway/answer_budget.h"
#include "server/core/gateway/key_sampler.h"
#include "server/core/gateway/request_metrics.h"
#include "server/core/gateway/slow_requests.h"
#include "server/core/gateway/tracer.h"

namespace flotilla::server {

// The error of an operation, whether the gateway or the node has given it. It is ok() on success.
const node::Error& ErrorOf(const ClientAnswer& answer);

// Receives the answers to submitted operations. Each stream or call of a port is one.
class AnswerSink {
 public:
  // With `auth`, the gateway checks the caller's credentials before each batch of operations. A
  // sink that serves many callers passes none, and checks them itself.
  explicit AnswerSink(AnswerBudget& budget, std::shared_ptr<AuthContext> auth = nullptr)
      : account_(budget), auth_(std::move(auth)) {}
  virtual ~AnswerSink() = default;

  // Runs on the node's executor, once per submitted operation, in any order.
  virtual void OnAnswer(ClientAnswer answer) = 0;

  // The gateway charges each answer's bytes to this account. The sink releases them once it has
  // sent the answer.
  AnswerAccount& account() { return account_; }
  const AnswerAccount& account() const { return account_; }

  AuthContext* auth() const { return auth_.get(); }
  // Whether the gateway is delaying refusals because the caller is over a limit. The sink should
  // read no new requests meanwhile.
  bool is_throttled() const { return delayed_refusals_ > 0; }

 private:
  friend class Gateway;

  AnswerAccount account_;
  const std::shared_ptr<AuthContext> auth_;
  size_t delayed_refusals_ = 0;
};

// A process has one gateway, which lives on the node's executor.
class Gateway {
 public:
  struct Options {
    // A larger answer becomes an error, because no message could carry it.
    size_t max_answer_bytes = 15 << 20;
    // The limit on the total size of unsent answers.
    size_t max_unsent_bytes = 256 << 20;
    // A request that takes longer is logged.
    Duration slow_request = std::chrono::seconds(1);
    Guard* guard = nullptr;    // null: there are no users
    Tracer* tracer = nullptr;  // null: nothing is traced
  };
  // All references outlive the gateway, which outlives every submitted operation.
  Gateway(node::Node& node, Executor& executor, Clock& clock, Logger& logger,
          RequestMetrics& metrics, const Options& options);

  // Hands all operations to the node in one task. No answer arrives before this returns.
  void Submit(std::vector<ClientOperation> operations, std::shared_ptr<AnswerSink> sink);

  // Ends a snapshot whose reader has gone.
  void Drop(const Snapshot& snapshot);

  // For requests in the node's own name, to which no user's limits apply.
  node::Node& node() { return node_; }
  Executor& executor() { return executor_; }
  // None until the node has joined a cluster.
  ClusterId cluster();
  Guard* guard() const { return options_.guard; }
  size_t max_answer_bytes() const { return options_.max_answer_bytes; }
  Clock& clock() { return clock_; }
  Logger& logger() { return logger_; }
  RequestMetrics& metrics() { return metrics_; }
  AnswerBudget& budget() { return budget_; }
  const SlowRequests& slow_requests() const { return slow_requests_; }
  KeySampler& key_sampler() { return key_sampler_; }

 private:
  FLOTILLA_LIMIT(uint64_t, kSlowLinesPerSecond, 10, 1);

  // What the gateway keeps of a request until the node answers it.
  struct InFlight {
    SharedBytes request_id;
    SharedBytes traceparent;
    UserQuota* quota = nullptr;  // is charged for the answer; null if the user has no limits
    // Null unless the request is traced.
    std::unique_ptr<OpenSpan> span{};
  };

  void Run(ClientOperation operation, const std::shared_ptr<AnswerSink>& sink);
  void StartSpan(const AnswerContext& answer, node::RequestContext& context, InFlight& request);
  void RunOnSnapshot(ClientOperation operation, InFlight request,
                     const std::shared_ptr<AnswerSink>& sink);
  // Charges the operation to the user's quota, or returns the refusal.
  std::optional<node::Error> Charge(UserQuota& quota, const ClientOperation& operation);
  void RefuseAfterDelay(const AnswerContext& context, MonoTime deadline, node::Error why,
                        const std::shared_ptr<AnswerSink>& sink);
  void Finish(ClientAnswer answer, const InFlight& request, AnswerSink& sink);
  // The end of Finish: charges and counts an answer that is within the size limits.
  void Deliver(ClientAnswer&& answer, const InFlight& request, AnswerSink& sink);
  // Turns a new session or lease into a token that only its user can present.
  void SealToken(ClientAnswer& answer, const AnswerSink& sink);
  void LogSlow(const ClientAnswer& answer, Duration duration, const InFlight& request);
  // Replaces the answer with an error if it is too large to send or to buffer.
  void EnforceSizeLimits(ClientAnswer& answer, AnswerSink& sink) const;

  node::Node& node_;
  Executor& executor_;
  Clock& clock_;
  Logger& logger_;
  RequestMetrics& metrics_;
  const Options options_;
  ClusterId cluster_;
  LogLimit slow_lines_{kSlowLinesPerSecond};
  SlowRequests slow_requests_;
  KeySampler key_sampler_{options_.guard};
  AnswerBudget budget_{options_.max_unsent_bytes};
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_GATEWAY_H_
