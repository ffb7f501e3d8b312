# Each alert of the nodes fires when it should, alone, and is quiet before and after. For
# `promtool test rules`.
rule_files:
  - ../../../cluster/monitoring/node_alerts.yml
evaluation_interval: 1m

tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x60}
      - {series: 'up{job="fastpath-node", instance="b"}', values: 1x60}
      - {series: 'fastpath_replica_apply_lag_entries{job="fastpath-node", instance="a", group="0"}', values: 0x60}
      - {series: 'fastpath_replica_apply_lag_entries{job="fastpath-node", instance="b", group="0"}', values: 5x60}
      - {series: 'fastpath_replicas{job="fastpath-node", instance="a", role="leader"}', values: 1x60}
      - {series: 'fastpath_replicas{job="fastpath-node", instance="b", role="leader"}', values: 0x60}
      - {series: 'fastpath_disk_full{job="fastpath-node", instance="a"}', values: 0x60}
      - {series: 'fastpath_replicas_stopped{job="fastpath-node", instance="a"}', values: 0x60}
      - {series: 'fastpath_requests_overloaded_total{job="fastpath-node", instance="a"}', values: 1000x60}
    promql_expr_test:
      - {eval_time: 60m, expr: ALERTS, exp_samples: []}

  - name: FastpathNotWatched
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-pair", instance="a"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 11m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathNotWatched"}', value: 1}]

  - name: FastpathNodeDown; its group has another leader by then
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x10 0x20 1x20}
      - {series: 'up{job="fastpath-node", instance="b"}', values: 1x50}
      - {series: 'fastpath_replica_apply_lag_entries{job="fastpath-node", instance="a", group="3"}', values: 0x10 stale _x19 0x20}
      - {series: 'fastpath_replica_apply_lag_entries{job="fastpath-node", instance="b", group="3"}', values: 0x50}
      - {series: 'fastpath_replicas{job="fastpath-node", instance="a", role="leader"}', values: 1x10 stale _x19 0x20}
      - {series: 'fastpath_replicas{job="fastpath-node", instance="b", role="leader"}', values: 0x10 1x39}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathNodeDown", instance="a"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathClusterDown, also if the targets vanish
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x10 0x9 1x20}
      - {series: 'up{job="fastpath-node-pods", instance="a"}', values: 1x10 stale _x9 1x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname) (ALERTS)
        exp_samples: [{labels: '{alertname="FastpathClusterDown"}', value: 2}]
      - {eval_time: 30m, expr: ALERTS, exp_samples: []}

  - name: FastpathGroupsWithoutLeader
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_replica_apply_lag_entries{job="fastpath-node", instance="a", group="1"}', values: 0x50}
      - {series: 'fastpath_replica_apply_lag_entries{job="fastpath-node", instance="a", group="2"}', values: 0x50}
      - {series: 'fastpath_replicas{job="fastpath-node", instance="a", role="leader"}', values: 2x10 1x20 2x20}
      - {series: 'fastpath_replicas{job="fastpath-node", instance="a", role="follower"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathGroupsWithoutLeader"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathLinkBroken, and FastpathNodeDown for a node that is no target
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_peer_unheard{job="fastpath-node", instance="a", node_id="2"}', values: 0x10 1x9 0x30}
      - {series: 'fastpath_peer_unheard{job="fastpath-node", instance="a", node_id="3"}', values: 0x10 1x9 0x30}
      - {series: 'fastpath_node_info{job="fastpath-node", instance="b", node_id="2"}', values: 1x50}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname, node_id) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="FastpathLinkBroken", node_id="2"}', value: 1}
          - {labels: '{alertname="FastpathNodeDown", node_id="3"}', value: 1}
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathClientPortBlocked
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_client_port_missed{job="fastpath-node", instance="a", node_id="2"}', values: 0x10 1x9 0x30}
      - {series: 'fastpath_client_port_missed{job="fastpath-node", instance="a", node_id="3"}', values: 1x50}
      - {series: 'fastpath_node_info{job="fastpath-node", instance="a", node_id="2"}', values: 1x50}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathClientPortBlocked"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathNodeSlow
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_node_slow{job="fastpath-node", instance="a", cause="disk"}', values: 0x10 1x9 0x30}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathNodeSlow"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathDiskStalled
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_node_slow{job="fastpath-node", instance="a", cause="disk"}', values: 0x10 1x9 0x30}
      - {series: 'fastpath_log_sync_age_seconds{job="fastpath-node", instance="a"}', values: 0x10 60+60x9 0x30}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathDiskStalled"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathRequestsSlow
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_request_seconds_bucket{job="fastpath-node", instance="a", op="write", le="0.524288"}', values: 0x50}
      - {series: 'fastpath_request_seconds_bucket{job="fastpath-node", instance="a", op="write", le="+Inf"}', values: 0x10 60+60x15 960x24}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRequestsSlow"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathRequestsTimeOut
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_requests_total{job="fastpath-node", instance="a", op="write", code="UNKNOWN"}', values: 0x10 60+60x15 960x24}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRequestsTimeOut"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathNoHeadroom
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_limit_binds{job="fastpath-node", instance="a"}', values: 0x10 1x3 0x36}
      - {series: 'fastpath_only_group_outgrown{job="fastpath-node", instance="a"}', values: 0x14 1x5 0x30}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 19m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathNoHeadroom"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathLongItemWaits
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_item_wait_seconds_count{job="fastpath-node", instance="a"}', values: 0+100x50}
      - {series: 'fastpath_item_wait_seconds_sum{job="fastpath-node", instance="a"}', values: 0+1x10 110+100x9 1010x30}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 19m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathLongItemWaits"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathNodeCutOff, and then a group of which no node has a replica left
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_groups_without_leader{job="fastpath-node", instance="a"}', values: 0x10 3x9 1x9 0x20}
      - {series: 'fastpath_groups_without_leader{job="fastpath-node", instance="b"}', values: 0x20 1x9 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathNodeCutOff", instance="a"}', value: 1}]
      - eval_time: 28m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathGroupsWithoutLeader"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathDiskLow
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_disk_low{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
      - {series: 'fastpath_disk_full{job="fastpath-node", instance="a"}', values: 0x50}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathDiskLow"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathDiskFull
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_disk_full{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
      - {series: 'fastpath_disk_low{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathDiskFull"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathReplicaStopped
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_replicas_stopped{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathReplicaStopped"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathReplicasDiffer
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x150}
      - {series: 'fastpath_replicas_differing{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathReplicasDiffer"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathRowsUnreadable
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x150}
      - {series: 'fastpath_replicas_unreadable{job="fastpath-node", instance="a"}', values: 0x10 2x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathRowsUnreadable"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathDiskFailing
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x150}
      - {series: 'fastpath_disk_failing{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathDiskFailing"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathDiskReadsFailed
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x150}
      - {series: 'fastpath_engine_failed_reads_total{job="fastpath-node", instance="a"}', values: 0x10 3x140}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathDiskReadsFailed"}', value: 1}]
      - {eval_time: 100m, expr: ALERTS, exp_samples: []}

  - name: FastpathChecksOverdue
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x150}
      - {series: 'fastpath_checks_overdue{job="fastpath-node", instance="a"}', values: 0x10 1x80 0x60}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 80m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathChecksOverdue"}', value: 1}]
      - {eval_time: 100m, expr: ALERTS, exp_samples: []}

  - name: FastpathOlderDisk
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_groups_to_rebuild{job="fastpath-node", instance="a"}', values: 0x10 4x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathOlderDisk"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathFollowerLags
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_follower_lag_seconds{job="fastpath-node", instance="a", follower="3"}', values: 2x10 60+60x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathFollowerLags"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathIndexRowsWait
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_index_outbox_oldest_seconds{job="fastpath-node", instance="a"}', values: 1x10 60+60x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathIndexRowsWait"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathJobFails
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_job_failing_seconds{job="fastpath-node", instance="a", name="purge"}', values: _x11 30+60x20 stale}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathJobFails"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathSettingsDiffer
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_setting_differs{job="fastpath-node", instance="a", key="region.name"}', values: _x11 1x20 stale}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathSettingsDiffer"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathGroupCannotSplit
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_groups_unsplit{job="fastpath-node", instance="a", cause="hot_key"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathGroupCannotSplit"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathSplitWaits
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x100}
      - {series: 'fastpath_splits_pending{job="fastpath-node", instance="a"}', values: 1x90 0x10}
      - {series: 'fastpath_splits_finished_total{job="fastpath-node", instance="a"}', values: 0+1x40 40x60}
    promql_expr_test:
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}
      - eval_time: 80m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathSplitWaits"}', value: 1}]
      - {eval_time: 95m, expr: ALERTS, exp_samples: []}

  - name: FastpathNodeRunsTwice
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_duplicate_calling{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathNodeRunsTwice"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathDuplicateStopped
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_duplicate_stopped{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathDuplicateStopped"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathAnotherClusterCalls
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_foreign_cluster_calling{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathAnotherClusterCalls"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathEmptyClusterStopped
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_foreign_cluster_stopped{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathEmptyClusterStopped"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathClockOff
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_clock_offset_seconds{job="fastpath-node", instance="a"}', values: 0.2x10 -2x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathClockOff"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathLogTimeAhead
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_log_time_ahead_seconds{job="fastpath-node", instance="a"}', values: 0.2x10 28800x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathLogTimeAhead"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathLogTimeBehind
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_log_time_behind_seconds{job="fastpath-node", instance="a"}', values: 0.2x10 28800x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathLogTimeBehind"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathOverloaded
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x60}
      - {series: 'fastpath_requests_overloaded_total{job="fastpath-node", instance="a"}', values: 0x10 600+600x19 12000x30}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathOverloaded"}', value: 1}]
      - {eval_time: 45m, expr: ALERTS, exp_samples: []}

  - name: FastpathThrottled
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x60}
      - series: 'fastpath_table_throttled_requests_total{job="fastpath-node", instance="a", table="t", kind="write", budget="table"}'
        values: 0x10 600+600x19 12000x30
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 25m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathThrottled"}', value: 1}]
      - {eval_time: 45m, expr: ALERTS, exp_samples: []}

  - name: FastpathArchiveBehind
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x100}
      - {series: 'fastpath_archive_window_seconds{job="fastpath-node", instance="a", table="t"}', values: 86400x50}
      - {series: 'fastpath_archive_age_seconds{job="fastpath-node", instance="b", table="t"}', values: 70x10 130+60x19 70x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathArchiveBehind"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathArchiveBehind if no node archives a table
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x100}
      - {series: 'fastpath_archive_window_seconds{job="fastpath-node", instance="a", table="t"}', values: 86400x50}
      - {series: 'fastpath_archive_window_seconds{job="fastpath-node", instance="a", table="u"}', values: 86400x50}
      - {series: 'fastpath_archive_age_seconds{job="fastpath-node", instance="b", table="u"}', values: 70x50}
      - {series: 'fastpath_archive_age_seconds{job="fastpath-node", instance="b", table="t"}', values: 70x10 stale}
      - {series: 'fastpath_archive_age_seconds{job="fastpath-node", instance="c", table="t"}', values: _x30 70x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathArchiveBehind"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathArchiveTrouble
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_archive_warnings{job="fastpath-node", instance="a"}', values: 0x10 2x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathArchiveTrouble"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathFreshReadsFail, once for each reason, and not for a takeover
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_barriers_failed_total{job="fastpath-node", instance="a", reason="no_daemon"}', values: 0x2 900x47}
      - {series: 'fastpath_barriers_failed_total{job="fastpath-node", instance="a", reason="copy"}', values: 0x10 1+1x19 20x19}
      - {series: 'fastpath_barriers_failed_total{job="fastpath-node", instance="a", reason="lag"}', values: 0x10 1+1x19 20x19}
      - {series: 'fastpath_gateway_not_fresh_total{job="fastpath-node", instance="b", reason="lag"}', values: 0x10 5+5x19 100x19}
      - {series: 'fastpath_gateway_not_fresh_total{job="fastpath-node", instance="b", reason="set_aside"}', values: 0x10 1+1x19 20x19}
    promql_expr_test:
      - {eval_time: 10m, expr: 'count_over_time(ALERTS{alertstate="firing"}[10m])', exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname, reason) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="FastpathFreshReadsFail", reason="copy"}', value: 1}
          - {labels: '{alertname="FastpathFreshReadsFail", reason="lag"}', value: 1}
          - {labels: '{alertname="FastpathFreshReadsFail", reason="set_aside"}', value: 1}
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathArchiveGap
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x100}
      - {series: 'fastpath_archive_gaps_total{job="fastpath-node", instance="a"}', values: 0x10 1x90}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathArchiveGap"}', value: 1}]
      - {eval_time: 80m, expr: ALERTS, exp_samples: []}

  - name: FastpathCertificateExpires
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_tls_expiry_timestamp_seconds{job="fastpath-node", instance="a"}', values: 0x10 86400x20 31536000x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathCertificateExpires"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathPoisonedEntry
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_replicas_poisoned{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
      - {series: 'fastpath_replicas_stopped{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
      - {series: 'fastpath_recent_crashes{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathPoisonedEntry"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathNodeCrashed
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_recent_crashes{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
      - {series: 'fastpath_replicas_poisoned{job="fastpath-node", instance="a"}', values: 0x50}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathNodeCrashed"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathUncleanEnds
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_recent_unclean_ends{job="fastpath-node", instance="a"}', values: 2x10 3x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathUncleanEnds"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathLogLinesDropped
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_log_lines_dropped_total{job="fastpath-node", instance="a"}', values: 0x10 9x40}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 15m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathLogLinesDropped"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathTlsFilesUnusable
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x50}
      - {series: 'fastpath_tls_files_unusable{job="fastpath-node", instance="a"}', values: 0x10 1x20 0x20}
    promql_expr_test:
      - {eval_time: 10m, expr: ALERTS, exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathTlsFilesUnusable"}', value: 1}]
      - {eval_time: 40m, expr: ALERTS, exp_samples: []}

  - name: FastpathHostsUnsafe
    interval: 1m
    input_series:
      - {series: 'up{job="fastpath-node", instance="a"}', values: 1x110}
      - {series: 'fastpath_host_problems{job="fastpath-node", instance="a"}', values: 0x10 1x80 0x20}
    promql_expr_test:
      - {eval_time: 60m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 80m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="FastpathHostsUnsafe"}', value: 1}]
      - {eval_time: 100m, expr: ALERTS, exp_samples: []}
