# Each alert of the pair fires when it should, alone, and is quiet before and after. For
# `promtool test rules`. Of the two daemons a is active, unless a test says otherwise.
rule_files:
  - ../../../cluster/monitoring/pair_alerts.yml
evaluation_interval: 1m

tests:
  - name: all is well, whatever the daemon that stands by counted when it was active
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x120}
      - {series: 'up{job="fastpath-pair", instance="b"}', values: 1x120}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x120}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="b"}', values: 0x120}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x120}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="b"}', values: 0x120}
      - {series: 'fastpath_pair_generation{job="fastpath-pair", instance="a"}', values: 1700000900x120}
      - {series: 'fastpath_pair_generation{job="fastpath-pair", instance="b"}', values: 1700000000x120}
      - {series: 'fastpath_pair_lag_milliseconds{job="fastpath-pair", instance="a"}', values: 15x120}
      - {series: 'fastpath_pair_lag_milliseconds{job="fastpath-pair", instance="b"}', values: 0+60000x120}
      - {series: 'fastpath_pair_rows_set_aside{job="fastpath-pair", instance="a"}', values: 0x120}
      - {series: 'fastpath_pair_rows_set_aside{job="fastpath-pair", instance="b"}', values: 7x120}
      - {series: 'fastpath_pair_wal_behind_bytes{job="fastpath-pair", instance="a"}', values: 4096x120}
      - {series: 'fastpath_pair_wal_behind_bytes{job="fastpath-pair", instance="b"}', values: 9e9x120}
      - {series: 'fastpath_pair_wal_retained_bytes{job="fastpath-pair", instance="a"}', values: 1e8x120}
      - {series: 'fastpath_pair_wal_retained_bytes{job="fastpath-pair", instance="b"}', values: 2e10x120}
      - {series: 'fastpath_pair_wal_left_bytes{job="fastpath-pair", instance="a"}', values: 9e8x120}
      - {series: 'fastpath_pair_wal_left_bytes{job="fastpath-pair", instance="b"}', values: 1x120}
      - {series: 'fastpath_pair_wal_status{job="fastpath-pair", instance="a"}', values: 0x120}
      - {series: 'fastpath_pair_wal_status{job="fastpath-pair", instance="b"}', values: 3x120}
      - {series: 'fastpath_pair_mappings_stopped{job="fastpath-pair", instance="a"}', values: 0x120}
      - {series: 'fastpath_pair_mappings_stopped{job="fastpath-pair", instance="b"}', values: 1x120}
      - {series: 'fastpath_pair_mappings_differing{job="fastpath-pair", instance="a"}', values: 0x120}
      - {series: 'fastpath_pair_mappings_differing{job="fastpath-pair", instance="b"}', values: 1x120}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}
      - {eval_time: 120m, expr: ALERTS, exp_samples: []}

  - name: PostgreSQL is off, after all entities have left it
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x30}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x15 0x15}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 0x30}
      - {series: 'fastpath_pair_finished{job="fastpath-pair", instance="a"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 14m, expr: ALERTS or job:fastpath_outage, exp_samples: []}
      - {eval_time: 30m, expr: ALERTS or job:fastpath_outage, exp_samples: []}

  - name: no limit for the log that the slot may keep
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x30}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x30}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x30}
      - {series: 'fastpath_pair_wal_behind_bytes{job="fastpath-pair", instance="a"}', values: 0x30}
      - {series: 'fastpath_pair_wal_retained_bytes{job="fastpath-pair", instance="a"}', values: 4e9x30}
      - {series: 'fastpath_pair_wal_left_bytes{job="fastpath-pair", instance="a"}', values: 0x30}
      - {series: 'fastpath_pair_wal_status{job="fastpath-pair", instance="a"}', values: 0x30}
    promql_expr_test:
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairDaemonDown after a takeover, but not after a restart
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1 0 0 1x7 0x10 1x10}
      - {series: 'up{job="fastpath-pair", instance="b"}', values: 1x30}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="b"}', values: 1x30}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="b"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 2m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 17m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairDaemonDown", instance="a"}', value: 1}]
      - {eval_time: 25m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairNotWatched
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 11m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairNotWatched"}', value: 1}]

  - name: FastpathPairNoActiveDaemon
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x10 0x20 1x20}
      - {series: 'up{job="fastpath-pair", instance="b"}', values: 1x50}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x10 stale _x19 1x20}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="b"}', values: 0x50}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x10 stale _x19 1x20}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="b"}', values: 0x50}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 14m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairNoActiveDaemon"}', value: 1}]
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairNoActiveDaemon"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: the same when the only daemon is gone, and of another pair nothing
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair-billing", instance="a"}', values: 0x30}
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x30}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x30}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x30}
    promql_expr_test:
      - eval_time: 10m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairNoActiveDaemon", job="fastpath-pair-billing"}', value: 1}]

  - name: FastpathPairNotStreaming
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x10 0x20 1x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 14m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairNotStreaming"}', value: 1}]
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairNotStreaming"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairSlotInactive for a daemon that keeps ending
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1 0 1 0 1 0 1 0 1x5}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1 stale 1 stale 1 stale 1 stale 1x5}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 0 stale 0 stale 0 stale 0 stale 1x5}
    promql_expr_test:
      - eval_time: 7m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairSlotInactive"}', value: 1}]
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairSqlCopiesStopped for a daemon without mappings
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x30}
      - {series: 'fastpath_pair_sql_lag_seconds{job="fastpath-pair", instance="a"}', values: 0x10 60+60x9 0x10}
      - {series: 'fastpath_pair_sql_failures_total{job="fastpath-pair", instance="a"}', values: 0x10 12+12x9 120x10}
      - {series: 'fastpath_pair_sql_current{job="fastpath-pair", instance="a", table="sales"}', values: 1x10 0x9 1x10}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname) (ALERTS)
        exp_samples: [{labels: '{alertname="FastpathPairSqlCopiesStopped"}', value: 1}]
      - {eval_time: 25m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairSlotNearlyLost
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_wal_retained_bytes{job="fastpath-pair", instance="a"}', values: 1e8x10 8e8x20 1e8x20}
      - {series: 'fastpath_pair_wal_left_bytes{job="fastpath-pair", instance="a"}', values: 9e8x10 2e8x20 9e8x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairSlotNearlyLost"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairSlotNotReserved, and FastpathPairSlotNearlyLost when log is about to be dropped
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x70}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x70}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x70}
      - {series: 'fastpath_pair_wal_retained_bytes{job="fastpath-pair", instance="a"}', values: 1e8x10 2e9x40 1e8x20}
      - {series: 'fastpath_pair_wal_behind_bytes{job="fastpath-pair", instance="a"}', values: 1000x70}
      - {series: 'fastpath_pair_wal_left_bytes{job="fastpath-pair", instance="a"}', values: 4e9x10 2e9x20 0x20 4e9x20}
      - {series: 'fastpath_pair_wal_status{job="fastpath-pair", instance="a"}', values: 0x10 1x20 2x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairSlotNotReserved"}', value: 1}]
      - eval_time: 40m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="FastpathPairSlotNotReserved"}', value: 1}
          - {labels: '{alertname="FastpathPairSlotNearlyLost"}', value: 1}
      - {eval_time: 60m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairLate
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_lag_milliseconds{job="fastpath-pair", instance="a"}', values: 20x10 90000x20 20x20}
    promql_expr_test:
      - {eval_time: 14m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairLate"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairFarBehind
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x60}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x60}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x60}
      - {series: 'fastpath_pair_wal_behind_bytes{job="fastpath-pair", instance="a"}', values: 1000x10 2e9x20 1000x20}
    promql_expr_test:
      - {eval_time: 19m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairFarBehind"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairLogHeld
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x60}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x60}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x60}
      - {series: 'fastpath_pair_wal_behind_bytes{job="fastpath-pair", instance="a"}', values: 1000x60}
      - {series: 'fastpath_pair_wal_retained_bytes{job="fastpath-pair", instance="a"}', values: 1e8x10 6e9x20 1e8x20}
    promql_expr_test:
      - {eval_time: 19m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairLogHeld"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairRowsSetAside
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_rows_set_aside{job="fastpath-pair", instance="a"}', values: 0x10 2x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairRowsSetAside"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairMappingStopped
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_mappings_stopped{job="fastpath-pair", instance="a"}', values: 0x10 2x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairMappingStopped"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairRepairing
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_mappings_repairing{job="fastpath-pair", instance="a"}', values: 0x10 1x20 0x60}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairRepairing"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairUnsafe
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_warnings{job="fastpath-pair", instance="a"}', values: 0x10 1x20 0x60}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairUnsafe"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairItemsRepaired
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x90}
      - {series: 'fastpath_pair_items_repaired_total{job="fastpath-pair", instance="a"}', values: 0x10 3x80}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairItemsRepaired"}', value: 1}]
      - {eval_time: 80m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairDiffers
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x50}
      - {series: 'fastpath_pair_mappings_differing{job="fastpath-pair", instance="a"}', values: 0x10 2x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairDiffers"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairStartedAnew for an hour, also when another daemon takes over; not by a restart
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x200}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="a"}', values: 1x60 0x140}
      - {series: 'fastpath_pair_active{job="fastpath-pair", instance="b"}', values: 0x60 1x140}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="a"}', values: 1x60 0x140}
      - {series: 'fastpath_pair_streaming{job="fastpath-pair", instance="b"}', values: 0x60 1x140}
      - {series: 'fastpath_pair_generation{job="fastpath-pair", instance="a"}', values: 1700000000x30 0 1700000000x169}
      - {series: 'fastpath_pair_generation{job="fastpath-pair", instance="b"}', values: 0x60 1700003600x140}
    promql_expr_test:
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}
      - eval_time: 70m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairStartedAnew"}', value: 1}]
      - {eval_time: 130m, expr: ALERTS, exp_samples: []}

  - name: FastpathPairHeldDrafts until the last one is gone
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_drafts_held{job="fastpath-pair", instance="a"}', values: 2x5 0x5}
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~".*Drafts"})
        exp_samples: [{labels: '{alertname="FastpathPairHeldDrafts"}', value: 1}]
      - {eval_time: 9m, expr: 'ALERTS{alertname=~".*Drafts"}', exp_samples: []}

  - name: FastpathPairOnlyOutdatedDaemons once the current daemon is gone
    interval: 1m
    input_series:
      - {series: 'fastpath_pair_outdated{job="fastpath-pair", instance="a"}', values: 0x10 stale}
      - {series: 'fastpath_pair_outdated{job="fastpath-pair", instance="b"}', values: 1x20}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertname=~".*Outdated.*"}', exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~".*Outdated.*"})
        exp_samples: [{labels: '{alertname="FastpathPairOnlyOutdatedDaemons"}', value: 1}]

  - name: FastpathPairSqlCopyNotCurrent, and no other alert for a daemon without mappings
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x30}
      - {series: 'fastpath_pair_sql_lag_seconds{job="fastpath-pair", instance="a"}', values: 0x30}
      - {series: 'fastpath_pair_sql_current{job="fastpath-pair", instance="a", table="sales"}', values: 1x10 0x10 1x10}
      - {series: 'fastpath_pair_sql_current{job="fastpath-pair", instance="a", table="carts"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname, table) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPairSqlCopyNotCurrent", table="sales"}', value: 1}]
      - {eval_time: 25m, expr: ALERTS, exp_samples: []}
