#include "server/core/gateway/request_metrics.h"

#include <chrono>
#include <string>

namespace flotilla::server {

RequestMetrics::RequestMetrics(MetricsRegistry& registry)
    : streams_(registry.AddGauge("flotilla_pipeline_streams", "Open Pipeline streams.")),
      lock_waits_(registry.AddHistogram("flotilla_lock_wait_seconds",
                                        "Time that a request for a lock has spent in its queue.")),
      short_timeouts_(registry.AddCounter("flotilla_request_short_timeouts_total",
                                          "Operations whose deadline passed within 10 ms.")) {
  for (int i = 0; i < kOperationKinds; ++i) {
    const auto kind = static_cast<OperationKind>(i);
    if (!IsForClients(kind)) continue;
    seconds_[i] = &registry.AddHistogram("flotilla_request_seconds",
                                         "From an operation's arrival to its answer.",
                                         {{"op", std::string(ToString(kind))}});
  }
  for (size_t i = 0; i < node::kReasonCount; ++i) {
    failures_[i] = &registry.AddCounter(
        "flotilla_request_failures_total", "Operations that were answered by an error.",
        {{"reason", std::string(node::ToString(static_cast<node::Reason>(i)))}});
  }
}

void RequestMetrics::CountAnswer(OperationKind kind, Duration duration, const node::Error& error) {
  Histogram* const seconds = seconds_[static_cast<size_t>(kind)];
  if (seconds != nullptr) seconds->Observe(duration);
  if (error.ok()) return;
  // The availability objective takes such a deadline for the caller's mistake.
  if (error.reason == node::Reason::kDeadlineExceeded && duration < std::chrono::milliseconds(10))
    short_timeouts_.Add();
  // A peer of a newer release may give a reason that has no counter here.
  const auto reason = static_cast<size_t>(error.reason);
  failures_[reason < failures_.size() ? reason : 0]->Add();
}

RequestMetrics::Totals RequestMetrics::Sum() const {
  Totals totals;
  for (int kind = 0; kind < kOperationKinds; ++kind) {
    if (seconds_[kind] == nullptr) continue;
    Totals::Buckets& sum = IsRead(static_cast<OperationKind>(kind)) ? totals.reads : totals.writes;
    for (int i = 0; i <= Histogram::kBounds; ++i) sum[i] += seconds_[kind]->bucket_count(i);
  }
  for (const Counter* const failures : failures_) totals.failures += failures->value();
  totals.conflicts = failures_[static_cast<size_t>(node::Reason::kTxnConflict)]->value();
  return totals;
}

}  // namespace flotilla::server
