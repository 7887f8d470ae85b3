// The ports through which a node reaches the world. The server and the simulator provide them.
#ifndef FLOTILLA_NODE_API_ENVIRONMENT_H_
#define FLOTILLA_NODE_API_ENVIRONMENT_H_

#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/clock.h"
#include "base/disk.h"
#include "base/executor.h"
#include "base/logger.h"
#include "base/metrics.h"
#include "kv/commands/operations.h"
#include "node/api/authorizer.h"
#include "node/api/peer_transport.h"
#include "node/api/request_tracer.h"
#include "node/api/stage_observer.h"
#include "storage/engine.h"

namespace flotilla::node {

// Outlives the node.
struct NodeEnvironment {
  Clock& clock;
  Executor& executor;
  SequenceSource& sequences;
  Disk& disk;
  storage::EngineSource& engines;
  PeerTransport& transport;
  Logger& logger;
  Authorizer& authorizer;
  StageObserver* stages = nullptr;     // null: nothing is measured
  RequestTracer* tracer = nullptr;     // null: nothing is traced
  MetricsRegistry* metrics = nullptr;  // null: metrics are not exported
  uint64_t seed = 0;                   // for jitter, and for drawing cluster and incarnation ids
  // Runs at most once, when the node cannot go on safely, as after a failed sync. The server then
  // logs the error and aborts; the simulator kills the node.
  absl::AnyInvocable<void(absl::Status)> on_fatal;
  // Runs whenever the node learns that the cluster's size limits have been raised. A limit that is
  // still as at the bootstrap is 0. May be null.
  absl::AnyInvocable<void(const kv::RaiseLimits&)> on_limits_raised{};
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_ENVIRONMENT_H_
