# For `promtool test rules`: each alert has a case in which it fires, and one in which it is quiet.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: FlotillaNodeDown fires
    interval: 1m
    input_series:
      - series: up{job="flotilla",instance="a"}
        values: '1x20 0x9'
    alert_rule_test:
      - alertname: FlotillaNodeDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a does not answer
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/node-down.md
  - name: FlotillaNodeDown is quiet
    interval: 1m
    input_series:
      - series: up{job="flotilla",instance="a"}
        values: '1x28 0 0'
    alert_rule_test:
      - alertname: FlotillaNodeDown
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaNodeNotReady fires
    interval: 1m
    input_series:
      - series: flotilla_node_ready{job="flotilla",instance="a"}
        values: '0x30'
    alert_rule_test:
      - alertname: FlotillaNodeNotReady
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a runs but is not ready
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/node-not-ready.md
  - name: FlotillaNodeNotReady is quiet
    interval: 1m
    input_series:
      - series: flotilla_node_ready{job="flotilla",instance="a"}
        values: '1x27 0x2'
    alert_rule_test:
      - alertname: FlotillaNodeNotReady
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaNodeRestarting fires
    interval: 1m
    input_series:
      - series: process_start_time_seconds{job="flotilla",instance="a"}
        values: '1x9 600x4 900x4 1200x10'
    alert_rule_test:
      - alertname: FlotillaNodeRestarting
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a keeps restarting
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/node-restarting.md
  - name: FlotillaNodeRestarting is quiet
    interval: 1m
    input_series:
      - series: process_start_time_seconds{job="flotilla",instance="a"}
        values: '1x14 900x15'
    alert_rule_test:
      - alertname: FlotillaNodeRestarting
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaPeerUnreachable fires
    interval: 1m
    input_series:
      - series: flotilla_node_connected_peers{job="flotilla",instance="a"}
        values: '1x30'
      - series: flotilla_directory_nodes{job="flotilla",instance="a"}
        values: '3x30'
    alert_rule_test:
      - alertname: FlotillaPeerUnreachable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a cannot reach all other nodes
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/peer-unreachable.md
  - name: FlotillaPeerUnreachable is quiet
    interval: 1m
    input_series:
      - series: flotilla_node_connected_peers{job="flotilla",instance="a"}
        values: '2x30'
      - series: flotilla_directory_nodes{job="flotilla",instance="a"}
        values: '3x30'
    alert_rule_test:
      - alertname: FlotillaPeerUnreachable
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaShardWithoutLeader fires
    interval: 1m
    input_series:
      - series: flotilla_raft_has_leader{job="flotilla",instance="a",shard="1"}
        values: '0x30'
      - series: flotilla_raft_has_leader{job="flotilla",instance="b",shard="1"}
        values: '0x30'
    alert_rule_test:
      - alertname: FlotillaShardWithoutLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla, shard: '1'}
            exp_annotations:
              summary: Shard 1 has no leader
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/shard-without-leader.md
  - name: FlotillaShardWithoutLeader is quiet
    interval: 1m
    input_series:
      - series: flotilla_raft_has_leader{job="flotilla",instance="a",shard="1"}
        values: '0x30'
      - series: flotilla_raft_has_leader{job="flotilla",instance="b",shard="1"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaShardWithoutLeader
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaFrequentElections fires
    interval: 1m
    input_series:
      - series: flotilla_raft_term{job="flotilla",instance="a",shard="1"}
        values: '1+1x30'
    alert_rule_test:
      - alertname: FlotillaFrequentElections
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, shard: '1'}
            exp_annotations:
              summary: Shard 1 keeps changing its leader
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/frequent-elections.md
  - name: FlotillaFrequentElections is quiet
    interval: 1m
    input_series:
      - series: flotilla_raft_term{job="flotilla",instance="a",shard="1"}
        values: '1x20 2 3 4x7'
    alert_rule_test:
      - alertname: FlotillaFrequentElections
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaReplicaFailed fires
    interval: 1m
    input_series:
      - series: flotilla_replica_failed{job="flotilla",instance="a",shard="1"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaReplicaFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a, shard: '1'}
            exp_annotations:
              summary: The replica of shard 1 on a has stopped
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/replica-failed.md
  - name: FlotillaReplicaFailed is quiet
    interval: 1m
    input_series:
      - series: flotilla_replica_failed{job="flotilla",instance="a",shard="1"}
        values: '0x20 1 1 0x7'
    alert_rule_test:
      - alertname: FlotillaReplicaFailed
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaReplicaLagging fires
    interval: 1m
    input_series:
      - series: flotilla_raft_commit_index{job="flotilla",instance="b",shard="1"}
        values: '50000x30'
      - series: flotilla_raft_applied_index{job="flotilla",instance="a",shard="1"}
        values: '100x30'
    alert_rule_test:
      - alertname: FlotillaReplicaLagging
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a, shard: '1'}
            exp_annotations:
              summary: The replica of shard 1 on a is far behind
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/replica-lagging.md
  - name: FlotillaReplicaLagging is quiet
    interval: 1m
    input_series:
      - series: flotilla_raft_commit_index{job="flotilla",instance="b",shard="1"}
        values: '50000x30'
      - series: flotilla_raft_applied_index{job="flotilla",instance="a",shard="1"}
        values: '49000x30'
    alert_rule_test:
      - alertname: FlotillaReplicaLagging
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaDiskNearlyFull fires with little space, and on a disk that fills quickly
    interval: 1m
    input_series:
      - series: flotilla_disk_free_bytes{job="flotilla",instance="a"}
        values: '149x90'
      - series: flotilla_disk_used_bytes{job="flotilla",instance="a"}
        values: '851x90'
      - series: flotilla_disk_min_free_bytes{job="flotilla",instance="a"}
        values: '50x90'
      - series: flotilla_disk_free_bytes{job="flotilla",instance="b"}
        values: '900-3x90'
      - series: flotilla_disk_used_bytes{job="flotilla",instance="b"}
        values: '100+3x90'
      - series: flotilla_disk_min_free_bytes{job="flotilla",instance="b"}
        values: '50x90'
    alert_rule_test:
      - alertname: FlotillaDiskNearlyFull
        eval_time: 90m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: The disk of node a will soon be full
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-nearly-full.md
          - exp_labels: {severity: warning, job: flotilla, instance: b}
            exp_annotations:
              summary: The disk of node b will soon be full
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-nearly-full.md
  - name: FlotillaDiskNearlyFull is quiet with a tenth left, and on a disk that fills slowly
    interval: 1m
    input_series:
      - series: flotilla_disk_free_bytes{job="flotilla",instance="a"}
        values: '151x90'
      - series: flotilla_disk_used_bytes{job="flotilla",instance="a"}
        values: '849x90'
      - series: flotilla_disk_min_free_bytes{job="flotilla",instance="a"}
        values: '50x90'
      - series: flotilla_disk_free_bytes{job="flotilla",instance="b"}
        values: '900-1x90'
      - series: flotilla_disk_used_bytes{job="flotilla",instance="b"}
        values: '100+1x90'
      - series: flotilla_disk_min_free_bytes{job="flotilla",instance="b"}
        values: '50x90'
    alert_rule_test:
      - alertname: FlotillaDiskNearlyFull
        eval_time: 90m
        exp_alerts: []

  - name: FlotillaDiskFull fires
    interval: 1m
    input_series:
      - series: flotilla_log_disk_full{job="flotilla",instance="a"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaDiskFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a refuses writes because its disk is full
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-full.md
  - name: FlotillaDiskFull is quiet
    interval: 1m
    input_series:
      - series: flotilla_log_disk_full{job="flotilla",instance="a"}
        values: '0x30'
    alert_rule_test:
      - alertname: FlotillaDiskFull
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaDiskHung fires
    interval: 1m
    input_series:
      - series: flotilla_disk_hung{job="flotilla",instance="a"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaDiskHung
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla, instance: a}
            exp_annotations:
              summary: The disk of node a is hung
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-hung.md
  - name: FlotillaDiskHung is quiet
    interval: 1m
    input_series:
      - series: flotilla_disk_hung{job="flotilla",instance="a"}
        values: '0x30'
    alert_rule_test:
      - alertname: FlotillaDiskHung
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaDiskUnwritable fires
    interval: 1m
    input_series:
      - series: flotilla_disk_unwritable{job="flotilla",instance="a"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaDiskUnwritable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla, instance: a}
            exp_annotations:
              summary: The disk of node a refuses all writes
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/disk-unwritable.md
  - name: FlotillaDiskUnwritable is quiet
    interval: 1m
    input_series:
      - series: flotilla_disk_unwritable{job="flotilla",instance="a"}
        values: '0x30'
    alert_rule_test:
      - alertname: FlotillaDiskUnwritable
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaSlowDisk fires
    interval: 1m
    input_series:
      - series: flotilla_log_append_seconds_bucket{job="flotilla",instance="a",le="0.04096"}
        values: '0+500x30'
      - series: flotilla_log_append_seconds_bucket{job="flotilla",instance="a",le="2.62144"}
        values: '0+600x30'
      - series: flotilla_log_append_seconds_bucket{job="flotilla",instance="a",le="+Inf"}
        values: '0+600x30'
    alert_rule_test:
      - alertname: FlotillaSlowDisk
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a syncs its log slowly
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/slow-disk.md
  - name: FlotillaSlowDisk fires for a disk that is slower than its peers
    interval: 1m
    input_series:
      - series: flotilla_disk_slow{job="flotilla",instance="a"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaSlowDisk
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a syncs its log slowly
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/slow-disk.md
  - name: FlotillaSlowDisk is quiet
    interval: 1m
    input_series:
      - series: flotilla_log_append_seconds_bucket{job="flotilla",instance="a",le="0.04096"}
        values: '0+599x30'
      - series: flotilla_log_append_seconds_bucket{job="flotilla",instance="a",le="2.62144"}
        values: '0+600x30'
      - series: flotilla_log_append_seconds_bucket{job="flotilla",instance="a",le="+Inf"}
        values: '0+600x30'
    alert_rule_test:
      - alertname: FlotillaSlowDisk
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaSlowRequests fires
    interval: 1m
    input_series:
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="put",le="0.04096"}
        values: '0+500x30'
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="put",le="2.62144"}
        values: '0+600x30'
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="put",le="+Inf"}
        values: '0+600x30'
    alert_rule_test:
      - alertname: FlotillaSlowRequests
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a answers slowly
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/slow-requests.md
  - name: FlotillaSlowRequests is quiet
    interval: 1m
    input_series:
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="scan",le="0.04096"}
        values: '0+500x30'
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="scan",le="2.62144"}
        values: '0+600x30'
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="scan",le="+Inf"}
        values: '0+600x30'
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="put",le="0.04096"}
        values: '0+599x30'
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="put",le="2.62144"}
        values: '0+600x30'
      - series: flotilla_request_seconds_bucket{job="flotilla",instance="a",op="put",le="+Inf"}
        values: '0+600x30'
    alert_rule_test:
      - alertname: FlotillaSlowRequests
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaRequestsFailing fires
    interval: 1m
    input_series:
      - series: flotilla_request_failures_total{job="flotilla",instance="a",reason="OVERLOADED"}
        values: '0+60x30'
      - series: flotilla_request_seconds_count{job="flotilla",instance="a"}
        values: '0+600x30'
    alert_rule_test:
      - alertname: FlotillaRequestsFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla}
            exp_annotations:
              summary: More than 5% of the requests to flotilla fail
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/requests-failing.md
  - name: FlotillaRequestsFailing is quiet
    interval: 1m
    input_series:
      - series: flotilla_request_failures_total{job="flotilla",instance="a",reason="OVERLOADED"}
        values: '0+6x30'
      - series: flotilla_request_failures_total{job="flotilla",instance="a",reason="PERMISSION_DENIED"}
        values: '0+300x30'
      - series: flotilla_request_seconds_count{job="flotilla",instance="a"}
        values: '0+600x30'
    alert_rule_test:
      - alertname: FlotillaRequestsFailing
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaTransactionStuck fires
    interval: 1m
    input_series:
      - series: flotilla_txn_oldest_seconds{job="flotilla",instance="a",shard="2"}
        values: '0+60x5'
      - series: flotilla_raft_is_leader{job="flotilla",instance="a",shard="2"}
        values: '1x5'
    alert_rule_test:
      - alertname: FlotillaTransactionStuck
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla, instance: a, shard: "2"}
            exp_annotations:
              summary: A transaction in shard 2 cannot finish
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/transaction-stuck.md
  - name: FlotillaTransactionStuck is quiet for a follower that is cut off
    interval: 1m
    input_series:
      - series: flotilla_txn_oldest_seconds{job="flotilla",instance="a",shard="2"}
        values: '0+60x5'
      - series: flotilla_raft_is_leader{job="flotilla",instance="a",shard="2"}
        values: '0x5'
    alert_rule_test:
      - alertname: FlotillaTransactionStuck
        eval_time: 5m
        exp_alerts: []

  - name: FlotillaRedisLimitExceeded fires
    interval: 1m
    input_series:
      - series: flotilla_redis_limit_refusals_total{job="flotilla",instance="a",limit="script"}
        values: '0x25 1x5'
    alert_rule_test:
      - alertname: FlotillaRedisLimitExceeded
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a, limit: script}
            exp_annotations:
              summary: Node a has refused Redis commands for the limit script
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/redis-limit-exceeded.md
  - name: FlotillaRedisLimitExceeded is quiet
    interval: 1m
    input_series:
      - series: flotilla_redis_limit_refusals_total{job="flotilla",instance="a",limit="script"}
        values: '0x5 1x25'
    alert_rule_test:
      - alertname: FlotillaRedisLimitExceeded
        eval_time: 30m
        exp_alerts: []
  - name: FlotillaConnectionsRefused fires
    interval: 1m
    input_series:
      - series: flotilla_connections_refused_total{job="flotilla",instance="a",port="client"}
        values: '0+5x30'
    alert_rule_test:
      - alertname: FlotillaConnectionsRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a refuses connections
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/connections-refused.md
  - name: FlotillaConnectionsRefused is quiet
    interval: 1m
    input_series:
      - series: flotilla_connections_refused_total{job="flotilla",instance="a",port="client"}
        values: '0x26 5x3'
    alert_rule_test:
      - alertname: FlotillaConnectionsRefused
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaCertificateExpiring fires
    interval: 1m
    input_series:
      - series: flotilla_certificate_expiry_timestamp_seconds{job="flotilla",instance="a",certificate="node"}
        values: '1000000x30'
      - series: flotilla_certificate_expiry_timestamp_seconds{job="flotilla",instance="b",certificate="node"}
        values: '18000x30'
      - series: flotilla_certificate_warning_timestamp_seconds{job="flotilla",instance="b",certificate="node"}
        values: '720x30'
    alert_rule_test:
      - alertname: FlotillaCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a, certificate: node}
            exp_annotations:
              summary: The node certificate of a expires within two weeks
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/certificate-expiring.md
          - exp_labels: {severity: warning, job: flotilla, instance: b, certificate: node}
            exp_annotations:
              summary: The node certificate of b expires within two weeks
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/certificate-expiring.md
  - name: FlotillaCertificateExpiring is quiet
    interval: 1m
    input_series:
      - series: flotilla_certificate_expiry_timestamp_seconds{job="flotilla",instance="a",certificate="node"}
        values: '1300000x30'
      - series: flotilla_certificate_expiry_timestamp_seconds{job="flotilla",instance="b",certificate="node"}
        values: '86400x30'
      - series: flotilla_certificate_warning_timestamp_seconds{job="flotilla",instance="b",certificate="node"}
        values: '69120x30'
    alert_rule_test:
      - alertname: FlotillaCertificateExpiring
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaAuditLinesLost fires
    interval: 1m
    input_series:
      - series: flotilla_audit_lines_lost_total{job="flotilla",instance="a"}
        values: '0x24 7x5'
    alert_rule_test:
      - alertname: FlotillaAuditLinesLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: The audit log of a has gaps
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/audit-lines-lost.md
  - name: FlotillaAuditLinesLost is quiet
    interval: 1m
    input_series:
      - series: flotilla_audit_lines_lost_total{job="flotilla",instance="a"}
        values: '7x30'
    alert_rule_test:
      - alertname: FlotillaAuditLinesLost
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaWritesMayBeMissing fires
    interval: 1m
    input_series:
      - series: flotilla_replicas_contradicted{job="flotilla",instance="a",shard="3"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaWritesMayBeMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla, instance: a, shard: "3"}
            exp_annotations:
              summary: Acknowledged writes of shard 3 may be missing; a keeps a replica
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/writes-may-be-missing.md
  - name: FlotillaWritesMayBeMissing is quiet
    interval: 1m
    input_series:
      - series: flotilla_replicas_contradicted{job="flotilla",instance="a",shard="3"}
        values: '1x20 0x9'
    alert_rule_test:
      - alertname: FlotillaWritesMayBeMissing
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaShardDivergent fires
    interval: 1m
    input_series:
      - series: flotilla_shards_divergent{job="flotilla",instance="a"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaShardDivergent
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla, instance: a}
            exp_annotations:
              summary: Replicas of a shard that a leads still differ
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/shard-divergent.md
  - name: FlotillaShardDivergent is quiet
    interval: 1m
    input_series:
      - series: flotilla_shards_divergent{job="flotilla",instance="a"}
        values: '0x20 1 1 0x7'
    alert_rule_test:
      - alertname: FlotillaShardDivergent
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaReplicasDiverged fires
    interval: 1m
    input_series:
      - series: flotilla_replica_divergences_total{job="flotilla",instance="a"}
        values: '0x24 1x5'
    alert_rule_test:
      - alertname: FlotillaReplicasDiverged
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a has found replicas that differed
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/replicas-diverged.md
  - name: FlotillaReplicasDiverged is quiet
    interval: 1m
    input_series:
      - series: flotilla_replica_divergences_total{job="flotilla",instance="a"}
        values: '1x30'
    alert_rule_test:
      - alertname: FlotillaReplicasDiverged
        eval_time: 30m
        exp_alerts: []

  - name: FlotillaUpgradeUnfinished fires
    interval: 1m
    input_series:
      - series: flotilla_cluster_version{job="flotilla",instance="a"}
        values: '1x1500'
      - series: flotilla_cluster_version_supported{job="flotilla",instance="a"}
        values: '2x1500'
    alert_rule_test:
      - alertname: FlotillaUpgradeUnfinished
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: info, job: flotilla, instance: a}
            exp_annotations:
              summary: Node a supports a newer cluster version than is in force
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/upgrade-unfinished.md
  - name: FlotillaUpgradeUnfinished is quiet
    interval: 1m
    input_series:
      - series: flotilla_cluster_version{job="flotilla",instance="a"}
        values: '1x1400 2x99'
      - series: flotilla_cluster_version_supported{job="flotilla",instance="a"}
        values: '2x1500'
    alert_rule_test:
      - alertname: FlotillaUpgradeUnfinished
        eval_time: 25h
        exp_alerts: []
