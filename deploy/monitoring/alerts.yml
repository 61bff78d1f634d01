# Prometheus alerting rules for DistroKV. etcd's standard rules also work, and largely overlap with these.
groups:
  - name: distrokv
    rules:
      - alert: DistroKVMemberDown
        # Pods that are found by their annotations share a job with all other pods, and carry their labels instead.
        expr: up{job=~".*distrokv.*"} == 0 or up{app_kubernetes_io_name="distrokv"} == 0
        for: 1m
        annotations: { summary: 'Member {{ $labels.instance }} is down or cannot be scraped' }
      # A deleted pod is no longer a target, so it has no `up` series that could be 0.
      - alert: DistroKVAbsent
        expr: absent(up{job=~".*distrokv.*"} or up{app_kubernetes_io_name="distrokv"})
        for: 1m
        annotations: { summary: 'Prometheus finds no DistroKV member: all pods are gone, or the scrape configuration is wrong' }
      - alert: DistroKVClusterGone
        expr: |
          count by (namespace, app_kubernetes_io_instance) (
            count_over_time(up{job=~".*distrokv.*"}[1d]) or count_over_time(up{app_kubernetes_io_name="distrokv"}[1d])
          )
          unless count by (namespace, app_kubernetes_io_instance) (up{job=~".*distrokv.*"} or up{app_kubernetes_io_name="distrokv"})
        for: 1m
        annotations: { summary: 'All pods of {{ $labels.namespace }}/{{ $labels.app_kubernetes_io_instance }} have disappeared' }
      - alert: DistroKVNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        annotations:
          { summary: 'Member {{ $labels.instance }} has no leader and cannot serve writes: it is partitioned, or quorum is lost' }
      - alert: DistroKVMemberUnfit
        expr: distrokv_unfit{problem="isolated"} == 1
        for: 1m
        labels: { problem: isolated }
        annotations:
          summary: 'Member {{ $labels.instance }} cannot reach the leader or a majority of the members: check that they are running, and the network between them'
      - alert: DistroKVMemberUnfit
        expr: distrokv_unfit{problem="lagging"} == 1
        for: 1m
        labels: { problem: lagging }
        annotations:
          summary: 'Member {{ $labels.instance }} is behind with applying the log: check its disk, its CPU and its link to the leader'
      - alert: DistroKVMemberUnfit
        expr: distrokv_unfit{problem="starved"} == 1
        for: 1m
        labels: { problem: starved }
        annotations:
          summary: 'Member {{ $labels.instance }} is starved of CPU: raise its CPU limit, or move other work off its host'
      - alert: DistroKVMemberUnfit
        expr: distrokv_unfit{problem="stalled-disk"} == 1
        for: 1m
        labels: { problem: stalled-disk }
        annotations:
          summary: 'Member {{ $labels.instance }} has a stalled disk: check or replace the disk'
      - alert: DistroKVMemberUnfit
        expr: distrokv_unfit{problem="stalled-quorum"} == 1
        for: 1m
        labels: { problem: stalled-quorum }
        annotations:
          summary: 'Member {{ $labels.instance }} cannot commit writes: start the other members that are down, and check the disks of the rest'
      - alert: DistroKVMemberError
        expr: distrokv_problem{problem="error"} == 1
        for: 10m
        annotations:
          summary: 'Member {{ $labels.instance }} reports an error: run "distrokv status --cluster" for the cause and the remedy'
      # Another member still reaches the peer, so it is not down.
      - alert: DistroKVLinkBroken
        expr: etcd_network_active_peers == 0 and on (Remote) etcd_network_active_peers == 1
        for: 5m
        annotations:
          summary: 'Member {{ $labels.instance }} cannot reach {{ $labels.Remote }}: check that both ends are running, and the network between their peer ports'
      - alert: DistroKVCertificateExpires
        expr: distrokv_certificate_expiring == 1
        annotations: { summary: 'The certificate in {{ $labels.file }} of {{ $labels.instance }} is about to expire' }
      - alert: DistroKVClockOffset
        expr: abs(distrokv_peer_clock_offset_seconds) > 1
        for: 10m
        annotations: { summary: 'The clock of {{ $labels.instance }} differs from that of a peer by more than a second' }
      - alert: DistroKVVoterAbsent
        expr: distrokv_membership_absent_voters > 0
        annotations: { summary: 'Member {{ $labels.instance }} has not reached a voter for over 5 minutes: run distrokv status' }
      - alert: DistroKVResizeStuck
        expr: distrokv_membership_voters != distrokv_membership_desired_members
        for: 30m
        annotations: { summary: 'The cluster of {{ $labels.instance }} has not reached its desired size: run distrokv status' }
      - alert: DistroKVDiskFull
        expr: distrokv_disk_full == 1
        annotations:
          summary: 'Member {{ $labels.instance }} has a full disk: delete keys ("distrokv del") and compact ("distrokv compact"), or free disk space'
      - alert: DistroKVQuotaReached
        expr: distrokv_problem{problem="quota"} == 1
        annotations:
          summary: 'Member {{ $labels.instance }} has reached its storage quota: delete keys ("distrokv del") and compact ("distrokv compact"), or raise --quota-backend-bytes'
      - alert: DistroKVNospaceAlarm
        expr: etcd_debugging_server_alarms{alarm_type="NOSPACE"} == 1
        for: 5m
        annotations:
          summary: 'Member {{ $labels.server_id }} has a NOSPACE alarm: make room on its disk and in its quota, and run "distrokv alarm disarm" if the alarm stays'
      - alert: DistroKVCorruptAlarm
        expr: etcd_debugging_server_alarms{alarm_type="CORRUPT"} == 1
        annotations:
          summary: 'Member {{ $labels.server_id }} has a CORRUPT alarm: members never raise it, so find out which client did, and then run "distrokv alarm disarm"'
      - alert: DistroKVDiskFilling
        expr: predict_linear(distrokv_disk_free_bytes[6h], 86400) < 0
        for: 30m
        annotations: { summary: 'The disk of {{ $labels.instance }} is predicted to be full within 24 hours' }
      - alert: DistroKVDamaged
        expr: distrokv_damaged == 1
        for: 2m
        annotations:
          summary: 'Member {{ $labels.instance }} has corrupt data: run "distrokv status --cluster" for the cause and the remedy'
      - alert: DistroKVBackupLoss
        expr: increase(distrokv_backup_losses_total[1h]) > 0
        annotations: { summary: 'Member {{ $labels.instance }} found a backup object missing or corrupt: run distrokv backup verify' }
      - alert: DistroKVBackupFails
        expr: increase(distrokv_backup_failures_total[10m]) > 5
        annotations: { summary: 'Member {{ $labels.instance }} cannot write to the backup target: check its log' }
      - alert: DistroKVBackupOld
        expr: distrokv_backup_age_seconds > 60
        for: 1m
        annotations: { summary: 'The backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind: run distrokv status' }
      - alert: DistroKVQuotaNear
        expr: etcd_mvcc_db_total_size_in_bytes > 0.8 * etcd_server_quota_backend_bytes
        for: 10m
        annotations:
          {
            summary: 'Member {{ $labels.instance }} uses over 80% of its storage quota: compact the history, delete keys, or raise --quota-backend-bytes',
          }
      - alert: DistroKVLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[1h]) > 3
        annotations:
          {
            summary: 'Member {{ $labels.instance }} saw more than 3 leader changes in an hour: check disk latency, the network and CPU load',
          }
      - alert: DistroKVSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        annotations: { summary: 'The p99 WAL fsync latency of {{ $labels.instance }} exceeds 500 ms' }
      - alert: DistroKVSlowMember
        expr: distrokv_slow_member == 1
        for: 5m
        annotations: { summary: 'The disk of member {{ $labels.member }} is much slower than those of its peers' }
      - alert: DistroKVSlowNetwork
        expr: histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[5m])) > 0.15
        for: 10m
        annotations: { summary: 'The p99 round-trip time from {{ $labels.instance }} to a peer exceeds 150 ms' }
      - alert: DistroKVStalls
        expr: increase(distrokv_event_loop_stalls_total[10m]) > 10
        annotations:
          { summary: 'The event loop of {{ $labels.instance }} stalled more than 10 times in 10 minutes: check for CPU starvation' }
