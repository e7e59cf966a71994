# Alerts for Prometheus, over the metrics of proxies and storage nodes. In its settings:
#     rule_files: [/usr/share/quorate/alerts.yaml]
# The jobs that scrape them may have any name, but each cluster needs its own (monitoring.md).
# In Kubernetes a target has labels such as `namespace`, and Prometheus then renames those of a
# metric to `exported_namespace`. The rules allow for both.
groups:
  - name: quorate
    rules:
      # All other rules need metrics, and a process that is down has none.
      - alert: QuorateAllProxiesDown
        expr: >-
          count by (job) (up == 0 and on (job, instance) last_over_time(quo_open[7d]))
          unless on (job) quo_open or on () absent(quo_open)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus reaches no proxy of Quorate{{ with $labels.job }} in job {{ . }}{{ end }}"
          description: "Clients probably reach none either. See `systemctl status quorate-proxy` on their machines."
      - alert: QuorateProcessDown
        expr: >-
          up == 0 and on (job, instance)
          (last_over_time(quo_open[7d]) or last_over_time(quorate_node_open[7d]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}, a proxy or node of Quorate, does not answer Prometheus"
          description: "See `systemctl status 'quorate-*'` on its machine. If it is gone for good, remove the target."
      - alert: QuorateLacksQuorum
        expr: quo_namespace_partitions_lacking_quorum > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: strong requests for {{ or $labels.exported_namespace $labels.namespace }} fail in {{ $value }} partitions"
          description: "This proxy cannot reach enough nodes. `quorate status` names the missing ones."
      - alert: QuorateNodeAway
        expr: quo_node_connections == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ or $labels.exported_node $labels.node }} does not answer {{ $labels.instance }}"
          description: "The cluster works without one node. See `systemctl status quorate-node` on its machine."
      - alert: QuorateNodeTakesNoWrites
        expr: quorate_node_writable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} accepts no writes"
          description: "Its disk is full or has failed; storage.failed in its log says which."
      - alert: QuorateNodeDoesNotVote
        expr: sum by (job, instance) (quorate_node_partitions_not_voting) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not vote in quorums"
          description: "It may lack writes, and copies them from other nodes. Its /readyz says what it waits for."
      - alert: QuorateDiskFills
        expr: quorate_node_disk_free_bytes / quorate_node_disk_bytes < 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left"
          description: "With a full disk it accepts no writes. Give it a larger disk, or delete keys."
      - alert: QuorateDiskSlow
        expr: quorate_node_disk_slow == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "Check the disk and what else uses it. Stop no other node meanwhile: writes would time out."
      - alert: QuorateNodeSlow
        expr: max by (job, node) (quo_node_slow) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} answers slowly"
          description: "Look at its load, its disk and its network. Stop no other node meanwhile."
      - alert: QuorateProxySlow
        expr: max by (job, proxy) (quo_proxy_slow) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Proxy {{ $labels.proxy }} answers slowly"
          description: "Look at its load and its network. Send its clients to other proxies meanwhile."
      - alert: QuorateDiskDamaged
        expr: quorate_node_damaged_tables == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a damaged table that it cannot repair"
          description: "Run `quorate status`, which says whether its store may be moved aside."
      - alert: QuorateReplicasDiffer
        expr: quorate_node_unequal_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not been equal with another node for an hour"
          description: "Nodes compare their data every minute, so one of the two is down or overloaded."
      - alert: QuorateBreaksPromise
        expr: increase(quo_audit_violations_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has given an answer that shows less than its level promises"
          description: "audit.violation in its log names the key. See deploy/docs/reference/trouble.md, unless data was given up on purpose."
      - alert: QuorateClocksDiffer
        expr: abs(quo_node_clock_offset_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ or $labels.exported_node $labels.node }} and {{ $labels.instance }} differ by {{ $value }} s"
          description: "Above 5 s writes are refused. See `timedatectl` on both machines."
      - alert: QuorateCertificateEnds
        expr: >-
          quo_tls_certificate_expires_seconds - time() < 30 * 86400
          or quo_links_certificate_expires_seconds - time() < 30 * 86400
          or quorate_node_certificate_expires_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "deploy/docs/reference/tls.md says how to renew certificates."
      - alert: QuorateRefusesMap
        expr: quo_partitions_refusing_map > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has an older cluster map than the nodes"
          description: "map.not_taken in its log says why it does not take the newer one."
      - alert: QuorateCannotBeChanged
        expr: quo_cluster_state_unavailable_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot change the cluster: etcd is in the way"
          description: "Reads and writes go on. `quorate status` says what is wrong with etcd."
      - alert: QuorateErrors
        expr: >-
          sum by (job, instance) (rate(quo_http_responses_total{code=~"5.."}[5m]))
          / sum by (job, instance) (rate(quo_http_responses_total[5m])) > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} answers {{ $value | humanizePercentage }} of requests with 5xx"
          description: "`quorate status` says what is missing; the answers themselves name the cause."
      - alert: QuorateNamespaceOverloaded
        expr: >-
          sum by (job, namespace, exported_namespace) (rate(quo_namespace_requests_total{result=~"overloaded|delayed"}[2m]))
          / sum by (job, namespace, exported_namespace) (rate(quo_namespace_requests_total[2m])) > 0.01
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanizePercentage }} of the requests for {{ or $labels.exported_namespace $labels.namespace }} are turned away or wait long"
          description: "`quorate top` shows the busiest namespaces and keys. Send less, or add proxies and nodes."
      - alert: QuorateNamespaceFails
        expr: >-
          sum by (job, namespace, exported_namespace) (rate(quo_namespace_requests_total{result="failed"}[2m]))
          / sum by (job, namespace, exported_namespace) (rate(quo_namespace_requests_total[2m])) > 0.01
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanizePercentage }} of the requests for {{ or $labels.exported_namespace $labels.namespace }} fail"
          description: "Lines of batches count too. `quorate status` says what is missing."
      # If you make incremental backups, put a little more than their interval in place of the 15 minutes.
      - alert: QuorateChangesReachShort
        expr: quorate_node_changes_reach_seconds < 15 * 60 and quorate_node_changes_trimmed_total > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The list of changes on {{ $labels.instance }} reaches back only {{ $value | humanizeDuration }}"
          description: "Followers and incremental backups that are further behind must start again. Raise changes_bytes."
      - alert: QuoratePositionsTooOld
        expr: sum by (job) (increase(quo_positions_too_old_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a follower, mirror or incremental backup has had to start again"
          description: "If it was further behind than quorate_node_changes_reach_seconds, raise changes_bytes."
      - alert: QuorateNamespaceClosed
        expr: max by (job, namespace, exported_namespace) (quo_namespace_closed{by="restore"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ or $labels.exported_namespace $labels.namespace }} is closed for a restore, and clients get 503"
          description: "If the restore was interrupted, run it again. `quorate namespace open` serves the data as it is."
      - alert: QuorateQuotaFills
        expr: max by (job, namespace, exported_namespace) (quo_namespace_bytes / quo_namespace_bytes_max) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ or $labels.exported_namespace $labels.namespace }} uses {{ $value | humanizePercentage }} of its quota"
          description: "Beyond it, its writes get 507. Delete keys, or raise it with `quorate namespace set --bytes-max`."
      - alert: QuorateProxiesDiffer
        expr: >-
          count by (job) (count by (job, session_key) (quo_security_info)) > 1
          or max by (job) (count by (job, access_group) (count by (job, access_group, access) (quo_security_info))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The proxies of {{ $labels.job }} have different access files or session keys"
          description: "A removed token may still work, or sessions may fail. `quorate status` names the proxies."
      - alert: QuorateTokensInDoubt
        expr: quo_tokens_trouble == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} may accept a revoked token, or refuse a valid one"
          description: "`quorate status` says why, and what to do."
      - alert: QuorateReloadFailed
        expr: quo_reload_failed == 1 or quorate_node_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last reload of {{ $labels.instance }} did not take effect ({{ $labels.part }})"
          description: "It still uses what it had, and may not start again. `quorate status` says what to do."
      - alert: QuorateOpenToStrangers
        expr: quo_open == 1 or quorate_node_open == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Anybody who reaches a port of {{ $labels.instance }} can read or change data"
          description: "access.open, access.readable or cluster.open in its log says what to do."
      - alert: QuorateBackupOverdue
        expr: min by (job, place) (quo_backup_age_seconds / ignoring (place) group_left () (quo_backup_max_age_seconds > 0)) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: the newest backup ({{ $labels.place }}) is too old"
          description: "`quorate status` says what to do."
      - alert: QuorateBackupFailed
        expr: max by (job) (quo_backup_failed) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a backup or its upload has failed"
          description: "`quorate status` names the machine and the reason."
      # node_exporter reads these two from the files that --metrics names. Their series end when that machine dies, so
      # its last values count for three more days, unless Prometheus has dropped the target and another one has taken
      # over. A time in the future comes from a wrong clock.
      - alert: QuorateBackupOld
        expr: >-
          abs(time() - (quorate_backup_whole_timestamp_seconds or
          (last_over_time(quorate_backup_whole_timestamp_seconds[3d]) and on (job, instance) up == 0) or
          (last_over_time(quorate_backup_whole_timestamp_seconds[3d]) unless on (job, instance) up
          unless on (job, directory) quorate_backup_whole_timestamp_seconds))) > 3 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has made no backup in {{ $labels.directory }} for three hours"
          description: "Check that its machine runs, and see `journalctl -u quorate-backup` there."
      - alert: QuorateMirrorBehind
        expr: >-
          abs(time() - (quorate_mirror_whole_timestamp_seconds or
          (last_over_time(quorate_mirror_whole_timestamp_seconds[3d]) and on (job, instance) up == 0) or
          (last_over_time(quorate_mirror_whole_timestamp_seconds[3d]) unless on (job, instance) up
          unless on (job, namespace, exported_namespace) quorate_mirror_whole_timestamp_seconds))) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The mirror on {{ $labels.instance }} has no whole copy of {{ or $labels.exported_namespace $labels.namespace }} from the last five minutes"
          description: "Unless it is making its first copy, check that its machine runs, and see `journalctl -u quorate-mirror` there."
