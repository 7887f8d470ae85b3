// The gateway carries operations from the services to the node, and answers back.
#ifndef FLOTILLA_SERVER_GATEWAY_GATEWAY_H_
#define FLOTILLA_SERVER_GATEWAY_GATEWAY_H_

#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/logger.h"
#include "node/node.h"
#include "server/access/auth_context.h"
#include "server/codec/client_operation.h"
#include "server/gateway/answer_budget.h"
#include "server/gateway/log_limit.h"
#include "server/gateway/request_metrics.h"
#include "server/gateway/slow_requests.h"

namespace flotilla::server {

class AnswerSink {
 public:
  // A sink that serves many callers has no context, and identifies them itself.
  explicit AnswerSink(AnswerBudget& budget, std::shared_ptr<AuthContext> auth = nullptr)
      : account_(budget), auth_(std::move(auth)) {}
  virtual ~AnswerSink() = default;
  // On the node's executor; once per submitted operation, in any order.
  virtual void OnAnswer(ClientAnswer answer) = 0;

  // Holds the bytes of every answer that came, until the sink releases them.
  AnswerAccount& account() { return account_; }
  const AnswerAccount& account() const { return account_; }

  AuthContext* auth() const { return auth_.get(); }
  // The caller is over a limit, and should not be read from until it has its refusals.
  bool is_muted() const { return held_refusals_ > 0; }

 private:
  friend class Gateway;

  AnswerAccount account_;
  const std::shared_ptr<AuthContext> auth_;
  size_t held_refusals_ = 0;
};

// Lives on the node's executor.
class Gateway {
 public:
  struct Options {
    // A larger answer becomes an error, because no message could carry it.
    size_t max_answer_bytes = 15 << 20;
    // The limit on the total size of unsent answers.
    size_t max_unsent_bytes = 256 << 20;
    Duration slow_request = std::chrono::seconds(1);
    Guard* guard = nullptr;  // null: there are no users
  };
  // All references outlive the gateway, which outlives every submitted operation.
  Gateway(node::Node& node, Executor& executor, Clock& clock, Logger& logger,
          RequestMetrics& metrics, const Options& options);

  // Hands all operations to the node in one task.
  void Submit(std::vector<ClientOperation> operations, std::shared_ptr<AnswerSink> sink);

  Executor& executor() { return executor_; }
  Guard* guard() const { return options_.guard; }
  Clock& clock() { return clock_; }
  RequestMetrics& metrics() { return metrics_; }
  AnswerBudget& budget() { return budget_; }
  const SlowRequests& slow_requests() const { return slow_requests_; }

 private:
  static constexpr uint64_t kSlowLinesPerSecond = 10;

  // The identifiers by which a request's log line can be found.
  struct Trace {
    SharedBytes request_id;
    SharedBytes traceparent;
    UserQuota* quota = nullptr;  // pays for the answer
  };

  void Run(ClientOperation operation, const std::shared_ptr<AnswerSink>& sink);
  std::optional<node::Error> Charge(UserQuota& quota, const ClientOperation& operation);
  void RefuseSlowly(const AnswerContext& context, MonoTime deadline, node::Error why,
                    const std::shared_ptr<AnswerSink>& sink);
  void Finish(ClientAnswer answer, const Trace& trace, AnswerSink& sink);
  void LogSlow(const ClientAnswer& answer, Duration duration, const Trace& trace);
  // Replaces the answer with an error if it is too large to send or to buffer.
  void Fit(ClientAnswer& answer, const AnswerAccount& account) const;

  node::Node& node_;
  Executor& executor_;
  Clock& clock_;
  Logger& logger_;
  RequestMetrics& metrics_;
  const Options options_;
  LogLimit slow_lines_{kSlowLinesPerSecond};
  SlowRequests slow_requests_;
  AnswerBudget budget_{options_.max_unsent_bytes};
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GATEWAY_GATEWAY_H_
