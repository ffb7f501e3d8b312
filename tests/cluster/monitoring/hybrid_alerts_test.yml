# Each alert fires a little past its threshold, and is quiet a little below it. For `promtool test rules`.
# tests/client/hybrid/example/alerts_test.py plants the real faults.
rule_files:
  - ../../../cluster/monitoring/hybrid_alerts.yml
evaluation_interval: 1m

tests:
  - name: FastpathReadsSlow
    interval: 1m
    input_series:
      - {series: 'fastpath_repository_request_seconds_bucket{job="app", op="get", le="0.005"}', values: 0+96x30 2974+94x39 6736+96x60}
      - {series: 'fastpath_repository_request_seconds_count{job="app", op="get"}', values: 0+100x30 3100+100x39 7100+100x60}
      - {series: 'fastpath_repository_request_seconds_count{job="app", op="report"}', values: 0+100x30 3100+100x39 7100+100x60}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathReadsSlow"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathRequestsFail
    interval: 1m
    input_series:
      - {series: 'fastpath_repository_request_errors_total{job="app", class="deadline"}', values: 0+9x30 281+11x39 719+9x60}
      - {series: 'fastpath_repository_request_errors_total{job="app", class="conflict"}', values: 0+500x30 15500+500x39 35500+500x60}
      - {series: 'fastpath_repository_request_seconds_count{job="app"}', values: 0+10000x30 310000+10000x39 710000+10000x60}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRequestsFail"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathProjectionLags
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_lag_milliseconds{job="fastpath-pair", instance="a"}', values: 900x30 1100x40 900x60}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x130}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathProjectionLags"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathCacheStreamLags
    interval: 1m
    input_series:
      - {series: 'fastpath_repository_stream_lag_seconds{job="app", entity="e"}', values: 0.9x30 1.1x40 0.9x60}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathCacheStreamLags"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathPostgresPoolFull
    interval: 1m
    input_series:
      - {series: 'fastpath_repository_postgres_waiting{job="app"}', values: 0x30 3x40 0x60}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPostgresPoolFull"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathShapeDrifts
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_mappings_drifted{job="fastpath-pair", instance="a"}', values: 0x30 1x40 0x60}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x130}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathShapeDrifts"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathWriteBehindFails
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_write_behind_failing{job="fastpath-pair", instance="a", table="t"}', values: 0x30 1x40 0x60}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathWriteBehindFails"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathWriteBehindLate
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_owed_age_seconds{job="fastpath-pair", instance="a", table="t"}', values: 9x30 11x40 9x60}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathWriteBehindLate"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathWriteBehindNearlyFull
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_owed_fullness{job="fastpath-pair", instance="a", table="t"}', values: 0.7x30 0.8x40 0.7x60}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathWriteBehindNearlyFull"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathDraftsSetAside
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_owed_rows_set_aside{job="fastpath-pair", instance="a", table="t"}', values: 0x30 1x40 0x60}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathDraftsSetAside"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathComparedReadsDiffer
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_compared_mismatches_total{job="fastpath-pair", instance="a"}', values: 0x30 1x100}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathComparedReadsDiffer"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathEntityPaused
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_entities_paused{job="fastpath-pair", instance="a"}', values: 0x30 1x40 0x60}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x130}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathEntityPaused"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: FastpathStillReadOnly
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_read_only{job="fastpath-pair", instance="a"}', values: 0x30 1x40 0x60}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x130}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - eval_time: 65m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathStillReadOnly"}', value: 1}]
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}
