#include "node/api/node_metrics.h"

namespace flotilla::node {

NodeMetrics::NodeMetrics(MetricsRegistry& registry)
    : commands_proposed(registry.AddCounter("flotilla_raft_commands_proposed_total",
                                            "Client commands put into a log by this leader.")),
      entries_proposed(registry.AddCounter("flotilla_raft_entries_proposed_total",
                                           "Log entries that carried client commands.")),
      entries_applied(registry.AddCounter("flotilla_raft_entries_applied_total",
                                          "Log entries applied by this node's replicas.")),
      leader_changes(registry.AddCounter("flotilla_raft_leader_changes_total",
                                         "Changes of the leader that a replica here noticed.")),
      writes_forwarded(registry.AddCounter("flotilla_router_writes_forwarded_total",
                                           "Writes sent on to another node that leads.")),
      read_rounds(registry.AddCounter(
          "flotilla_raft_read_rounds_total",
          "Read index rounds asked for; one serves many reads, an idle replica asks "
          "for up to five a second.")),
      snapshots_sent(registry.AddCounter("flotilla_raft_snapshots_sent_total",
                                         "Snapshots that a peer has installed.")),
      snapshots_installed(registry.AddCounter("flotilla_raft_snapshots_installed_total",
                                              "Snapshots received and installed.")),
      snapshots_resumed(registry.AddCounter("flotilla_raft_snapshots_resumed_total",
                                            "Interrupted snapshot transfers that were resumed.")),
      snapshot_bytes_sent(
          registry.AddCounter("flotilla_raft_snapshot_sent_bytes_total",
                              "Bytes of snapshots sent, including retransmissions.")),
      scrub_pages(registry.AddCounter("flotilla_scrub_pages_total",
                                      "Pages of rows that this leader has compared.")),
      scrub_passes(registry.AddCounter("flotilla_scrub_passes_total",
                                       "Comparisons of a shard that this leader has finished.")),
      divergences(registry.AddCounter("flotilla_replica_divergences_total",
                                      "Pages on which this leader found replicas to differ.")),
      txns_committed(
          registry.AddCounter("flotilla_txn_commits_total",
                              "Transactions across shards whose writes this node has committed.")),
      txn_conflicts(registry.AddCounter(
          "flotilla_txn_conflicts_total",
          "Attempts at transactions that this node has aborted because of locks.")),
      txns_aborted(registry.AddCounter(
          "flotilla_txn_failures_total",
          "Attempts at transactions that this node has aborted because a shard failed to vote.")),
      txns_orphaned(registry.AddCounter(
          "flotilla_txn_orphans_total",
          "Aborted transactions whose locks a leader here removed after asking their home.")),
      lock_waits(registry.AddCounter(
          "flotilla_txn_lock_waits_total",
          "Requests that have waited here for a transaction or a snapshot read.")),
      snapshot_reads(registry.AddCounter("flotilla_snapshot_reads_total",
                                         "Snapshot reads that this node has opened.")),
      snapshot_read_retries(
          registry.AddCounter("flotilla_snapshot_read_retries_total",
                              "Attempts to open snapshot reads that have failed on this node.")),
      lock_wait(registry.AddHistogram("flotilla_txn_lock_wait_seconds",
                                      "How long a request has waited for locks.")),
      snapshot_read_hold(registry.AddHistogram(
          "flotilla_snapshot_read_hold_seconds",
          "From asking the shards to hold writers until all have released them.")),
      log_append(registry.AddHistogram("flotilla_log_append_seconds",
                                       "From queueing a record until the log has synced it.")),
      apply(registry.AddHistogram("flotilla_apply_seconds",
                                  "From queueing committed entries until they are applied.")),
      cluster_version(registry.AddGauge("flotilla_cluster_version",
                                        "The cluster version, as this node has stored it.")),
      supported_version(registry.AddGauge("flotilla_cluster_version_supported",
                                          "The newest cluster version that this node supports.")) {}

}  // namespace flotilla::node
