# Alerts for Flotilla (docs/monitoring.md).
# Each cluster is one job whose name begins with "flotilla".
groups:
  - name: flotilla
    rules:
      - alert: FlotillaNodeDown
        expr: up{job=~"flotilla.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} does not answer
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/node-down.md

      - alert: FlotillaNodeNotReady
        expr: flotilla_node_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} runs but is not ready
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/node-not-ready.md

      - alert: FlotillaNodeRestarting
        expr: changes(process_start_time_seconds{job=~"flotilla.*"}[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} keeps restarting
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/node-restarting.md

      - alert: FlotillaPeerUnreachable
        expr: flotilla_node_connected_peers < flotilla_directory_nodes - 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} cannot reach all other nodes
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/peer-unreachable.md

      - alert: FlotillaShardWithoutLeader
        expr: max by (job, shard) (flotilla_raft_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Shard {{ $labels.shard }} has no leader
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/shard-without-leader.md

      - alert: FlotillaFrequentElections
        expr: max by (job, shard) (changes(flotilla_raft_term[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: Shard {{ $labels.shard }} keeps changing its leader
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/frequent-elections.md

      - alert: FlotillaReplicaFailed
        expr: flotilla_replica_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} has stopped
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/replica-failed.md

      - alert: FlotillaReplicaLagging
        expr: |
          max by (job, shard) (flotilla_raft_commit_index)
            - on (job, shard) group_right flotilla_raft_applied_index > 10000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} is far behind
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/replica-lagging.md

      - alert: FlotillaDiskNearlyFull
        # The second part catches a disk that fills quickly. It needs an hour of samples.
        expr: |
          (flotilla_disk_free_bytes - flotilla_disk_min_free_bytes)
            < 0.1 * (flotilla_disk_free_bytes + flotilla_disk_used_bytes)
          or (predict_linear(flotilla_disk_free_bytes[1h], 4 * 3600) < flotilla_disk_min_free_bytes
            and flotilla_disk_free_bytes offset 1h)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of node {{ $labels.instance }} will soon be full
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-nearly-full.md

      - alert: FlotillaDiskFull
        expr: flotilla_log_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} refuses writes because its disk is full
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-full.md

      - alert: FlotillaDiskHung
        expr: flotilla_disk_hung == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of node {{ $labels.instance }} is hung
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-hung.md

      - alert: FlotillaDiskUnwritable
        expr: flotilla_disk_unwritable == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of node {{ $labels.instance }} refuses all writes
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-unwritable.md

      - alert: FlotillaSlowDisk
        expr: |
          histogram_quantile(0.99,
            sum by (job, instance, le) (rate(flotilla_log_append_seconds_bucket[5m]))) > 0.25
          or max by (job, instance) (flotilla_disk_slow) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} syncs its log slowly
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/slow-disk.md

      - alert: FlotillaSlowRequests
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(flotilla_request_seconds_bucket{op!~"scan|snapshot_scan|delete_range"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} answers slowly
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/slow-requests.md

      - alert: FlotillaRequestsFailing
        expr: |
          sum by (job) (rate(flotilla_request_failures_total{
            reason=~"NO_LEADER|OVERLOADED|DISK_FULL|DEADLINE_EXCEEDED|REPLICA_FAILED|NOT_READY"}[5m]))
            / sum by (job) (rate(flotilla_request_seconds_count[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: More than 5% of the requests to {{ $labels.job }} fail
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/requests-failing.md

      - alert: FlotillaTransactionStuck
        expr: flotilla_txn_oldest_seconds > 10 and flotilla_raft_is_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A transaction in shard {{ $labels.shard }} cannot finish
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/transaction-stuck.md

      - alert: FlotillaConnectionsRefused
        expr: sum by (job, instance) (rate(flotilla_connections_refused_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} refuses connections
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/connections-refused.md

      - alert: FlotillaRedisLimitExceeded
        expr: sum by (job, instance, limit) (increase(flotilla_redis_limit_refusals_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has refused Redis commands for the limit {{ $labels.limit }}
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/redis-limit-exceeded.md

      - alert: FlotillaCertificateExpiring
        # The second part is for nodes of 0.2.0, which export only the expiry.
        expr: >-
          flotilla_certificate_warning_timestamp_seconds < time()
          or (flotilla_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          unless flotilla_certificate_warning_timestamp_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within two weeks
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/certificate-expiring.md

      - alert: FlotillaAuditLinesLost
        expr: increase(flotilla_audit_lines_lost_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The audit log of {{ $labels.instance }} has gaps
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/audit-lines-lost.md

      - alert: FlotillaWritesMayBeMissing
        expr: flotilla_replicas_contradicted > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            Acknowledged writes of shard {{ $labels.shard }} may be missing; {{ $labels.instance }}
            keeps a replica
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/writes-may-be-missing.md

      - alert: FlotillaShardDivergent
        expr: flotilla_shards_divergent > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Replicas of a shard that {{ $labels.instance }} leads still differ
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/shard-divergent.md

      - alert: FlotillaReplicasDiverged
        expr: increase(flotilla_replica_divergences_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has found replicas that differed
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/replicas-diverged.md

      - alert: FlotillaUpgradeUnfinished
        expr: flotilla_cluster_version < flotilla_cluster_version_supported
        for: 1d
        labels: {severity: info}
        annotations:
          summary: Node {{ $labels.instance }} supports a newer cluster version than is in force
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/upgrade-unfinished.md
