# Prometheus alert rules for Strongroom.
#
# One Prometheus may monitor several clusters whose targets have the same names, so each rule groups by
# cluster ID, which also distinguishes a restored cluster from the original. Every node reports the entire
# backup catalog, so one scraped node is enough, provided that it has a leader: an isolated node reports stale data.
#
# Conditions with the same remedy are one alert, with one runbook. Each has its own rule, severity, and delay, and the
# label `condition`.
groups:
  - name: strongroom-cluster
    rules:
      - record: strongroom:leader
        expr: strongroom_node_info and on (job, instance) (strongroom_is_leader == 1)
      - record: strongroom:member_up
        expr: max by (cluster, cluster_id, member) (strongroom_member_up * on (job, instance) group_left (cluster, cluster_id) strongroom:leader)
      # `up` with the labels that the target last reported. The rule carries them forward while it is down.
      - record: strongroom:up
        expr: up * on (job, instance) group_left (cluster, cluster_id, member) topk by (job, instance) (1, strongroom_node_info or on (job, instance) (last_over_time(strongroom:up[1h]) * 0 + 1))
      - alert: StrongroomNoLeader
        expr: max by (cluster, cluster_id) (strongroom_has_leader * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader.
          description: "No scraped node of {{ $labels.cluster }} has a leader. Member and backup alerts do not fire meanwhile."
          runbook_url: "docs/operations/alerts.md#strongroomnoleader"
      - alert: StrongroomNotScraped
        expr: max by (cluster, cluster_id) (strongroom:up) == 0
        for: 1m
        labels: {severity: critical, condition: cluster}
        annotations:
          summary: No node can be scraped.
          description: "No node of {{ $labels.cluster }} can be scraped."
          runbook_url: "docs/operations/alerts.md#strongroomnotscraped"
      - alert: StrongroomNotScraped
        expr: strongroom:up == 0 and on (cluster_id, member) strongroom:member_up == 1
        for: 5m
        labels: {severity: warning, condition: member}
        annotations:
          summary: A member cannot be scraped.
          description: "{{ $labels.member }} of {{ $labels.cluster }} is up, but cannot be scraped."
          runbook_url: "docs/operations/alerts.md#strongroomnotscraped"
      - alert: StrongroomMemberDown
        expr: strongroom:member_up == 0
        for: 2m
        labels: {severity: critical, condition: unreachable}
        annotations:
          summary: A member is down.
          description: "The leader cannot reach {{ $labels.member }} of {{ $labels.cluster }}."
          runbook_url: "docs/operations/alerts.md#strongroommemberdown"
      - alert: StrongroomMemberDown
        # A node that was removed, or has not joined after a restore, is no member, so the rule above does not cover it.
        expr: max by (cluster, cluster_id) ((strongroom_cluster_zones_survivable < strongroom_cluster_zone_failure_tolerance) * on (job, instance) group_left (cluster, cluster_id) strongroom:leader) unless on (cluster_id) strongroom:member_up == 0
        for: 30m
        labels: {severity: critical, condition: missing}
        annotations:
          summary: The cluster has too few voters or zones.
          description: "{{ $labels.cluster }} tolerates {{ $value }} zone failures, which is fewer than its policy requires."
          runbook_url: "docs/operations/alerts.md#strongroommemberdown"
      - alert: StrongroomMemberLagging
        expr: max by (cluster, cluster_id, member) ((strongroom_member_lag_entries and strongroom_member_up == 1 and strongroom_member_caught_up == 0) * on (job, instance) group_left (cluster, cluster_id) strongroom:leader)
        for: 2m
        labels: {severity: warning, condition: member}
        annotations:
          summary: A member is lagging.
          description: "{{ $labels.member }} of {{ $labels.cluster }} is {{ $value }} entries behind the leader."
          runbook_url: "docs/operations/alerts.md#strongroommemberlagging"
      - alert: StrongroomMemberLagging
        # A promotion starts from the most advanced standby of a region.
        expr: min by (cluster, cluster_id, region) (strongroom_standby_lag_seconds * on (job, instance) group_left (cluster, cluster_id) strongroom:leader) > 30
        for: 1m
        labels: {severity: critical, condition: standbys}
        annotations:
          summary: All standbys of a region lack recent writes.
          description: "A promotion of {{ $labels.cluster }} in {{ $labels.region }} would lose the writes of the last {{ $value | humanizeDuration }}."
          runbook_url: "docs/operations/alerts.md#strongroommemberlagging"
      - alert: StrongroomLeaderChanges
        expr: max by (cluster, cluster_id) (increase(strongroom_leader_changes_total[10m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 10
        labels: {severity: warning}
        annotations:
          summary: The leader changes frequently.
          description: "The leader of {{ $labels.cluster }} changed more than 10 times in 10 minutes."
          runbook_url: "docs/operations/alerts.md#strongroomleaderchanges"
      - alert: StrongroomReplicasDiverged
        expr: max by (cluster, cluster_id) ((strongroom_cluster_alarms{alarm="CORRUPT"} > 0 or increase(strongroom_consistency_check_inconclusive_total[1h]) > 0) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info)
        labels: {severity: critical, condition: state}
        annotations:
          summary: Replicas have diverged.
          description: "The members of {{ $labels.cluster }} do not have the same records."
          runbook_url: "docs/operations/alerts.md#strongroomreplicasdiverged"
      - alert: StrongroomReplicasDiverged
        expr: increase(strongroom_raft_log_conflicts_total[10m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0
        labels: {severity: critical, condition: log}
        annotations:
          summary: Members disagree about a committed entry.
          description: "{{ $labels.member }} of {{ $labels.cluster }} has a committed entry that conflicts with another member's. Its log names that member."
          runbook_url: "docs/operations/alerts.md#strongroomreplicasdiverged"
      - alert: StrongroomIssuerFailing
        expr: max by (cluster, cluster_id, issuer) (strongroom_issuer_fetch_failing * on (job, instance) group_left (cluster, cluster_id) strongroom:leader) == 1
        for: 5m
        labels: {severity: warning, condition: fetch}
        annotations:
          summary: The keys of an identity provider cannot be fetched.
          description: "The leader of {{ $labels.cluster }} cannot fetch the keys of {{ $labels.issuer }}."
          runbook_url: "docs/operations/alerts.md#strongroomissuerfailing"
      - alert: StrongroomIssuerFailing
        expr: max by (cluster, cluster_id, issuer) (strongroom_issuer_keys * on (job, instance) group_left (cluster, cluster_id) strongroom:leader) == 0
        for: 2m
        labels: {severity: critical, condition: keys}
        annotations:
          summary: The cluster has no key of an identity provider.
          description: "{{ $labels.cluster }} accepts no token of {{ $labels.issuer }}."
          runbook_url: "docs/operations/alerts.md#strongroomissuerfailing"
      - alert: StrongroomAttackSuspected
        expr: sum by (cluster, cluster_id) (increase(strongroom_logins_failed_total[5m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 20
        labels: {severity: warning, condition: logins}
        annotations:
          summary: Many logins are failing.
          description: "{{ $labels.cluster }} rejected {{ $value | humanize }} logins in 5 minutes."
          runbook_url: "docs/operations/alerts.md#strongroomattacksuspected"
      - alert: StrongroomAttackSuspected
        expr: sum by (cluster, cluster_id, member) (rate(strongroom_client_handshakes_failed_total[5m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 50
        for: 5m
        labels: {severity: warning, condition: connections}
        annotations:
          summary: The client port is being flooded.
          description: "{{ $value }} connections per second fail their handshake on {{ $labels.member }} of {{ $labels.cluster }}."
          runbook_url: "docs/operations/alerts.md#strongroomattacksuspected"
      - alert: StrongroomAttackSuspected
        expr: max by (cluster, cluster_id, member) (strongroom_takeover_unverified * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) == 1
        labels: {severity: critical, condition: takeover}
        annotations:
          summary: A takeover cannot be verified.
          description: "{{ $labels.member }} of {{ $labels.cluster }} ignores a successor that it cannot verify. Either that is forged, or two clusters are serving."
          runbook_url: "docs/operations/alerts.md#strongroomattacksuspected"
      - alert: StrongroomAttackSuspected
        expr: time() - max by (cluster, cluster_id) ((strongroom_access_widened_timestamp_seconds > 0) * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) < 3600
        labels: {severity: warning, condition: widened}
        annotations:
          summary: Access to protected keys was widened.
          description: "A grant or a password for protected keys has taken effect in {{ $labels.cluster }} within the last hour."
          runbook_url: "docs/operations/alerts.md#strongroomattacksuspected"
      - alert: StrongroomAttackSuspected
        expr: max by (cluster, cluster_id) (strongroom_emergency_accesses * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) > 0
        labels: {severity: critical, condition: emergency}
        annotations:
          summary: An administrator has opened a subject without a grant.
          description: "{{ $labels.cluster }} has had {{ $value }} emergency accesses within the last 24 hours."
          runbook_url: "docs/operations/alerts.md#strongroomattacksuspected"
      - alert: StrongroomAttackSuspected
        expr: max by (cluster, cluster_id, identity) (strongroom_subjects_read_ratio * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) > 1
        labels: {severity: warning, condition: mass_read}
        annotations:
          summary: One identity has read unusually many subjects.
          description: "{{ $labels.identity }} has read {{ $value | humanize }} times audit.max_subjects_per_hour in {{ $labels.cluster }}."
          runbook_url: "docs/operations/alerts.md#strongroomattacksuspected"
      - alert: StrongroomAttackSuspected
        expr: max by (cluster, cluster_id) (strongroom_administrators_revoked * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) > 0
        labels: {severity: critical, condition: revoked}
        annotations:
          summary: An administrator is revoked.
          description: "{{ $value }} administrators of {{ $labels.cluster }} are revoked, and cannot cancel pending actions."
          runbook_url: "docs/operations/alerts.md#strongroomattacksuspected"
  - name: strongroom-backups
    rules:
      - record: strongroom:node_with_leader
        expr: strongroom_node_info and on (job, instance) (strongroom_has_leader == 1)
      - alert: StrongroomBackupLate
        # Five backups a day are 4.8 hours apart, so this means two failures in a row.
        expr: time() - (max by (cluster, cluster_id, target) (strongroom_backup_last_success_timestamp_seconds{type=~"full|consolidated"} * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) != 0) > 36000
        for: 5m
        labels: {severity: critical, condition: full}
        annotations:
          summary: A full backup is overdue.
          description: "No full backup of {{ $labels.cluster }} has reached {{ $labels.target }} for {{ $value | humanizeDuration }}."
          runbook_url: "docs/operations/alerts.md#strongroombackuplate"
      - alert: StrongroomBackupLate
        expr: max by (cluster, cluster_id, target) (strongroom_backup_last_success_timestamp_seconds{type="full"} * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) == 0
        for: 30m
        labels: {severity: critical, condition: first}
        annotations:
          summary: A target has no full backup.
          description: "No full backup of {{ $labels.cluster }} has ever reached {{ $labels.target }}."
          runbook_url: "docs/operations/alerts.md#strongroombackuplate"
      - alert: StrongroomBackupLate
        # Use the maximum, because a lagging node underreports.
        expr: max by (cluster, cluster_id, target) (strongroom_backup_lag_seconds * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 300
        for: 5m
        labels: {severity: critical, condition: incremental}
        annotations:
          summary: Recent writes are not backed up.
          description: "{{ $labels.target }} is missing the writes to {{ $labels.cluster }} of the last {{ $value | humanizeDuration }}."
          runbook_url: "docs/operations/alerts.md#strongroombackuplate"
      - alert: StrongroomBackupLate
        # The comparison is with an earlier index, because a witness is always slightly behind while changes keep arriving.
        expr: max by (cluster, cluster_id, kind, witness) ((strongroom_access_witnessed_index < on (job, instance) group_left () (strongroom_access_change_index offset 5m)) * on (job, instance) group_left (cluster, cluster_id) strongroom:leader)
        labels: {severity: warning, condition: access}
        annotations:
          summary: A takeover could undo a change of access.
          description: "The {{ $labels.kind }} {{ $labels.witness }} of {{ $labels.cluster }} has lacked a change of access for 5 minutes."
          runbook_url: "docs/operations/alerts.md#strongroombackuplate"
      - alert: StrongroomBackupFailing
        expr: sum by (cluster, cluster_id, member, target, type, reason) (increase(strongroom_backup_failures_total[1h]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 5
        labels: {severity: warning, condition: errors}
        annotations:
          summary: Backups fail repeatedly.
          description: "Backups ({{ $labels.type }}) from {{ $labels.member }} of {{ $labels.cluster }} to {{ $labels.target }} are failing: {{ $labels.reason }}."
          runbook_url: "docs/operations/alerts.md#strongroombackupfailing"
      - alert: StrongroomBackupFailing
        expr: sum by (cluster, cluster_id, member, target) (increase(strongroom_backup_failures_total{reason=~"rejected|full|not_found"}[1h]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 0
        labels: {severity: critical, condition: rejected}
        annotations:
          summary: A target rejects backups.
          description: "{{ $labels.target }} rejects the uploads of {{ $labels.member }} of {{ $labels.cluster }}. This needs an operator."
          runbook_url: "docs/operations/alerts.md#strongroombackupfailing"
      - alert: StrongroomBackupFailing
        expr: strongroom_audit_segment_check_failed * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0
        for: 30m
        labels: {severity: warning, condition: audit}
        annotations:
          summary: Moved audit entries cannot be checked.
          description: "{{ $labels.member }} of {{ $labels.cluster }} cannot read the audit segments at {{ $labels.target }}."
          runbook_url: "docs/operations/alerts.md#strongroombackupfailing"
      - alert: StrongroomBackupUntested
        expr: min by (cluster, cluster_id, target) (strongroom_restore_test_last_successful * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) == 0
        labels: {severity: critical, condition: failed}
        annotations:
          summary: A full backup failed its restore test.
          description: "The most recently tested backup of {{ $labels.cluster }} at {{ $labels.target }} cannot be restored."
          runbook_url: "docs/operations/alerts.md#strongroombackupuntested"
      - alert: StrongroomBackupUntested
        expr: sum by (cluster, cluster_id, member, target, reason) (increase(strongroom_restore_test_failures_total{reason!="bad"}[6h]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 3
        labels: {severity: warning, condition: errors}
        annotations:
          summary: Restore tests cannot run.
          description: "{{ $labels.member }} of {{ $labels.cluster }} cannot test the backups at {{ $labels.target }}: {{ $labels.reason }}."
          runbook_url: "docs/operations/alerts.md#strongroombackupuntested"
      - alert: StrongroomBackupUntested
        # A long test is repeated only after 20 times its duration.
        expr: time() - max by (cluster, cluster_id, target) (strongroom_restore_test_last_success_timestamp_seconds * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 86400 unless max by (cluster, cluster_id, target) ((strongroom_restore_test_last_success_timestamp_seconds + 40 * strongroom_restore_test_duration_seconds) * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > time()
        for: 30m
        labels: {severity: critical, condition: overdue}
        annotations:
          summary: No restore test has succeeded for a day.
          description: "No backup of {{ $labels.cluster }} at {{ $labels.target }} has passed a restore test for a day."
          runbook_url: "docs/operations/alerts.md#strongroombackupuntested"
      - alert: StrongroomBackupUntested
        expr: max by (cluster, cluster_id, target) (strongroom_backup_full_untested * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 10
        for: 30m
        labels: {severity: warning, condition: backlog}
        annotations:
          summary: Many full backups are untested.
          description: "{{ $value }} full backups of {{ $labels.cluster }} at {{ $labels.target }} have not passed a restore test."
          runbook_url: "docs/operations/alerts.md#strongroombackupuntested"
      - alert: StrongroomBackupMissing
        expr: max by (cluster, cluster_id, target) (strongroom_backup_full_missing * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 0
        labels: {severity: critical, condition: full}
        annotations:
          summary: Full backups have disappeared.
          description: "{{ $value }} full backups are missing from {{ $labels.target }}."
          runbook_url: "docs/operations/alerts.md#strongroombackupmissing"
      - alert: StrongroomBackupMissing
        expr: sum by (cluster, cluster_id, member, target) (increase(strongroom_backup_missing_detected_total{type!="full"}[6h]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 0
        labels: {severity: critical, condition: incremental}
        annotations:
          summary: Incremental backups have disappeared.
          description: "{{ $labels.member }} of {{ $labels.cluster }} found incremental backups missing from {{ $labels.target }}."
          runbook_url: "docs/operations/alerts.md#strongroombackupmissing"
      - alert: StrongroomBackupMissing
        expr: max by (cluster, cluster_id, target) (strongroom_audit_missing_entries * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 0
        labels: {severity: critical, condition: audit}
        annotations:
          summary: Moved audit entries have disappeared.
          description: "{{ $value }} audit entries are missing or corrupt at {{ $labels.target }}."
          runbook_url: "docs/operations/alerts.md#strongroombackupmissing"
      - alert: StrongroomBackupMissing
        expr: time() - max by (cluster, cluster_id, target) (strongroom_backup_repaired_timestamp_seconds * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader > 0) < 6 * 3600
        labels: {severity: critical, condition: repaired}
        annotations:
          summary: Subject keys, an announcement, or an inherited backup were missing or corrupt at a target.
          description: "{{ $labels.cluster }} has found an object missing or corrupt at {{ $labels.target }}. Something deletes or changes objects there."
          runbook_url: "docs/operations/alerts.md#strongroombackupmissing"
      - alert: StrongroomBackupFailing
        expr: max by (cluster, cluster_id, target) (strongroom_backup_lock_renewal_failed * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 0
        for: 1h
        labels: {severity: warning, condition: locks}
        annotations:
          summary: Object locks are not renewed.
          description: "The backups of {{ $labels.cluster }} at {{ $labels.target }} lose their protection when their locks expire."
          runbook_url: "docs/operations/alerts.md#strongroombackupfailing"
      - alert: StrongroomRestoreTestSlow
        # An hour, or for a large store 100 s for each GB, which is several times the usual duration.
        expr: max by (cluster, cluster_id, target) ((strongroom_restore_test_duration_seconds unless strongroom_restore_test_duration_seconds <= on (job, instance) group_left () strongroom_db_in_use_bytes / 1e7) * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 3600
        labels: {severity: warning}
        annotations:
          summary: Restore tests are slow.
          description: "Restoring a backup of {{ $labels.cluster }} from {{ $labels.target }} takes {{ $value | humanizeDuration }}."
          runbook_url: "docs/operations/alerts.md#strongroomrestoretestslow"
  - name: strongroom-nodes
    rules:
      - alert: StrongroomLogLinesDropped
        expr: increase(strongroom_log_lines_dropped_total[10m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0
        labels: {severity: warning}
        annotations:
          summary: Log lines are being dropped.
          description: "{{ $labels.member }} of {{ $labels.cluster }} drops log lines because its standard error is not being read."
          runbook_url: "docs/operations/alerts.md#strongroomloglinesdropped"
      # These three counters can rise before the first scrape after a start.
      - alert: StrongroomRollback
        expr: (strongroom_rollbacks_detected_total > 0 and (increase(strongroom_rollbacks_detected_total[1h]) > 0 or on (job, instance) time() - process_start_time_seconds < 3600)) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info
        labels: {severity: critical, condition: detected}
        annotations:
          summary: A data directory was rolled back.
          description: "{{ $labels.member }} of {{ $labels.cluster }} started without data that it had acknowledged."
          runbook_url: "docs/operations/alerts.md#strongroomrollback"
      - alert: StrongroomRollback
        expr: (strongroom_rollback_check_timeouts_total > 0 and (increase(strongroom_rollback_check_timeouts_total[1h]) > 0 or on (job, instance) time() - process_start_time_seconds < 3600)) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info
        labels: {severity: warning, condition: timeout}
        annotations:
          summary: The rollback check timed out.
          description: "{{ $labels.member }} of {{ $labels.cluster }} skipped an unreachable voter. If its disk was rolled back, acknowledged writes can be lost."
          runbook_url: "docs/operations/alerts.md#strongroomrollback"
      - alert: StrongroomRollback
        expr: (strongroom_rollback_check_conflicts_total > 0 and (increase(strongroom_rollback_check_conflicts_total[1h]) > 0 or on (job, instance) time() - process_start_time_seconds < 3600)) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info
        labels: {severity: warning, condition: conflict}
        annotations:
          summary: A voter that missed the rollback check has entries that the cluster discards.
          description: "{{ $labels.member }} of {{ $labels.cluster }} had skipped that voter. If its disk was rolled back, acknowledged writes are lost."
          runbook_url: "docs/operations/alerts.md#strongroomrollback"
      - alert: StrongroomDiskSlow
        expr: strongroom_raft_log_stall_seconds * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 10
        labels: {severity: critical, condition: stalled}
        annotations:
          summary: A disk is stalled.
          description: "A disk write on {{ $labels.member }} of {{ $labels.cluster }} has been pending for {{ $value | humanizeDuration }}."
          runbook_url: "docs/operations/alerts.md#strongroomdiskslow"
      - alert: StrongroomDiskSlow
        expr: histogram_quantile(0.99, rate(strongroom_raft_log_fsync_duration_seconds_bucket[2m])) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0.25
        for: 3m
        labels: {severity: critical, condition: syncs}
        annotations:
          summary: Disk syncs are slow.
          description: "The 99th percentile of Raft log syncs on {{ $labels.member }} of {{ $labels.cluster }} is {{ $value | humanizeDuration }}."
          runbook_url: "docs/operations/alerts.md#strongroomdiskslow"
      - alert: StrongroomAuditDisabled
        expr: (max_over_time(strongroom_audit_enabled[1d]) - strongroom_audit_enabled) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Auditing was disabled.
          description: "{{ $labels.member }} of {{ $labels.cluster }} had auditing enabled within the last day, and no longer does."
          runbook_url: "docs/operations/alerts.md#strongroomauditdisabled"
      - alert: StrongroomActionPending
        expr: max by (cluster, cluster_id, kind) (strongroom_pending_actions * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) > 0
        labels: {severity: warning, condition: waiting}
        annotations:
          summary: An action waits for a decision.
          description: "{{ $labels.cluster }} has {{ $value }} pending actions of the kind {{ $labels.kind }}. Review them: approved ones take effect, and the others expire."
          runbook_url: "docs/operations/alerts.md#strongroomactionpending"
      - alert: StrongroomActionPending
        expr: max by (cluster, cluster_id) (increase(strongroom_erasure_requests_total[1h]) * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) > 10
        labels: {severity: critical, condition: erasure_burst}
        annotations:
          summary: Many erasures were requested.
          description: "{{ $labels.cluster }} received more than 10 erasure requests within an hour."
          runbook_url: "docs/operations/alerts.md#strongroomactionpending"
      - alert: StrongroomErasureIncomplete
        expr: max by (cluster, cluster_id) ((strongroom_erasures_pending unless strongroom_erasures_pending <= strongroom_erasures_waiting_for_lock) * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) > 0
        for: 1d
        labels: {severity: warning, condition: pending}
        annotations:
          summary: An erasure is not complete.
          description: "{{ $labels.cluster }} has had pending erasures for a day."
          runbook_url: "docs/operations/alerts.md#strongroomerasureincomplete"
      - alert: StrongroomErasureIncomplete
        expr: max by (cluster, cluster_id) (strongroom_erasure_blocked_targets * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) > 0
        for: 1h
        labels: {severity: warning, condition: blocked}
        annotations:
          summary: Keys cannot be destroyed at a target.
          description: "{{ $labels.cluster }} cannot complete its erasures until the target's old keys are gone."
          runbook_url: "docs/operations/alerts.md#strongroomerasureincomplete"
      - alert: StrongroomErasureIncomplete
        expr: max by (cluster, cluster_id, target) (strongroom_backup_deletion_warning * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 0
        for: 15m
        labels: {severity: warning, condition: bucket}
        annotations:
          summary: A bucket keeps deleted objects.
          description: "A setting at {{ $labels.target }} keeps {{ $labels.cluster }} from destroying erased keys or expired backups."
          runbook_url: "docs/operations/alerts.md#strongroomerasureincomplete"
      - alert: StrongroomErasureIncomplete
        expr: max by (cluster, cluster_id, target) (strongroom_backup_remainder_unread * on (job, instance) group_left (cluster, cluster_id) strongroom:node_with_leader) > 0
        for: 15m
        labels: {severity: warning, condition: remainder}
        annotations:
          summary: Erasures and purges wait for unread backups of a superseded cluster.
          description: "{{ $labels.target }} may have legal holds that {{ $labels.cluster }} lacks."
          runbook_url: "docs/operations/alerts.md#strongroomerasureincomplete"
      - alert: StrongroomKeyOverdue
        expr: strongroom_key_overdue * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: A key rotation is overdue.
          description: "The {{ $labels.kind }} key of {{ $labels.member }} of {{ $labels.cluster }} is too old, or its rotation has been running for a day."
          runbook_url: "docs/operations/alerts.md#strongroomkeyoverdue"
      - alert: StrongroomScrubOverdue
        # A scrub that runs at half of its default rate or more is late only because the store is large.
        expr: (time() - strongroom_scrub_completed_timestamp_seconds unless rate(strongroom_scrub_read_bytes_total[6h]) > 4 * 1024 * 1024) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 5 * 86400
        for: 2d # time for a new node to complete its first scrub
        labels: {severity: warning}
        annotations:
          summary: The scrub is overdue.
          description: "{{ $labels.member }} of {{ $labels.cluster }} has not completed a scrub for a week, or ever."
          runbook_url: "docs/operations/alerts.md#strongroomscruboverdue"
      - alert: StrongroomCertificateExpiring
        expr: (strongroom_certificate_expiration_timestamp_seconds{certificate!="crl"} - time() < clamp_max(strongroom_certificate_lifetime_seconds / 25, 30 * 86400)) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info
        labels: {severity: warning, condition: due}
        annotations:
          summary: A certificate is due for renewal.
          description: "The {{ $labels.certificate }} certificate of the {{ $labels.port }} port of {{ $labels.member }} of {{ $labels.cluster }} expires in {{ $value | humanizeDuration }}."
          runbook_url: "docs/operations/alerts.md#strongroomcertificateexpiring"
      - alert: StrongroomCertificateExpiring
        expr: (strongroom_certificate_expiration_timestamp_seconds{certificate!="crl"} - time() < clamp_max(strongroom_certificate_lifetime_seconds / 50, 7 * 86400)) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info
        labels: {severity: critical, condition: imminent}
        annotations:
          summary: A certificate is about to expire.
          description: "The {{ $labels.certificate }} certificate of the {{ $labels.port }} port of {{ $labels.member }} of {{ $labels.cluster }} expires in {{ $value | humanizeDuration }}."
          runbook_url: "docs/operations/alerts.md#strongroomcertificateexpiring"
      - alert: StrongroomCertificateExpiring
        expr: (strongroom_certificate_expiration_timestamp_seconds{certificate="crl"} - time() < clamp_max(strongroom_certificate_lifetime_seconds / 10, 2 * 86400)) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info
        labels: {severity: critical, condition: crl}
        annotations:
          summary: A revocation list is about to expire.
          description: "{{ $labels.member }} of {{ $labels.cluster }} needs a new list for its {{ $labels.port }} port."
          runbook_url: "docs/operations/alerts.md#strongroomcertificateexpiring"
      - alert: StrongroomSealed
        expr: strongroom_sealed * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info == 1
        labels: {severity: critical}
        annotations:
          summary: A node is sealed.
          description: "{{ $labels.member }} of {{ $labels.cluster }} serves nothing until it is unsealed."
          runbook_url: "docs/operations/alerts.md#strongroomsealed"
      - alert: StrongroomBootstrapPending
        expr: strongroom_bootstrap_pending * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A node has an empty data directory and is not part of a cluster.
          description: "{{ $labels.member }} of {{ $labels.cluster }} serves nothing. Its /readyz page gives the reason."
          runbook_url: "docs/operations/alerts.md#strongroombootstrappending"
      - alert: StrongroomMemberRepaired
        expr: max by (cluster, cluster_id, member) (strongroom_member_recent_repairs * on (job, instance) group_left (cluster, cluster_id) strongroom_node_info) > 0
        labels: {severity: warning}
        annotations:
          summary: A member has replaced its data with a new copy.
          description: "{{ $labels.member }} of {{ $labels.cluster }} was repaired in the last 24 hours. Find the cause."
          runbook_url: "docs/operations/alerts.md#strongroommemberrepaired"
      - alert: StrongroomRestartUnsafe
        expr: strongroom_restart_check_failed * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info == 1
        for: 10m
        labels: {severity: warning, condition: files}
        annotations:
          summary: A node may fail to restart.
          description: "{{ $labels.member }} of {{ $labels.cluster }} is missing a valid file or master key that it needs at startup."
          runbook_url: "docs/operations/alerts.md#strongroomrestartunsafe"
      - alert: StrongroomRestartUnsafe
        expr: strongroom_certificate_check_failed * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info == 1
        for: 10m
        labels: {severity: warning, condition: certificate}
        annotations:
          summary: Members or clients would reject a node's certificate.
          description: "{{ $labels.member }} of {{ $labels.cluster }} has TLS files that fail a check. Do not restart it."
          runbook_url: "docs/operations/alerts.md#strongroomrestartunsafe"
      - alert: StrongroomRestartUnsafe
        expr: strongroom_reload_rejected * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info == 1
        labels: {severity: warning, condition: reload}
        annotations:
          summary: A node rejected its new configuration.
          description: "{{ $labels.member }} of {{ $labels.cluster }} is still using its previous configuration."
          runbook_url: "docs/operations/alerts.md#strongroomrestartunsafe"
      - alert: StrongroomClockJumped
        expr: strongroom_clock_jumped * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info == 1
        labels: {severity: warning}
        annotations:
          summary: A node's wall clock has jumped.
          description: "The clock of {{ $labels.member }} of {{ $labels.cluster }} jumped by over an hour, or the node was down that long."
          runbook_url: "docs/operations/alerts.md#strongroomclockjumped"
      - alert: StrongroomSpaceLow
        expr: strongroom_has_space * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info == 0
        for: 1m
        labels: {severity: critical, condition: full}
        annotations:
          summary: A disk is full.
          description: "{{ $labels.member }} of {{ $labels.cluster }} rejects puts."
          runbook_url: "docs/operations/alerts.md#strongroomspacelow"
      - alert: StrongroomSpaceLow
        expr: (strongroom_disk_free_bytes + strongroom_disk_copy_bytes) / strongroom_disk_size_bytes * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info < 0.15
        for: 15m
        labels: {severity: warning, condition: disk}
        annotations:
          summary: A disk is nearly full.
          description: "{{ $labels.member }} of {{ $labels.cluster }} has {{ $value | humanizePercentage }} of its disk left."
          runbook_url: "docs/operations/alerts.md#strongroomspacelow"
      - alert: StrongroomSpaceLow
        expr: strongroom_db_in_use_bytes / strongroom_db_limit_bytes * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0.8
        for: 5m
        labels: {severity: warning, condition: database}
        annotations:
          summary: A database is close to its usable size.
          description: "{{ $labels.member }} of {{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its usable size."
          runbook_url: "docs/operations/alerts.md#strongroomspacelow"
      - alert: StrongroomSpaceLow
        expr: predict_linear(strongroom_db_in_use_bytes[6h], 3 * 86400) / strongroom_db_limit_bytes * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 1
        for: 1h
        labels: {severity: warning, condition: growth}
        annotations:
          summary: A database will exceed its usable size within three days.
          description: "{{ $labels.member }} of {{ $labels.cluster }} will exceed its usable size within three days if it keeps growing as in the last six hours."
          runbook_url: "docs/operations/alerts.md#strongroomspacelow"
      - alert: StrongroomSpaceLow
        expr: strongroom_audit_bytes / strongroom_audit_budget_bytes * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0.8
        for: 5m
        labels: {severity: warning, condition: audit}
        annotations:
          summary: The audit log is close to its size budget.
          description: "The audit log on {{ $labels.member }} of {{ $labels.cluster }} takes {{ $value | humanizePercentage }} of its budget."
          runbook_url: "docs/operations/alerts.md#strongroomspacelow"
      - alert: StrongroomCompactionDenied
        expr: increase(strongroom_compactions_denied_total[20m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0
        labels: {severity: warning}
        annotations:
          summary: A compaction was denied.
          description: "{{ $labels.member }} of {{ $labels.cluster }} denied a compaction, so the history grows."
          runbook_url: "docs/operations/alerts.md#strongroomcompactiondenied"
      - alert: StrongroomCapacityLow
        expr: strongroom_capacity_used_ratio * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A table in memory is almost full.
          description: "{{ $labels.member }} of {{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its capacity for {{ $labels.resource }}."
          runbook_url: "docs/operations/alerts.md#strongroomcapacitylow"
      - alert: StrongroomShareExhausted
        expr: strongroom_share_used_ratio * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An identity has almost used up its share of a resource.
          description: "{{ $labels.identity }} uses {{ $value | humanizePercentage }} of its share of {{ $labels.resource }} on {{ $labels.member }} of {{ $labels.cluster }}."
          runbook_url: "docs/operations/alerts.md#strongroomshareexhausted"
      - alert: StrongroomFileDescriptorsLow
        expr: process_open_fds / process_max_fds * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A node is running out of file descriptors.
          description: "{{ $labels.member }} of {{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its file descriptors."
          runbook_url: "docs/operations/alerts.md#strongroomfiledescriptorslow"
