# For `promtool test rules`. Each value of a series is one minute.
rule_files: [objectives.yml]
evaluation_interval: 1m

tests:
  - name: an outage alerts although the traffic collapses, and the alert ends after it
    interval: 1m
    input_series:
      - &up {series: 'up{job="flotilla",instance="a"}', values: 1x1200}
      - &ready {series: 'flotilla_node_ready{job="flotilla",instance="a"}', values: 1x1200}
      - series: &puts flotilla_request_seconds_count{job="flotilla",instance="a",op="put"}
        values: 0+1000000x60 60000600+600x9 61006000+1000000x60
      - series: &failed flotilla_request_failures_total{job="flotilla",instance="a",reason="NO_LEADER"}
        values: 0x60 600+600x9 6000x60
    alert_rule_test:
      - {alertname: &fast FlotillaErrorBudgetFastBurn, eval_time: 60m, exp_alerts: []}
      - alertname: *fast
        eval_time: 64m
        exp_alerts: &unavailable
          - exp_labels: {severity: critical, job: flotilla, objective: availability}
            exp_annotations:
              summary: Cluster flotilla is quickly using up its availability budget
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/error-budget-fast-burn.md
      - {alertname: *fast, eval_time: 102m, exp_alerts: []}

  - name: a cluster that is entirely down burns its own budget only
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla",instance="a"}', values: 1x10 0x60}
      - {series: 'flotilla_node_ready{job="flotilla",instance="a"}', values: 1x10 stale}
      - {series: *puts, values: 0+6000x10 stale}
      - {series: *failed, values: 0x10 stale}
      - {series: 'up{job="flotilla-2",instance="b"}', values: 1x70}
      - {series: 'flotilla_node_ready{job="flotilla-2",instance="b"}', values: 1x70}
      - {series: 'up{job="other",instance="c"}', values: 0x70}
    alert_rule_test:
      - {alertname: *fast, eval_time: 14m, exp_alerts: *unavailable}
      - {alertname: *fast, eval_time: 70m, exp_alerts: *unavailable}
    promql_expr_test:
      - expr: round(job:flotilla_error_budget_left:30d, 0.05)
        eval_time: 32m
        exp_samples:
          - {labels: '{job="flotilla",objective="availability"}', value: 0.5}
          - {labels: '{job="flotilla-2",objective="availability"}', value: 1}

  - name: one failure in a hundred alerts after hours
    interval: 1m
    input_series: [*up, *ready, {series: *puts, values: 0+6000x230}, {series: *failed, values: 0+60x230}]
    alert_rule_test:
      - {alertname: *fast, eval_time: 210m, exp_alerts: []}
      - {alertname: *fast, eval_time: 225m, exp_alerts: *unavailable}
    promql_expr_test:
      - expr: round(job:flotilla_burn_rate:5m)
        eval_time: 1h
        exp_samples: [{labels: '{job="flotilla",objective="availability"}', value: 10}]

  - name: one failure in two hundred only warns
    interval: 1m
    input_series: [*up, *ready, {series: *puts, values: 0+6000x960}, {series: *failed, values: 0+30x960}]
    alert_rule_test:
      - {alertname: *fast, eval_time: 16h, exp_alerts: []}
      - {alertname: &slow FlotillaErrorBudgetSlowBurn, eval_time: 15h, exp_alerts: []}
      - alertname: *slow
        eval_time: 16h
        exp_alerts:
          - exp_labels: {severity: warning, job: flotilla, objective: availability}
            exp_annotations:
              summary: Cluster flotilla is on course to miss its availability objective
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/error-budget-slow-burn.md

  - name: slow requests burn the latency budget
    interval: 1m
    input_series:
      - *up
      - *ready
      - {series: *puts, values: 0+6000x30}
      - series: &fast_puts flotilla_request_seconds_bucket{job="flotilla",instance="a",op="put",le="0.08192"}
        values: 0+3000x30
    alert_rule_test:
      - {alertname: *fast, eval_time: 15m, exp_alerts: []}
      - alertname: *fast
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: critical, job: flotilla, objective: latency}
            exp_annotations:
              summary: Cluster flotilla is quickly using up its latency budget
              runbook_url: file:///usr/share/doc/flotilla/docs/alerts/error-budget-fast-burn.md

  - name: callers' errors, conflicts and long scans burn nothing
    interval: 1m
    input_series:
      - *up
      - *ready
      - {series: *puts, values: 0+6000x30}
      - {series: *fast_puts, values: 0+6000x30}
      - {series: 'flotilla_request_seconds_count{job="flotilla",op="scan"}', values: 0+600x30}
      - {series: 'flotilla_request_failures_total{job="flotilla",reason="INVALID_REQUEST"}', values: 0+600x30}
      - {series: 'flotilla_request_failures_total{job="flotilla",reason="PERMISSION_DENIED"}', values: 0+600x30}
      - {series: 'flotilla_request_failures_total{job="flotilla",reason="RATE_LIMITED"}', values: 0+600x30}
      - {series: 'flotilla_request_failures_total{job="flotilla",reason="TXN_CONFLICT"}', values: 0+600x30}
      - {series: 'flotilla_request_failures_total{job="flotilla",reason="DEADLINE_EXCEEDED"}', values: 0+600x30}
      - {series: 'flotilla_request_short_timeouts_total{job="flotilla"}', values: 0+600x30}
    promql_expr_test: &nothing_burnt
      - expr: sum by (objective) (job:flotilla_error_budget_left:30d)
        eval_time: 30m
        exp_samples:
          - {labels: '{objective="availability"}', value: 1}
          - {labels: '{objective="latency"}', value: 1}

  - name: a restart, which resets the counters, burns nothing
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla",instance="a"}', values: 1x10 0 1x20}
      - {series: 'flotilla_node_ready{job="flotilla",instance="a"}', values: 1x10 stale 0 1x19}
      - {series: 'flotilla_node_ready{job="flotilla",instance="b"}', values: 1x30}
      - {series: *puts, values: 90000+6000x10 stale 0+6000x20}
      - {series: *fast_puts, values: 80000+6000x10 stale 0+6000x20}
      - {series: *failed, values: 500x10 stale 0x20}
    promql_expr_test: *nothing_burnt

  - name: a cluster without traffic burns nothing
    interval: 1m
    input_series:
      - *up
      - *ready
      - {series: *puts, values: 0x30}
      - {series: *fast_puts, values: 0x30}
      - {series: *failed, values: 0x30}
    promql_expr_test: *nothing_burnt

  - name: a few failures on an idle cluster are no outage
    interval: 1m
    input_series: [*up, *ready, {series: *puts, values: 0x10 20x10}, {series: *failed, values: 0x10 20x10}]
    alert_rule_test:
      - {alertname: *fast, eval_time: 14m, exp_alerts: []}
