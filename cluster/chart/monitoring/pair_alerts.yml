# Alerts for fastpath-pair, which keeps tables of Fastpath as PostgreSQL's are. prometheus.yml says
# what the jobs are called.
#
# Of a pair's daemons one is active. The others, also one that was active before, count nothing: so
# most rules look only at those whose fastpath_pair_active is 1. A daemon without mappings has only
# the metrics of its tables in SQL.
#
# critical: act now. warning: look at it today. An outage raises one critical alert, as
# node_alerts.yml explains.
groups:
  - name: fastpath-pair
    rules:
      - alert: FastpathPairNotWatched
        expr: absent(up{job=~"fastpath-pair.*"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Prometheus collects no metrics of fastpath-pair, so none of its alerts can fire.
          description: >-
            Add the address of [http] in pair.toml to Prometheus' scrape_configs, in a job whose
            name begins with fastpath-pair. If you have no pair, remove this file of rules.

      - record: job:fastpath_daemons_up
        expr: >-
          sum by (job, installation) (up{job=~"fastpath-pair.*"})
          or on (job) 0 * count by (job, installation) (count_over_time(up{job=~"fastpath-pair.*"}[1h]))

      - alert: FastpathPairOnlyOutdatedDaemons
        expr: min by (job) (fastpath_pair_outdated) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            All daemons of {{ $labels.job }} are outdated, so none takes over, and PostgreSQL keeps
            its log.
          description: >-
            fastpath-pair status names their files. Give them the current mapping file. If theirs is
            the right one, run fastpath-pair use with it. The items then follow that file, and lose the
            rows and attributes that it lacks.

      - alert: FastpathPairNoActiveDaemon
        expr: >-
          job:fastpath_daemons_up
          unless on (job) fastpath_pair_active == 1
          unless on (job) (fastpath_pair_sql_lag_seconds unless fastpath_pair_active)
          unless on (job) ALERTS{alertstate="firing", alertname="FastpathPairOnlyOutdatedDaemons"}
          unless on (job) fastpath_pair_finished == 1
          unless on (job) job:fastpath_cluster_outage
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            No daemon of {{ $labels.job }} {{ if $value }}is active{{ else }}answers{{ end }}, so
            the two stores no longer get each other's changes.
          description: >-
            Look at the log of the service: journalctl -u fastpath-pair. Start it if it does not
            run. If it runs, it is outdated or cannot reach Fastpath, which has the lease. PostgreSQL
            keeps its log for the mappings meanwhile, up to max_slot_wal_keep_size. If its disk has no
            room for that, drop the slot: SELECT pg_drop_replication_slot('fastpath'). The next start
            then copies all rows, and ends each written draft that differs from its column.

      - alert: FastpathPairNotStreaming
        expr: >-
          max by (job) (fastpath_pair_streaming and fastpath_pair_active == 1) == 0
          unless on (job) fastpath_pair_finished == 1
          unless on (job) job:fastpath_cluster_outage
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            PostgreSQL is down, or the daemon of {{ $labels.job }} cannot read its log.
          description: >-
            The daemon's log says why (stream_broken), and what to do: journalctl -u fastpath-pair.
            Fresh reads fail, and drafts wait in Fastpath. Eventual reads and Fastpath's own tables go on.

      - alert: FastpathPairSqlCopiesStopped
        expr: >-
          min by (job) (fastpath_pair_sql_lag_seconds) > 10
          and on (job) increase(fastpath_pair_sql_failures_total[2m]) > 0
          unless on (job) fastpath_pair_active
          unless on (job) job:fastpath_cluster_outage
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            PostgreSQL is down, or the daemon of {{ $labels.job }} cannot renew its SQL copies.
          description: >-
            The daemon's log says why (sql_copies_wait): journalctl -u fastpath-pair. No write to
            Fastpath is lost or waits.

      - record: job:fastpath_pair_stopped
        expr: >-
          count by (job) (ALERTS{alertstate="firing",
          alertname=~"FastpathPair(OnlyOutdatedDaemons|NoActiveDaemon|NotStreaming|SqlCopiesStopped)"})

      # The jobs that an outage of a pair, of its PostgreSQL or of the cluster affects.
      - record: job:fastpath_outage
        expr: >-
          job:fastpath_cluster_outage or job:fastpath_pair_stopped or count by (job) (
            up and on (installation) job:fastpath_daemons_up
            unless on (installation) (job:fastpath_daemons_up unless on (job) job:fastpath_pair_stopped)
          )

      - alert: FastpathPairDaemonDown
        expr: up{job=~"fastpath-pair.*"} == 0 and on (job) fastpath_pair_active == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The daemon {{ $labels.instance }} of {{ $labels.job }} does not answer.
          description: >-
            Another daemon is active, but this one could not take over from it. Look at its log, and
            start it: journalctl -u fastpath-pair.

      - alert: FastpathPairHeldDrafts
        expr: >-
          max by (job) (fastpath_pair_drafts_held) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.job }} has ended drafts whose rows were replaced, migrated or moved.
          description: >-
            fastpath-pair owed --ended prints the drafts. Write the values that belong to the new rows
            with --write, and delete the others for good with --discard.

      # A daemon that keeps ending is active too briefly for one alert above, and too often for another.
      - alert: FastpathPairSlotInactive
        expr: >-
          job:fastpath_daemons_up
          unless on (job) fastpath_pair_streaming == 1
          unless on (job) fastpath_pair_finished == 1
          unless on (job) (fastpath_pair_sql_lag_seconds unless fastpath_pair_active)
          unless on (job) job:fastpath_outage
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The daemons of {{ $labels.job }} keep ending or losing their lease, and for 5 minutes none
            has read PostgreSQL's log.
          description: >-
            Their log says why: journalctl -u fastpath-pair. PostgreSQL keeps its log meanwhile, until
            max_slot_wal_keep_size is reached. Then the slot is lost, and all rows are copied again.

      - alert: FastpathPairSlotNearlyLost
        expr: >-
          max by (job) (
            (
              fastpath_pair_wal_retained_bytes
                / (fastpath_pair_wal_retained_bytes + (fastpath_pair_wal_left_bytes > 0))
              or clamp_max(fastpath_pair_wal_status >= 2, 1)
            )
            and fastpath_pair_active == 1
          ) > 0.75
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            PostgreSQL keeps {{ $value | humanizePercentage }} of the log that it may keep for {{
            $labels.job }}. At 100 % the replication slot is lost.
          description: >-
            A lost slot means that all rows are copied again. Raise max_slot_wal_keep_size, if
            PostgreSQL's disk has room: ALTER SYSTEM SET max_slot_wal_keep_size = '100GB', then
            SELECT pg_reload_conf(). After that find out why so much is kept: see what
            FastpathPairFarBehind and FastpathPairLogHeld say to do.

      - alert: FastpathPairSlotNotReserved
        expr: >-
          max by (job) (fastpath_pair_wal_status and fastpath_pair_active == 1) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            PostgreSQL keeps more log for {{ $labels.job }} than max_wal_size provides for.
          description: >-
            The wal_status of the replication slot is no longer "reserved". See in
            pg_replication_slots which it is: "extended" takes disk space, and "unreserved" means that
            the slot is about to be lost. If the pair is busy copying or catching up, this passes by
            itself. Otherwise see what FastpathPairFarBehind and FastpathPairLogHeld say to do.

      - alert: FastpathPairSqlCopyNotCurrent
        expr: >-
          max by (job, table) (fastpath_pair_sql_current) == 0
          unless on (job) job:fastpath_outage
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: >-
            The copy of the table {{ $labels.table }} in PostgreSQL is incomplete or old, so reports
            on it fail, or soon will.
          description: >-
            `fastpath-pair status` names the state and the reason. A first copy, and the catching up
            after an outage, end by themselves. No write to Fastpath is lost or waits.

      - alert: FastpathPairLate
        expr: >-
          max by (job) (fastpath_pair_lag_milliseconds and fastpath_pair_active == 1) / 1000 > 60
          unless on (job) job:fastpath_outage
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Fastpath shows changes of {{ $labels.job }} {{ $value | humanizeDuration }} after
            PostgreSQL has committed them.
          description: >-
            Either a very large transaction is on its way, which passes by itself, or Fastpath takes
            writes more slowly than PostgreSQL commits them. Look at the dashboards: does Fastpath
            refuse writes, or is one of its nodes down?

      - alert: FastpathPairFarBehind
        expr: >-
          max by (job) (fastpath_pair_wal_behind_bytes and fastpath_pair_active == 1) > 1073741824
          unless on (job) job:fastpath_outage
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            PostgreSQL has written {{ $value | humanize1024 }}B of log that {{ $labels.job }} has
            not yet acknowledged.
          description: >-
            Fastpath takes writes more slowly than PostgreSQL commits them, or PostgreSQL is slow to
            decode its log. Look at the dashboards: does Fastpath refuse writes, or is one of its
            nodes down? Large changes of many rows are better made in steps.

      - alert: FastpathPairLogHeld
        expr: >-
          max by (job) (
            (fastpath_pair_wal_retained_bytes - fastpath_pair_wal_behind_bytes)
            and fastpath_pair_active == 1
          ) > 5368709120
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            PostgreSQL keeps {{ $value | humanize1024 }}B of log that {{ $labels.job }} has
            already read, because of an old transaction.
          description: >-
            The log stays until the oldest transaction that was open in it has ended. Find it:
            SELECT pid, usename, xact_start, query FROM pg_stat_activity WHERE backend_xid IS NOT
            NULL ORDER BY xact_start; and SELECT * FROM pg_prepared_xacts. Commit it or roll it back.

      - alert: FastpathPairRowsSetAside
        expr: >-
          max by (job) (fastpath_pair_rows_set_aside and fastpath_pair_active == 1) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            Rows of {{ $labels.job }} that Fastpath cannot hold: {{ $value }}. It does not have their
            latest state.
          description: >-
            fastpath-pair set-aside lists each row with its reason, such as an item of more
            than 400 KB. Change the row in PostgreSQL, or the mapping in pair.toml. The next good
            change of a row clears it.

      - alert: FastpathPairMappingStopped
        expr: >-
          max by (job) (fastpath_pair_mappings_stopped and fastpath_pair_active == 1) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Stopped mappings of {{ $labels.job }}: {{ $value }}. Fastpath's items of these tables get
            older than the rows.
          description: >-
            fastpath-pair status names each mapping, the reason and a remedy. Change the mapping in
            pair.toml or the table. The daemon then copies the rows of the mapping again by itself.
            The other mappings go on.

      - alert: FastpathPairRepairing
        expr: >-
          max by (job) (fastpath_pair_mappings_repairing and fastpath_pair_active == 1) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Mappings of {{ $labels.job }} whose items may be wrong until their rows are copied again:
            {{ $value }}.
          description: >-
            fastpath-pair status shows the reason and the progress. If a copy does not advance, it
            shows the last error, such as an old transaction that PostgreSQL waits for.

      - alert: FastpathPairUnsafe
        expr: >-
          max by (job) (fastpath_pair_warnings and fastpath_pair_active == 1) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.job }} runs with a setting, a table or a mapping file that is not safe.
          description: >-
            fastpath-pair status prints each warning with its remedy.

      - alert: FastpathPairItemsRepaired
        expr: >-
          sum by (job) (increase(fastpath_pair_items_repaired_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Within the last hour items of {{ $labels.job }} differed from their rows, and were
            repaired.
          description: >-
            The daemon's log names the mapping and the first item (items_repaired). Look for the
            cause: a program that writes these attributes, or a change in PostgreSQL that the pair
            cannot see.

      - alert: FastpathPairDiffers
        expr: >-
          max by (job) (fastpath_pair_mappings_differing and fastpath_pair_active == 1) > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            Mappings of {{ $labels.job }} whose items were not as PostgreSQL's rows are, when they
            were last compared: {{ $value }}.
          description: >-
            See what differs: fastpath-pair verify. Look for a program that writes these attributes
            to Fastpath itself; protect = true in the mapping refuses that. Then fastpath-pair
            verify --repair overwrites the items' mapped attributes with PostgreSQL's values, and
            removes them from the mapping's items that have no row.

      # Only for pairs that were there a day ago. A mapping whose rows are copied again counts as not
      # verified, so the best of the day is taken.
      - alert: FastpathPairNotVerified
        expr: >-
          time() - max by (job) (max_over_time(fastpath_pair_verified_timestamp_seconds[1d])) > 86400
          and on (job) count by (job) (count_over_time(up{job=~"fastpath-pair.*"}[1h] offset 1d))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            For more than a day a mapping of {{ $labels.job }} was not compared with its table.
          description: >-
            Raise rows_per_second of [verify] in pair.toml. If that is 0, run fastpath-pair verify
            once a day. fastpath-pair status shows when each mapping was verified, and its last error.

      - alert: FastpathPairStartedAnew
        expr: >-
          max by (job) (fastpath_pair_generation and fastpath_pair_active == 1)
          > min_over_time((max by (job) (fastpath_pair_generation and fastpath_pair_active == 1) > 0)[1h:1m])
        labels:
          severity: warning
        annotations:
          summary: >-
            Within the last hour {{ $labels.job }} lost its place in PostgreSQL's log, and it
            copies all rows again.
          description: >-
            Until a row has been copied, Fastpath may show an old state of it. The daemon's log says
            the reason (all_rows_are_copied_again), and when each mapping is done (mapping_live).
            After a failover of PostgreSQL this is to be expected. If the slot was lost, raise
            max_slot_wal_keep_size.
