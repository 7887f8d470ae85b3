// The metrics of client operations.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_REQUEST_METRICS_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_REQUEST_METRICS_H_

#include <array>

#include "base/metrics.h"
#include "node/api/request.h"
#include "server/core/codec/client_operation.h"

namespace flotilla::server {

// Thread-safe.
class RequestMetrics {
 public:
  // Sums over the kinds of operations, since the start.
  struct Totals {
    using Buckets = std::array<uint64_t, Histogram::kBounds + 1>;
    Buckets reads{};
    Buckets writes{};
    uint64_t failures = 0;
    uint64_t conflicts = 0;  // among the failures
  };

  // `registry` outlives this.
  explicit RequestMetrics(MetricsRegistry& registry);

  // `duration` leaves out deliberate waits.
  void CountAnswer(OperationKind kind, Duration duration, const node::Error& error);
  Totals Sum() const;
  Histogram& lock_waits() { return lock_waits_; }
  Gauge& streams() { return streams_; }

 private:
  std::array<Histogram*, kOperationKinds> seconds_{};
  std::array<Counter*, node::kReasonCount> failures_{};
  Gauge& streams_;
  Histogram& lock_waits_;
  Counter& short_timeouts_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_REQUEST_METRICS_H_
