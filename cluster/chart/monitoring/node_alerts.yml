# Alerts for the nodes of a Fastpath cluster. prometheus.yml says what the jobs are called.
#
# critical: act now. warning: look at it today. An outage raises one critical alert. While that
# fires, the alerts for its effects are quiet. So it must wait for a shorter time than they do.
groups:
  - name: fastpath-node
    rules:
      - alert: FastpathNotWatched
        expr: absent(up{job=~"fastpath-node.*"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Prometheus collects no metrics of Fastpath's nodes, so none of their alerts can fire.
          description: >-
            Add the nodes' HTTP addresses (port 7402) to Prometheus' scrape_configs, in a job whose
            name begins with fastpath-node.

      # On Kubernetes a pod without a machine is no target. So a job counts for another hour.
      - record: job:fastpath_nodes_up
        expr: >-
          sum by (job, installation) (up{job=~"fastpath-node.*"})
          or on (job) 0 * count by (job, installation) (count_over_time(up{job=~"fastpath-node.*"}[1h]))

      - alert: FastpathClusterDown
        expr: job:fastpath_nodes_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No Fastpath node of {{ $labels.job }} answers.
          description: >-
            Look at the nodes' logs, and start them: journalctl -u fastpathd. If they run, Prometheus
            cannot reach them. If their disks are lost, follow "Lost everything" in the runbook.

      - alert: FastpathGroupsWithoutLeader
        expr: >-
          min by (job) (fastpath_groups_without_leader) > 0
          or count by (job) (count by (job, group) (fastpath_replica_apply_lag_entries))
          - sum by (job) (fastpath_replicas{role="leader"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Groups of {{ $labels.job }} without a leader: {{ $value }}. Their items can be neither
            written nor strongly read.
            {{- range printf "up{job=%q} == 0" $labels.job | query | sortByLabel "instance" }}
            The node {{ .Labels.instance }} does not answer.{{ end }}
          description: >-
            A group needs a majority of its replicas. Get the nodes that are down to run again;
            fastpath cluster status names the groups. A node that Prometheus does not reach counts as
            down here. If nodes are lost for good, follow "Lost majority" in the runbook.

      - alert: FastpathDiskFull
        expr: sum by (job) (fastpath_disk_full) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Fastpath nodes of {{ $labels.job }} have a full disk, and take no new writes:
            {{- range printf "fastpath_disk_full{job=%q} == 1" $labels.job | query | sortByLabel "instance" }}
            {{ .Labels.instance }}{{ end }}
          description: >-
            Reads and deletions go on, and so do writes while a majority of the nodes has space.
            Follow "Full disk" in the runbook. Never delete files in the data folder.

      - record: job:fastpath_cluster_stopped
        expr: >-
          count by (job) (
            ALERTS{alertstate="firing", alertname=~"FastpathClusterDown|FastpathGroupsWithoutLeader"}
            or ALERTS{alertstate="firing", alertname="FastpathDiskFull"}
            and on (job) sum by (job) (fastpath_disk_full) >= on (job) clamp_max(job:fastpath_nodes_up, 2)
          )

      # The jobs that such an outage affects. Another program may use any cluster of its installation,
      # so it counts only if all of them are stopped.
      - record: job:fastpath_cluster_outage
        expr: >-
          job:fastpath_cluster_stopped or count by (job) (
            up and on (installation) job:fastpath_nodes_up
            unless on (installation) (job:fastpath_nodes_up unless on (job) job:fastpath_cluster_stopped)
          )

      # The other nodes also miss a node that is no longer a target.
      - alert: FastpathNodeDown
        expr: >-
          (
            up{job=~"fastpath-node.*"} == 0
            or on (job) count by (job, node_id) (fastpath_peer_unheard == 1 unless on (job, node_id) fastpath_node_info)
          )
          unless on (job) job:fastpath_cluster_outage
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The Fastpath node {{ or $labels.instance $labels.node_id }} does not answer.
          description: >-
            A group serves only while a majority of its replicas runs, so stop no other node. Look at
            the node's log, and start it: journalctl -u fastpathd. If its disk is lost, start it with
            an empty data folder at the same address, and it gets its data from the others.

      - alert: FastpathNodeCutOff
        expr: >-
          fastpath_groups_without_leader > 0
          unless on (job) min by (job) (fastpath_groups_without_leader) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} misses leaders that other nodes see.
          description: >-
            The node runs, but cannot reach some of the others, so its replicas may fall behind.
            Follow "No leader, or a node cut off" in the runbook.

      - alert: FastpathLinkBroken
        expr: fastpath_peer_unheard == 1 and on (job, node_id) fastpath_node_info
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} does not hear node {{ $labels.node_id }},
            although that node runs.
          description: >-
            Their groups may work, but would not survive the loss of another node.
            Follow "No leader, or a node cut off" in the runbook.

      - alert: FastpathClientPortBlocked
        expr: fastpath_client_port_missed == 1 and on (job, node_id) fastpath_node_info
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} does not reach the client port of node
            {{ $labels.node_id }}, although that node runs.
          description: >-
            Its gateway cannot call the groups that are led there.
            Follow "No leader, or a node cut off" in the runbook.

      - alert: FastpathNodeSlow
        expr: fastpath_node_slow == 1 unless on (job, instance) fastpath_log_sync_age_seconds >= 5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} has a slow {{ $labels.cause }}.
          description: >-
            By default it gives its leaders away. Follow "A slow node" in the runbook.

      - alert: FastpathDiskStalled
        expr: fastpath_log_sync_age_seconds >= 5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} waits for its disk.
          description: >-
            Its replicas take no writes. Follow "A slow node" in the runbook.

      - alert: FastpathRequestsSlow
        expr: >-
          histogram_quantile(0.9, sum by (job, instance, le)
          (rate(fastpath_request_seconds_bucket{op=~"write|get|get_eventual"}[5m]))) > 0.5
          unless on (job) job:fastpath_cluster_outage
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} takes over 500 ms for a tenth of its gets and writes.
          description: >-
            Follow "A slow node" in the runbook.

      - alert: FastpathRequestsTimeOut
        expr: >-
          sum by (job, instance) (rate(fastpath_requests_total{code=~"DEADLINE|UNKNOWN"}[2m])) > 0.1
          unless on (job) job:fastpath_cluster_outage
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} keeps ending requests without a result.
          description: >-
            Follow "A slow node" in the runbook.

      - alert: FastpathNoHeadroom
        expr: fastpath_limit_binds + fastpath_only_group_outgrown > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            A group that the Fastpath node {{ $labels.instance }} leads is at or near a limit.
          description: >-
            Follow "A group has no headroom" in the runbook.

      - alert: FastpathLongItemWaits
        expr: rate(fastpath_item_wait_seconds_sum[2m]) / rate(fastpath_item_wait_seconds_count[2m]) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Calls wait over 500 ms for held items on the Fastpath node {{ $labels.instance }}.
          description: >-
            Follow "Calls wait for items" in the runbook.

      - alert: FastpathDiskLow
        expr: fastpath_disk_low == 1 unless fastpath_disk_full == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of the Fastpath node {{ $labels.instance }} will soon be full.
          description: >-
            The node still takes writes. `fastpath cluster status` says how much space is left.
            Follow "Full disk" in the runbook.

      - alert: FastpathReplicaStopped
        expr: fastpath_replicas_stopped > 0 unless fastpath_replicas_stopped == fastpath_replicas_poisoned
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Stopped replicas on the Fastpath node {{ $labels.instance }}: {{ $value }}. Their data is
            damaged.
          description: >-
            The other replicas go on serving, but no second one of a group may fail. The node's log
            names the damage. Check the disk. Then replace the node's store: stop the node, move its
            data folder away, and start it with an empty one at the same address. Do that only
            while all groups have leaders: otherwise this node may have the last copy of some writes.

      - alert: FastpathReplicasDiffer
        expr: fastpath_replicas_differing > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} finds that replicas differ. Groups: {{ $value }}.
          description: >-
            The cluster does not decide which replica is right. `fastpath cluster status` names the
            groups. Follow "Replicas differ" in the runbook.

      - alert: FastpathRowsUnreadable
        expr: fastpath_replicas_unreadable > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The disk of the Fastpath node {{ $labels.instance }} cannot read some rows. Replicas that
            are not repaired yet: {{ $value }}.
          description: >-
            If no other replica is whole, the calls that need these rows fail. Follow "A damaged disk"
            in the runbook.

      - alert: FastpathDiskFailing
        expr: fastpath_disk_failing > 0
        labels:
          severity: critical
        annotations:
          summary: The disk of the Fastpath node {{ $labels.instance }} keeps failing.
          description: Repairs do not last. Replace the disk; see "A damaged disk" in the runbook.

      - alert: FastpathDiskReadsFailed
        expr: increase(fastpath_engine_failed_reads_total[1h]) > 0 unless fastpath_replicas_unreadable > 0 unless fastpath_disk_failing > 0
        labels:
          severity: warning
        annotations:
          summary: Reads from the disk of the Fastpath node {{ $labels.instance }} have failed.
          description: All its replicas can be read again. Check the disk; see "A damaged disk" in the runbook.

      - alert: FastpathChecksOverdue
        expr: fastpath_checks_overdue > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} has not compared all replicas for two weeks.
            Groups: {{ $value }}.
          description: Run `fastpath cluster digest`, which says why a replica has no digest.

      - alert: FastpathPoisonedEntry
        expr: sum by (job) (fastpath_replicas_poisoned) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Replicas of {{ $labels.job }} have stopped before a log entry that crashes the program.
          description: >-
            The other groups serve. Keep all data folders, and follow "A poisoned entry" in the runbook.

      - alert: FastpathNodeCrashed
        expr: fastpath_recent_crashes > 0 unless on (job) fastpath_replicas_poisoned > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The Fastpath node {{ $labels.instance }} has crashed within the last day.
          description: >-
            It runs again. Follow "A node has crashed" in the runbook.

      - alert: FastpathUncleanEnds
        expr: fastpath_recent_unclean_ends >= 3
        labels:
          severity: warning
        annotations:
          summary: The Fastpath node {{ $labels.instance }} keeps ending without a shutdown.
          description: >-
            It may be killed for lack of memory. Follow "A node has crashed" in the runbook.

      - alert: FastpathLogLinesDropped
        expr: increase(fastpath_log_lines_dropped_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: The Fastpath node {{ $labels.instance }} drops lines of its log.
          description: >-
            It still serves. Repair the program that reads its stderr, such as journald.

      - alert: FastpathOlderDisk
        expr: fastpath_groups_to_rebuild > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} runs on an older copy of its disk. Groups that
            it has yet to rebuild: {{ $value }}.
          description: >-
            The node rebuilds its replicas by itself, and no other node may fail meanwhile. If the
            number does not fall, follow "A node has an older disk" in the runbook.

      - alert: FastpathFollowerLags
        expr: >-
          max by (job, follower) (fastpath_follower_lag_seconds) > 30
          unless on (job) ALERTS{alertstate="firing", alertname=~"FastpathNodeDown|FastpathGroupsWithoutLeader|FastpathDiskFull"}
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: >-
            Node {{ $labels.follower }} of {{ $labels.job }} is {{ $value }} s behind a leader.
          description: >-
            Recent writes have one copy less than they should. `fastpath cluster status` names the
            groups. Follow "No leader, or a node cut off" in the runbook.

      - alert: FastpathIndexRowsWait
        expr: >-
          fastpath_index_outbox_oldest_seconds > 10
          unless on (job) job:fastpath_cluster_outage
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Index rows have waited for {{ $value }} s on {{ $labels.instance }}.
          description: >-
            The group that they belong to takes no writes, so writes to their table fail, or an
            async index falls behind. Follow "Index rows wait" in the runbook.

      - alert: FastpathJobFails
        expr: >-
          fastpath_job_failing_seconds > 0
          unless on (job) job:fastpath_cluster_outage
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The job {{ $labels.name }} keeps failing on the Fastpath node {{ $labels.instance }}.
          description: >-
            `fastpath cluster status` gives its last error. Follow "A background job keeps failing"
            in the runbook.

      - alert: FastpathSettingsDiffer
        expr: fastpath_setting_differs == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The Fastpath node {{ $labels.instance }} differs from the others in {{ $labels.key }}.
          description: >-
            This key must be the same on all nodes. `fastpath cluster status` shows the difference.
            Follow "Settings differ" in the runbook.

      - alert: FastpathGroupCannotSplit
        expr: fastpath_groups_unsplit > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Groups are large or hot, and cannot split: {{ $labels.cause }}."
          description: >-
            More nodes do not help these groups. `fastpath cluster status` names them. Follow
            "A group cannot split" in the runbook.

      - alert: FastpathSplitWaits
        expr: fastpath_splits_pending > 0 and increase(fastpath_splits_finished_total[5m]) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "A split is due, and no group has split for half an hour."
          description: >-
            `fastpath cluster status` tells what it waits for. Follow "A split does not end" in
            the runbook.

      - alert: FastpathNodeRunsTwice
        expr: fastpath_duplicate_calling == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} refuses a second process under one node's id.
          description: >-
            A copy of a node's data folder was started. `fastpath cluster status` names its address.
            Follow "A node runs twice" in the runbook.

      - alert: FastpathDuplicateStopped
        expr: fastpath_duplicate_stopped == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} does not serve, because another process has its id.
          description: >-
            One of the two runs on a copy of the other's data folder. Do not restart this one.
            Follow "A node runs twice" in the runbook.

      - alert: FastpathAnotherClusterCalls
        expr: fastpath_foreign_cluster_calling == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Nodes of another cluster keep calling the Fastpath node {{ $labels.instance }}.
          description: >-
            That cluster misses a node at this address, and its clients may write to this one.
            Follow "Another cluster calls" in the runbook.

      - alert: FastpathEmptyClusterStopped
        expr: fastpath_foreign_cluster_stopped == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The Fastpath node {{ $labels.instance }} has made a second, empty cluster, and does not serve.
          description: >-
            It has probably lost its disk, and started without seeds. Its earlier cluster lacks a node.
            Follow "Another cluster calls" in the runbook.

      - alert: FastpathClockOff
        expr: abs(fastpath_clock_offset_seconds) > 0.5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            The clock of the Fastpath node {{ $labels.instance }} is {{ $value | humanizeDuration }} from
            the other nodes' clocks.
          description: >-
            A node with a wrong clock leads only as a last resort. Follow "Wrong clocks" in the runbook.

      - alert: FastpathLogTimeAhead
        expr: max by (job) (fastpath_log_time_ahead_seconds) > 5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The log time of {{ $labels.job }} is {{ $value | humanizeDuration }} ahead of its clocks.
          description: >-
            If the clocks are right, items expire that much too early, and new ones may vanish at once.
            Follow "Wrong clocks" in the runbook.

      - alert: FastpathLogTimeBehind
        expr: max by (job) (fastpath_log_time_behind_seconds) > 5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The log time of {{ $labels.job }} is {{ $value | humanizeDuration }} behind its clocks.
          description: >-
            Either the clocks have jumped ahead, or items expire that much too late. Do not stop most
            nodes at once: they would believe their clocks. Follow "Wrong clocks" in the runbook.

      - alert: FastpathOverloaded
        expr: >-
          sum by (job) (rate(fastpath_requests_overloaded_total[5m])) > 1
          unless on (job) job:fastpath_cluster_outage
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Fastpath refuses {{ $value | humanize }} requests a second of {{ $labels.job }},
            because it has more than it can do.
          description: >-
            The refused requests had no effect, and clients try them again. Look at the dashboard for
            what has grown, and for a node that is slower than the others.

      - alert: FastpathThrottled
        expr: sum by (job, table, kind, budget) (rate(fastpath_table_throttled_requests_total[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Fastpath throttles {{ $value | humanize }} {{ $labels.kind }}s a second of the table
            {{ $labels.table }}, which are over the {{ $labels.budget }}'s budget.
          description: >-
            The requests had no effect, and the nodes are not overloaded. Raise the budget, or find
            the client that has grown. Follow "Throttled requests" in the runbook.

      # Only gateways see the reads of a row that is set aside, and only relays see native clients. A
      # takeover by another daemon ends before this fires.
      - alert: FastpathFreshReadsFail
        expr: >-
          (
            sum by (job, reason) (rate(fastpath_gateway_not_fresh_total[2m])) > 0
            or sum by (job, reason) (rate(fastpath_barriers_failed_total[2m])) > 0
          )
          unless on (job) job:fastpath_outage
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Fresh reads of {{ $labels.job }} have failed for 5 minutes, with the reason {{ $labels.reason }}.
          description: >-
            Programs get NotFreshException or NOT_FRESH, and those that then use SQL load PostgreSQL.
            Eventual reads and writes go on. Follow "Fresh reads fail" in the runbook.

      - alert: FastpathArchiveBehind
        expr: >-
          max by (job, table) (fastpath_archive_window_seconds)
          unless min by (job, table) (fastpath_archive_age_seconds) <= 120
          unless on (job) job:fastpath_cluster_outage
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The table {{ $labels.table }} of {{ $labels.job }} cannot be restored to any of the last two minutes.
          description: >-
            Its archive is behind, or has no first backup yet. Clients are not affected.
            Follow "An archive is behind" in the runbook.

      - alert: FastpathArchiveTrouble
        expr: >-
          sum by (job) (fastpath_archive_warnings) > 0
          unless on (job) job:fastpath_cluster_outage
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An archive, backup, restore, export or import of {{ $labels.job }} is in trouble.
          description: >-
            A node lacks the archives' folder, cannot read or write a file, or has met another history.
            Or a job of DynamoDB's API has failed, or has exported to an unlisted bucket.
            `fastpath cluster status` names the table and the cause.

      - alert: FastpathArchiveGap
        expr: sum by (job) (increase(fastpath_archive_gaps_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: An archive of {{ $labels.job }} has lost changes, so some times cannot be restored.
          description: >-
            A journal was trimmed before its changes were archived, the clocks were wrong, or a file is missing
            or damaged. The archive goes on from a new backup. `fastpath backup windows` shows what remains.

      - alert: FastpathCertificateExpires
        expr: (fastpath_tls_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The certificate of the Fastpath node {{ $labels.instance }} ends within 14 days.
          description: >-
            From its end on, clients and other nodes refuse this node. Renew the certificate with
            make-certs, and copy it over the old file. No restart is needed.

      - alert: FastpathTlsFilesUnusable
        expr: fastpath_tls_files_unusable == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The Fastpath node {{ $labels.instance }} cannot use its changed TLS files.
          description: >-
            It goes on with the earlier files, so it misses new revocations, and it would not start
            again. `fastpath cluster status` names the file and its problem.

      - alert: FastpathHostsUnsafe
        expr: max by (job) (fastpath_host_problems) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The cluster {{ $labels.job }} might not survive the loss of one machine.
          description: >-
            `fastpath cluster status` names the machine and its groups. Add nodes on other machines.
            If machines are clones with the same id, give each its own node.host.
