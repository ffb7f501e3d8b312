# Each alert of regions fires when it should, alone, and is quiet before and after. For
# `promtool test rules`.
rule_files:
  - ../../../cluster/monitoring/region_alerts.yml
evaluation_interval: 1m

tests:
  - name: all is well, also with tombstones and a short lag
    interval: 1m
    input_series:
      - {series: 'fastpath_region_replication_latency_seconds{job="east", instance="a", table="t", peer="west"}', values: 0.1x10 60x3 0.1x80}
      - {series: 'fastpath_region_link_state{job="east", instance="a", table="t", peer="west", state="following"}', values: 1x90}
      - {series: 'fastpath_region_link_state{job="east", instance="a", table="t", peer="west", state="unreachable"}', values: 0x90}
      - {series: 'fastpath_region_link_state{job="east", instance="a", table="t", peer="west", state="clock"}', values: 0x90}
      - {series: 'fastpath_region_clock_ahead_seconds{job="east", instance="a", table="t", peer="west"}', values: 0.2x90}
      - {series: 'fastpath_region_tombstones{job="east", instance="a", table="t"}', values: 5000x90}
      - {series: 'fastpath_zone_problems{job="east", instance="a"}', values: 0x90}
    promql_expr_test:
      - {eval_time: 14m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - {eval_time: 90m, expr: ALERTS, exp_samples: []}

  - name: FastpathRegionLags, also while the group's leader moves
    interval: 1m
    input_series:
      - {series: 'fastpath_region_replication_latency_seconds{job="east", instance="a", table="t", peer="west"}', values: 0.1x10 30x2 0.1x30}
      - {series: 'fastpath_region_replication_latency_seconds{job="east", instance="b", table="t", peer="west"}', values: 0.1x13 30x9 0.1x20}
      - {series: 'fastpath_region_link_state{job="east", instance="a", table="t", peer="west", state="unreachable"}', values: 0x40}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 17m
        expr: count by (alertname, table, peer) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRegionLags", table="t", peer="west"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathRegionAbsent, and after an hour FastpathRegionKeepsTombstones with the sum of all nodes
    interval: 1m
    input_series:
      - {series: 'fastpath_region_replication_latency_seconds{job="east", instance="a", table="t", peer="west"}', values: 0x10 60+60x70 0x20}
      - {series: 'fastpath_region_link_state{job="east", instance="a", table="t", peer="west", state="unreachable"}', values: 0x10 1x70 0x20}
      - {series: 'fastpath_region_link_state{job="east", instance="b", table="t", peer="west", state="unreachable"}', values: 0x10 1x70 0x20}
      - {series: 'fastpath_region_tombstones{job="east", instance="a", table="t"}', values: 1000x100}
      - {series: 'fastpath_region_tombstones{job="east", instance="b", table="t"}', values: 2000x100}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 60m
        expr: count by (alertname, peer) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRegionAbsent", peer="west"}', value: 1}]
      - eval_time: 75m
        expr: count by (alertname) (ALERTS{alertstate="firing", table="t"})
        exp_samples: [{labels: '{alertname="FastpathRegionKeepsTombstones"}', value: 1}]
      - {eval_time: 90m, expr: ALERTS, exp_samples: []}
    alert_rule_test:
      - eval_time: 75m
        alertname: FastpathRegionKeepsTombstones
        exp_alerts:
          - exp_labels: {job: east, table: t, severity: warning}
            exp_annotations:
              summary: A region has been absent for an hour, and east keeps 3k tombstones of the table t for it.
              description: >-
                Each takes about 100 bytes, until the region returns or you remove it. A removal gives up its unsent writes.
                Follow "A region is absent" in the runbook.

  - name: a region that refuses counts as absent
    interval: 1m
    input_series:
      - {series: 'fastpath_region_link_state{job="east", instance="a", table="t", peer="west", state="refused"}', values: 1x10}
    promql_expr_test:
      - eval_time: 5m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRegionAbsent"}', value: 1}]

  - name: FastpathRegionClocksDiffer
    interval: 1m
    input_series:
      - {series: 'fastpath_region_replication_latency_seconds{job="east", instance="a", table="t", peer="west"}', values: 0x10 3600x20 0x20}
      - {series: 'fastpath_region_clock_ahead_seconds{job="east", instance="a", table="t", peer="west"}', values: 0x10 3600x20 0x20}
      - {series: 'fastpath_region_link_state{job="east", instance="a", table="t", peer="west", state="clock"}', values: 0x10 1x20 0x20}
      - {series: 'fastpath_region_clock_ahead_seconds{job="east", instance="a", table="t", peer="north"}', values: 0x10 0.8x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRegionClocksDiffer"}', value: 2}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathRegionsDiffer
    interval: 1m
    input_series:
      - {series: 'fastpath_region_differs{job="east", instance="a", table="t"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRegionsDiffer"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathRegionComparisonStuck
    interval: 1m
    input_series:
      - {series: 'fastpath_region_comparison_stuck{job="east", instance="a", table="t"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRegionComparisonStuck"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathRegionLostTable
    interval: 1m
    input_series:
      - {series: 'fastpath_region_rank{job="east", instance="a"}', values: 0x10 5x20 2x20}
      - {series: 'fastpath_region_rank{job="east", instance="b"}', values: 6x50}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRegionLostTable"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathRegionHazard
    interval: 1m
    input_series:
      - {series: 'fastpath_region_hazards{job="east", instance="a", table="t"}', values: 0x10 2x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRegionHazard"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathZonesUnsafe
    interval: 1m
    input_series:
      - {series: 'fastpath_zone_problems{job="wide", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 19m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathZonesUnsafe"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}
