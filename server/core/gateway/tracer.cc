#include "server/core/gateway/tracer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/utf8.h"
#include "server/core/gateway/slow_requests.h"

namespace flotilla::server {

namespace {

// Several nodes forward to one leader, and a transaction has a step in each of its shards.
constexpr uint64_t kContinuedPerSampled = 10;

std::vector<SpanAttribute> SpanAttributesOf(const OpenSpan& open, const node::Milestones& passed,
                                            const node::Error& error) {
  std::vector<SpanAttribute> attributes;
  if (!passed.shard.is_none()) attributes.push_back({"flotilla.shard", passed.shard.value()});
  if (!passed.forwarded_to.is_none())
    attributes.push_back({"flotilla.forwarded_to", passed.forwarded_to.value()});
  // HTTP allows other bytes, for which a collector would reject the whole batch.
  if (open.request_id != nullptr && IsUtf8(View(open.request_id)))
    attributes.push_back({"flotilla.request_id", View(open.request_id)});
  if (error.ok()) return attributes;
  attributes.push_back({"error.type", node::ToString(error.reason)});
  if (!IsRead(open.request.kind))
    attributes.push_back({"flotilla.outcome", node::ToString(error.outcome)});
  return attributes;
}

}  // namespace

TraceMetrics::TraceMetrics(MetricsRegistry& registry)
    : requests_skipped(registry.AddCounter("flotilla_trace_requests_skipped_total",
                                           "Sampled requests beyond --trace.max-rate.")),
      spans_exported(registry.AddCounter("flotilla_trace_spans_exported_total",
                                         "Spans that the collector has accepted.")),
      spans_dropped(registry.AddCounter("flotilla_trace_spans_dropped_total",
                                        "Spans lost to a full queue or a failed export.")) {}

Tracer::Tracer(const Options& options, const Clock& clock, SpanSink& sink, TraceMetrics& metrics)
    : sample_ratio_(options.sample_ratio),
      clock_(clock),
      sink_(sink),
      metrics_(metrics),
      random_(options.seed),
      joined_(options.max_rate),
      started_(options.max_rate),
      continued_(options.max_rate * kContinuedPerSampled) {}

std::unique_ptr<OpenSpan> Tracer::Start(const AnswerContext& request,
                                        node::RequestContext& context) {
  const bool is_drawn = static_cast<double>(random_.Next() >> 11) < sample_ratio_ * 0x1p53;
  // The codec has looked only at the flag, so most requests end here without being parsed.
  if (!std::exchange(context.sampled, false) && !is_drawn) return nullptr;
  const std::optional<SpanContext> caller = ParseTraceparent(View(context.traceparent));
  if (caller.has_value() ? !caller->sampled : !is_drawn) return nullptr;
  std::unique_ptr<OpenSpan> open =
      caller.has_value() ? Open(joined_, *caller, request, context)
                         : Open(started_, {.trace = {NewId(), NewId()}}, request, context);
  if (open != nullptr) open->span.is_server = true;
  return open;
}

template <typename Reply>
void Tracer::ContinueAs(OperationKind kind, std::string_view name, node::RequestContext& context,
                        absl::AnyInvocable<void(Reply)>& done) {
  if (!std::exchange(context.sampled, false)) return;
  // A node that does not trace forwards its caller's header unchecked, and at any rate.
  const std::optional<SpanContext> parent = ParseTraceparent(View(context.traceparent));
  if (!parent.has_value()) return;
  std::unique_ptr<OpenSpan> open =
      Open(continued_, *parent, {.kind = kind, .received = clock_.Now()}, context);
  if (open == nullptr) return;
  open->span.name = name;
  done = [this, span = std::move(open), then = std::move(done)](Reply reply) mutable {
    Finish(*span, reply.milestones, reply.error);
    then(std::move(reply));
  };
}

// All writes have the stages of a put, and all reads those of a get.
void Tracer::Continue(std::string_view name, node::RequestContext& context, node::WriteDone& done) {
  ContinueAs(kKindOf<kv::Put>, name, context, done);
}

void Tracer::Continue(std::string_view name, node::RequestContext& context, node::ReadDone& done) {
  ContinueAs(kKindOf<kv::Get>, name, context, done);
}

std::unique_ptr<OpenSpan> Tracer::Open(LogLimit& limit, const SpanContext& parent,
                                       const AnswerContext& request,
                                       node::RequestContext& context) {
  if (!limit.Admit(request.received).has_value()) {
    metrics_.requests_skipped.Add();
    return nullptr;
  }
  const SpanContext own{parent.trace, NewId()};
  context.sampled = true;
  context.traceparent = MakeBytes(FormatTraceparent(own));
  return std::make_unique<OpenSpan>(
      OpenSpan{.span = {.name = ToString(request.kind), .context = own, .parent = parent.span},
               .request = request,
               .request_id = context.request_id});
}

void Tracer::Finish(const OpenSpan& open, const node::Milestones& milestones,
                    const node::Error& error) {
  Span whole = open.span;
  // The wall clock is read once, so a jump cannot change a duration.
  whole.end = clock_.WallNow();
  whole.start = whole.end - (clock_.Now() - open.request.received);
  whole.attributes = SpanAttributesOf(open, milestones, error);
  if (!error.ok()) whole.error = node::ToString(error.reason);
  std::vector<Span> spans = StageSpans(whole, open.request, milestones);
  spans.push_back(std::move(whole));
  sink_.Add(spans);
}

std::vector<Span> Tracer::StageSpans(const Span& whole, const AnswerContext& request,
                                     const node::Milestones& milestones) {
  std::vector<Span> spans;
  WallTime start = whole.start;
  const auto add = [&](std::string_view name, WallTime end) {
    spans.push_back({.name = name,
                     .context = {whole.context.trace, NewId()},
                     .parent = whole.context.span,
                     .start = start,
                     .end = std::clamp(end, start, whole.end)});
  };
  const WallTime agreed = milestones.agreed == MonoTime()
                              ? whole.end
                              : whole.start + (milestones.agreed - request.received);
  for (const StageTime& stage : StagesOf(request, milestones, whole.end - whole.start)) {
    // Unlike stages, spans can overlap. So they show all of the wait for a majority, and not only
    // the part that follows the leader's own sync.
    if (stage.name == "log_sync") add("consensus", agreed);
    if (stage.name != "replication") add(stage.name, start + stage.time);
    start += stage.time;
  }
  return spans;
}

}  // namespace flotilla::server
