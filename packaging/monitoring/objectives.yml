# Objectives for availability and latency, with burn-rate alerts (docs/monitoring.md#objectives).
# Each cluster is one job whose name begins with "flotilla".
groups:
  - name: flotilla-objectives
    # The burn rates below rely on one sample a minute.
    interval: 1m
    rules:
      # The targets. The latency threshold is the label `le` further down.
      - record: flotilla:objective:ratio
        expr: vector(0.999)
        labels: {objective: availability}
      - record: flotilla:objective:ratio
        expr: vector(0.99)
        labels: {objective: latency}

      # The share of the last minute in which no node was ready. Such a cluster counts no failures,
      # because no request reaches it.
      - record: job:flotilla_down:ratio
        expr: |
          1 - avg_over_time(
            (max by (job) (flotilla_node_ready) or 0 * max by (job) (up{job=~"flotilla.*"}))[1m:5s])

      # Nodes before 0.4.0 do not count short timeouts.
      - record: job:flotilla_cluster_failures:rate2m
        expr: |
          sum by (job) (rate(flotilla_request_failures_total{
            reason=~"NO_LEADER|OVERLOADED|DISK_FULL|DEADLINE_EXCEEDED|REPLICA_FAILED|NOT_READY"}[2m]))
          - (sum by (job) (rate(flotilla_request_short_timeouts_total[2m]))
            or 0 * job:flotilla_down:ratio)

      # The share of bad requests. The divisor is at least 10 requests a second, so that a few bad
      # requests to an idle cluster are no outage.
      - record: job:flotilla_bad:ratio
        expr: |
          clamp(job:flotilla_down:ratio + job:flotilla_cluster_failures:rate2m
            / clamp_min(sum by (job) (rate(flotilla_request_seconds_count[2m])), 10), 0, 1)
          or job:flotilla_down:ratio
        labels: {objective: availability}
      - record: job:flotilla_timed_requests:rate2m
        expr: |
          sum by (job) (rate(flotilla_request_seconds_count{
            op!~"scan|snapshot_scan|delete_range"}[2m]))
      - record: job:flotilla_bad:ratio
        expr: |
          clamp_min(job:flotilla_timed_requests:rate2m
            - sum by (job) (rate(flotilla_request_seconds_bucket{
              op!~"scan|snapshot_scan|delete_range", le="0.08192"}[2m])), 0)
          / clamp_min(job:flotilla_timed_requests:rate2m, 10)
        labels: {objective: latency}

      # All minutes weigh the same. Callers send far fewer requests while they wait for timeouts, so
      # a ratio of the requests in a whole window would hide an outage. An average would let the
      # first samples of a new Prometheus stand for the whole window, so these are sums.
      # The short ranges end between two samples, because Prometheus 2 includes both ends.
      - record: job:flotilla_burn_rate:1m
        expr: job:flotilla_bad:ratio / on (objective) group_left () (1 - flotilla:objective:ratio)
      - record: job:flotilla_burn_rate:5m
        expr: sum_over_time(job:flotilla_burn_rate:1m[4m30s]) / 5
      - record: job:flotilla_burn_rate:30m
        expr: sum_over_time(job:flotilla_burn_rate:1m[29m30s]) / 30
      - record: job:flotilla_burn_rate:1h
        expr: sum_over_time(job:flotilla_burn_rate:1m[59m30s]) / 60
      - record: job:flotilla_burn_rate:6h
        expr: sum_over_time(job:flotilla_burn_rate:1m[6h]) / (6 * 60)
      - record: job:flotilla_burn_rate:3d
        expr: sum_over_time(job:flotilla_burn_rate:1m[3d]) / (3 * 24 * 60)
      - record: job:flotilla_error_budget_left:30d
        expr: 1 - sum_over_time(job:flotilla_burn_rate:1m[30d]) / (30 * 24 * 60)

      - alert: FlotillaErrorBudgetFastBurn
        expr: |
          (job:flotilla_burn_rate:1h > 14.4 and job:flotilla_burn_rate:5m > 14.4)
          or (job:flotilla_burn_rate:6h > 6 and job:flotilla_burn_rate:30m > 6)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.job }} is quickly using up its {{ $labels.objective }} budget
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/error-budget-fast-burn.md

      - alert: FlotillaErrorBudgetSlowBurn
        expr: job:flotilla_burn_rate:3d > 1 and job:flotilla_burn_rate:6h > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.job }} is on course to miss its {{ $labels.objective }} objective
          runbook_url: file:///usr/share/doc/flotilla/docs/alerts/error-budget-slow-burn.md
