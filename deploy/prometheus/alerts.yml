# Alert rules for Moldau. docs/operate/runbook.md says what to do about each.
# They assume one Prometheus job for each cluster, scraped at least every 30 s.
groups:
  - name: moldau-availability
    rules:
      - alert: MoldauNodeDown
        expr: up == 0 and on (job, instance) last_over_time(moldau_node_info[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes"
          runbook: docs/operate/runbook.md#moldaunodedown
      - alert: MoldauNodeNotReady
        expr: moldau_node_ready == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready"
          runbook: docs/operate/runbook.md#moldaunodenotready
      - alert: MoldauNoActiveController
        expr: >-
          sum by (job) (moldau_controller_active) != 1
          or (count by (job) (moldau_node_info) unless count by (job) (moldau_controller_active))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster does not have exactly one active controller"
          runbook: docs/operate/runbook.md#moldaunoactivecontroller
      - alert: MoldauOfflinePartitions
        expr: max by (job) (moldau_cluster_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader"
          runbook: docs/operate/runbook.md#moldauofflinepartitions
      - alert: MoldauBrokerFenced
        expr: max by (job) (moldau_cluster_brokers{state="fenced"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} brokers are fenced"
          runbook: docs/operate/runbook.md#moldaubrokerfenced
      - alert: MoldauUnstableQuorum
        expr: max by (job) (changes(moldau_quorum_epoch[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: "The controller quorum keeps electing leaders"
          runbook: docs/operate/runbook.md#moldauunstablequorum
      - alert: MoldauMetadataLag
        expr: moldau_metadata_applied_offset + 1 < on (job) group_left max by (job) (moldau_quorum_high_watermark offset 1m)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than a minute behind the metadata log"
          runbook: docs/operate/runbook.md#moldaumetadatalag
  - name: moldau-replication
    rules:
      - alert: MoldauUnderMinISR
        expr: sum by (job) (moldau_under_min_isr_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have too few in-sync replicas for writes"
          runbook: docs/operate/runbook.md#moldauunderminisr
      - alert: MoldauUnderReplicatedPartitions
        expr: sum by (job) (moldau_under_replicated_partitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions lack an in-sync replica"
          runbook: docs/operate/runbook.md#moldauunderreplicatedpartitions
      - alert: MoldauISRFlapping
        expr: sum by (job) (increase(moldau_controller_isr_shrinks_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Replicas keep dropping out of sync"
          runbook: docs/operate/runbook.md#moldauisrflapping
      - alert: MoldauUncleanLeaderElection
        expr: sum by (job) (increase(moldau_controller_unclean_leader_elections_total[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "A replica that was not in sync became a leader"
          runbook: docs/operate/runbook.md#moldauuncleanleaderelection
      - alert: MoldauMovesNotFinishing
        expr: max by (job) (moldau_cluster_moving_partitions) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "Partitions have been moving for six hours"
          runbook: docs/operate/runbook.md#moldaumovesnotfinishing
  - name: moldau-disks
    rules:
      - alert: MoldauLogDirectoryOffline
        expr: moldau_log_dir_offline == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has failed"
          runbook: docs/operate/runbook.md#moldaulogdirectoryoffline
      - alert: MoldauReplicasSetAside
        expr: moldau_replicas_set_aside > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has set aside {{ $value }} replicas"
          runbook: docs/operate/runbook.md#moldaureplicassetaside
      - alert: MoldauDiskStalled
        expr: moldau_disk_stalled == 1
        labels: {severity: critical}
        annotations:
          summary: "A disk of {{ $labels.instance }} does not respond"
          runbook: docs/operate/runbook.md#moldaudiskstalled
      - alert: MoldauDiskFull
        expr: moldau_log_dir_full == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is full"
          runbook: docs/operate/runbook.md#moldaudiskfull
      - alert: MoldauDiskSpaceLow
        expr: moldau_log_dir_available_bytes / moldau_log_dir_capacity_bytes < 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
          runbook: docs/operate/runbook.md#moldaudiskspacelow
      - alert: MoldauDiskFilling
        expr: moldau_log_dir_time_until_full_seconds < 24 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} will be full in {{ $value | humanizeDuration }}"
          runbook: docs/operate/runbook.md#moldaudiskfilling
      - alert: MoldauSlowFsync
        expr: histogram_quantile(0.99, rate(moldau_fsync_duration_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Syncs in {{ $labels.dir }} on {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          runbook: docs/operate/runbook.md#moldauslowfsync
  - name: moldau-clients
    rules:
      - alert: MoldauConsumerLag
        # A group without members on a linked topic runs on the source.
        expr: >-
          max by (job, group, topic) (moldau_group_lag_seconds) > 300
          unless on (job, group, topic) (
            moldau_group_lag_seconds and on (job, topic) moldau_link_lag_seconds and on (job, group) moldau_group_members == 0
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind on {{ $labels.topic }}"
          runbook: docs/operate/runbook.md#moldauconsumerlag
      - alert: MoldauGroupMissedRecords
        expr: |
          max by (job, group, topic, reason) (moldau_group_missed_records)
          unless max by (job, group, topic, reason) (moldau_group_missed_records)
          <= max by (job, group, topic, reason) (moldau_group_missed_records offset 1h)
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} has missed records of {{ $labels.topic }} ({{ $labels.reason }})"
          runbook: docs/operate/runbook.md#moldaugroupmissedrecords
      - alert: MoldauGroupRebalancing
        expr: max by (job, group) (changes(moldau_group_epoch[5m])) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} keeps rebalancing"
          runbook: docs/operate/runbook.md#moldaugrouprebalancing
      - alert: MoldauHangingTransaction
        expr: max by (job, topic) (moldau_topic_stable_offset_stall_seconds) > 1200
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "An open transaction blocks consumers of {{ $labels.topic }}"
          runbook: docs/operate/runbook.md#moldauhangingtransaction
      - alert: MoldauDeadLettersStuck
        expr: moldau_queue_records{state="awaiting_dead_letter"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write the dead letters of a share group"
          runbook: docs/operate/runbook.md#moldaudeadlettersstuck
      - alert: MoldauQueueMissedRecords
        expr: >-
          increase(moldau_queue_missed_records_total[15m]) > 0
          or (moldau_queue_missed_records_total > 0 unless moldau_queue_missed_records_total offset 15m)
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.group }} has missed records: {{ $labels.cause }}"
          runbook: docs/operate/runbook.md#moldauqueuemissedrecords
      - alert: MoldauQueueStalled
        expr: moldau_queue_stalled_partitions{cause=~"delays|transaction"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.group }} holds back records because of {{ $labels.cause }}"
          runbook: docs/operate/runbook.md#moldauqueuestalled
      - alert: MoldauCoordinatorNotLoaded
        expr: moldau_coordinator_partitions{state!="active"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.coordinator }} coordinator on {{ $labels.instance }} has partitions that are {{ $labels.state }}"
          runbook: docs/operate/runbook.md#moldaucoordinatornotloaded
      - alert: MoldauRequestErrors
        expr: >-
          sum by (job, api) (rate(moldau_request_errors_total{origin="client", api=~"Produce|Fetch", error!="CONNECTION_CLOSED"}[5m]))
          / sum by (job, api) (rate(moldau_request_duration_seconds_count{origin="client"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of {{ $labels.api }} requests fail"
          runbook: docs/operate/runbook.md#moldaurequesterrors
      - alert: MoldauSlowProduce
        expr: histogram_quantile(0.99, rate(moldau_request_duration_seconds_bucket{api="Produce", origin="client"}[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Produce requests to {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          runbook: docs/operate/runbook.md#moldauslowproduce
  - name: moldau-tiered-storage
    rules:
      - alert: MoldauBucketFailing
        expr: moldau_bucket_failing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the bucket of tiered storage"
          runbook: docs/operate/runbook.md#moldaubucketfailing
      - alert: MoldauTieredTopicFailing
        expr: moldau_remote_failing_replicas > 0 unless on (job, instance) moldau_bucket_failing == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Tiered storage fails for topic {{ $labels.topic }} on {{ $labels.instance }}"
          runbook: docs/operate/runbook.md#moldautieredtopicfailing
      - alert: MoldauUploadsFallingBehind
        expr: moldau_remote_copy_lag_bytes > 2^30 and moldau_remote_copy_lag_segments >= 3 and delta(moldau_remote_copy_lag_segments[1h]) > 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize1024 }}B of topic {{ $labels.topic }} wait for upload on {{ $labels.instance }}"
          runbook: docs/operate/runbook.md#moldauuploadsfallingbehind
      - alert: MoldauLocalSegmentsHeld
        expr: moldau_remote_held_partitions > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Uploaded segments of topic {{ $labels.topic }} cannot leave the disks"
          runbook: docs/operate/runbook.md#moldaulocalsegmentsheld
  - name: moldau-backup
    rules:
      - alert: MoldauBackupOverdue
        expr: max by (job) (moldau_backup_overdue) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The backup has no recent restore point, or none at all"
          runbook: docs/operate/runbook.md#moldaubackupoverdue
  - name: moldau-links
    rules:
      - alert: MoldauLinkSourceUnreachable
        expr: max by (job, link) (moldau_link_source_reachable) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} cannot read its source"
          runbook: docs/operate/runbook.md#moldaulinksourceunreachable
      - alert: MoldauLinkTopicStopped
        expr: max by (job, link) (moldau_link_topics{state="stopped"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} has stopped copying {{ $value }} topics"
          runbook: docs/operate/runbook.md#moldaulinktopicstopped
      - alert: MoldauLinkTopicFailing
        expr: >-
          (
            sum by (job, link) (moldau_link_failing_partitions) > 0
            or max by (job, link) (moldau_link_topics{state="failing"}) > 0
          ) unless on (job, link) moldau_link_source_reachable == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Link {{ $labels.link }} fails to copy some topics"
          runbook: docs/operate/runbook.md#moldaulinktopicfailing
      - alert: MoldauLinkLag
        expr: >-
          max by (job, link) (
            moldau_link_lag_seconds > 300 unless on (job, link, topic) moldau_link_halted_partitions > 0
          ) unless on (job, link) moldau_link_source_reachable == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} is {{ $value | humanizeDuration }} behind its source"
          runbook: docs/operate/runbook.md#moldaulinklag
      - alert: MoldauLinkPaused
        expr: >-
          max by (job, link) (moldau_link_paused) == 1
          or max by (job, link) (moldau_link_topics{state="paused"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} or some of its topics have been paused for an hour"
          runbook: docs/operate/runbook.md#moldaulinkpaused
      - alert: MoldauLinkCommandUnfinished
        expr: max by (job, link, state) (moldau_link_topics{state=~"promoting|failing-over|reversing"}) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} topics of link {{ $labels.link }} are still {{ $labels.state }}"
          runbook: docs/operate/runbook.md#moldaulinkcommandunfinished
      - alert: MoldauLinkTopicsSkipped
        expr: max by (job, link) (moldau_link_skipped_topics) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} does not copy {{ $value }} topics that it selects"
          runbook: docs/operate/runbook.md#moldaulinktopicsskipped
      - alert: MoldauLinkNotFollowing
        expr: >-
          (
            max by (job, link, kind) (moldau_link_sync_age_seconds) > 300
            or max by (job, link, kind) (moldau_link_sync_held) > 0
          ) unless on (job, link) moldau_link_source_reachable == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Some {{ $labels.kind }} do not follow the source of link {{ $labels.link }}"
          runbook: docs/operate/runbook.md#moldaulinknotfollowing
      - alert: MoldauLinkSourceWritten
        expr: max by (job, link, topic) (moldau_link_stray_offsets) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The source of {{ $labels.topic }} has {{ $value }} offsets that are not here"
          runbook: docs/operate/runbook.md#moldaulinksourcewritten
  - name: moldau-process
    rules:
      - alert: MoldauFileLimit
        expr: process_open_fds / process_max_fds > 0.95 and on (job, instance) moldau_node_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has nearly as many files open as it may"
          runbook: docs/operate/runbook.md#moldaufilelimit
      - alert: MoldauCertificateExpiring
        expr: moldau_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.store }} of listener {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days"
          runbook: docs/operate/runbook.md#moldaucertificateexpiring
      - alert: MoldauCertificateReloadFailing
        expr: moldau_tls_reload_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load the certificate files of listener {{ $labels.listener }}"
          runbook: docs/operate/runbook.md#moldaucertificatereloadfailing
      - alert: MoldauErrorsLogged
        expr: increase(moldau_logged_errors_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has logged errors"
          runbook: docs/operate/runbook.md#moldauerrorslogged
      - alert: MoldauMetricsIncomplete
        expr: moldau_collector_up == 0 or moldau_group_lag_stale_offsets > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Some metrics of {{ $labels.instance }} are missing or stale"
          runbook: docs/operate/runbook.md#moldaumetricsincomplete
