// Samples requests, and turns the milestones in their replies into spans (docs/tracing.md). A span
// has no key, value or user, and no error message, because a message may quote them.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_TRACER_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_TRACER_H_

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/log_limit.h"
#include "base/metrics.h"
#include "base/random.h"
#include "node/api/request_tracer.h"
#include "server/core/codec/client_operation.h"
#include "server/core/gateway/span.h"

namespace flotilla::server {

// They exist even while tracing is off.
struct TraceMetrics {
  explicit TraceMetrics(MetricsRegistry& registry);

  Counter& requests_skipped;
  Counter& spans_exported;
  Counter& spans_dropped;
};

// A sampled request that has not been answered yet.
struct OpenSpan {
  Span span;
  AnswerContext request;
  SharedBytes request_id;
};

// Lives on the node's executor. A node that does not trace has none.
class Tracer final : public node::RequestTracer {
 public:
  struct Options {
    double sample_ratio = 0;  // of the requests without a valid traceparent
    uint64_t max_rate = 0;    // requests per second
    uint64_t seed = 0;
  };
  // All references outlive the tracer, which outlives the node.
  Tracer(const Options& options, const Clock& clock, SpanSink& sink, TraceMetrics& metrics);

  // Starts the span of a client's operation, and makes it the parent in `context`. Returns null if
  // the operation is not sampled, and other nodes then do not trace it either.
  std::unique_ptr<OpenSpan> Start(const AnswerContext& request, node::RequestContext& context);
  void Finish(const OpenSpan& open, const node::Milestones& milestones, const node::Error& error);

  void Continue(std::string_view name, node::RequestContext& context,
                node::WriteDone& done) override;
  void Continue(std::string_view name, node::RequestContext& context,
                node::ReadDone& done) override;

 private:
  template <typename Reply>
  void ContinueAs(OperationKind kind, std::string_view name, node::RequestContext& context,
                  absl::AnyInvocable<void(Reply)>& done);
  std::unique_ptr<OpenSpan> Open(LogLimit& limit, const SpanContext& parent,
                                 const AnswerContext& request, node::RequestContext& context);
  std::vector<Span> StageSpans(const Span& whole, const AnswerContext& request,
                               const node::Milestones& milestones);
  uint64_t NewId() { return random_.Between(1, UINT64_MAX); }

  const double sample_ratio_;
  const Clock& clock_;
  SpanSink& sink_;
  TraceMetrics& metrics_;
  Random random_;
  // Separate limits, so that a busy node's own samples do not crowd out the callers' traces.
  LogLimit joined_;
  LogLimit started_;
  LogLimit continued_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_TRACER_H_
