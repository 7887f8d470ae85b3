// The counters that a node updates as it works. The other figures of /metrics are computed from
// Node::Status at each scrape (docs/metrics.md).
#ifndef FLOTILLA_NODE_API_NODE_METRICS_H_
#define FLOTILLA_NODE_API_NODE_METRICS_H_

#include "base/metrics.h"

namespace flotilla::node {

struct NodeMetrics {
  explicit NodeMetrics(MetricsRegistry& registry);

  Counter& commands_proposed;
  Counter& entries_proposed;
  Counter& entries_applied;
  Counter& leader_changes;
  Counter& writes_forwarded;
  Counter& read_rounds;
  Counter& snapshots_sent;
  Counter& snapshots_installed;
  Counter& snapshots_resumed;
  Counter& snapshot_bytes_sent;
  Counter& scrub_pages;
  Counter& scrub_passes;
  Counter& divergences;
  Counter& txns_committed;
  Counter& txn_conflicts;
  Counter& txns_aborted;
  Counter& txns_orphaned;
  Counter& lock_waits;
  Counter& snapshot_reads;
  Counter& snapshot_read_retries;
  Histogram& lock_wait;
  Histogram& snapshot_read_hold;
  // The time from queueing a record in the log until it is synced.
  Histogram& log_append;
  // The time from handing entries to the applier until its result arrives.
  Histogram& apply;
  Gauge& cluster_version;
  Gauge& supported_version;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_NODE_METRICS_H_
