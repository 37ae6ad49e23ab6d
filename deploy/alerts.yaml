# Alert rules for Prometheus: what a person has to look at.
#
# One Prometheus may look at many clusters, whose targets have equal names: each rule is about one
# cluster, by its id, which also tells a cluster from the one that it was restored from. Each node
# tells all of the cluster's off-site record, so that one that can be scraped is enough, if it knows a
# leader: one that is cut off believes that all is well.
groups:
  - name: strongroom-offsite
    rules:
      - record: strongroom:speaker
        expr: strongroom_node_info and on (job, instance) (strongroom_has_leader == 1)
      - alert: StrongroomNobodySpeaks
        expr: max by (cluster, cluster_id) (strongroom_has_leader * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "No node of cluster {{ $labels.cluster }} that can be scraped knows a leader"
          description: "It does not serve, or nobody can tell: the alerts below are silent."
      - alert: StrongroomSnapshotOverdue
        # Five a day are 4.8 hours apart: this is one that failed, and the next one as well.
        expr: min by (cluster, cluster_id, target) (strongroom_offsite_age_seconds{kind="snapshot"} * on (job, instance) group_left (cluster, cluster_id) strongroom:speaker) > 36000
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "No snapshot of {{ $labels.cluster }} has reached {{ $labels.target }} for {{ $value | humanizeDuration }}"
          description: "`strongroom snapshot status` says why the last one failed."
      - alert: StrongroomSnapshotNever
        expr: max by (cluster, cluster_id, target) (strongroom_offsite_last_success_timestamp_seconds{kind="snapshot"} * on (job, instance) group_left (cluster, cluster_id) strongroom:speaker) == 0
        for: 30m
        labels: {severity: page}
        annotations:
          summary: "No snapshot of {{ $labels.cluster }} has ever reached {{ $labels.target }}"
      - alert: StrongroomOffsiteLag
        # The most that any of them says: who is behind itself says too little.
        expr: max by (cluster, cluster_id, target) (strongroom_offsite_lag_seconds * on (job, instance) group_left (cluster, cluster_id) strongroom:speaker) > 300
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.target }} lacks what was written to {{ $labels.cluster }} in the last {{ $value | humanizeDuration }}"
          description: "This is what would be lost if all zones were lost now."
      - alert: StrongroomOffsiteFailures
        expr: sum by (cluster, cluster_id, member, target, kind, reason) (increase(strongroom_offsite_failures_total[1h]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 5
        labels: {severity: ticket}
        annotations:
          summary: "Shipping {{ $labels.kind }} from {{ $labels.member }} of {{ $labels.cluster }} to {{ $labels.target }} fails: {{ $labels.reason }}"
      - alert: StrongroomOffsiteRefused
        expr: sum by (cluster, cluster_id, member, target) (increase(strongroom_offsite_failures_total{reason=~"refused|full|not_found"}[1h]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.target }} refuses what {{ $labels.member }} of {{ $labels.cluster }} ships: a person has to act"
      - alert: StrongroomSnapshotBad
        expr: min by (cluster, cluster_id, target) (strongroom_offsite_last_drill_good * on (job, instance) group_left (cluster, cluster_id) strongroom:speaker) == 0
        labels: {severity: page}
        annotations:
          summary: "The last snapshot of {{ $labels.cluster }} at {{ $labels.target }} that a drill looked at cannot be restored"
          description: "`strongroom snapshot status` says why. Ship another one at once: `strongroom snapshot now`."
      - alert: StrongroomSnapshotsMissing
        expr: max by (cluster, cluster_id, target) (strongroom_offsite_missing_snapshots * on (job, instance) group_left (cluster, cluster_id) strongroom:speaker) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} snapshots are not at {{ $labels.target }} any more"
          description: "Somebody else removed them, within a week. `strongroom snapshot list` says which; a new one was shipped at once."
      - alert: StrongroomChangesMissing
        expr: sum by (cluster, cluster_id, member, target) (increase(strongroom_offsite_missed_total{kind="changes"}[6h]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster }} found changes gone from {{ $labels.target }}"
          description: "Somebody else removed them. `strongroom snapshot status` says what can still be restored; a snapshot was shipped at once if one was needed."
      - alert: StrongroomDrillFailures
        expr: sum by (cluster, cluster_id, member, target, reason) (increase(strongroom_offsite_drill_failures_total{reason!="bad"}[6h]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster }} cannot drill snapshots of {{ $labels.target }}: {{ $labels.reason }}"
      - alert: StrongroomRestoreUnproven
        expr: time() - max by (cluster, cluster_id, target) (strongroom_offsite_last_proven_restore_timestamp_seconds * on (job, instance) group_left (cluster, cluster_id) strongroom:speaker) > 86400
        for: 30m
        labels: {severity: page}
        annotations:
          summary: "No snapshot of {{ $labels.cluster }} at {{ $labels.target }} was restored by a drill for a day"
      - alert: StrongroomSnapshotsUnproven
        expr: max by (cluster, cluster_id, target) (strongroom_offsite_unproven_snapshots * on (job, instance) group_left (cluster, cluster_id) strongroom:speaker) > 10
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} snapshots of {{ $labels.cluster }} at {{ $labels.target }} have not been restored by a drill"
      - alert: StrongroomDrillSlow
        expr: max by (cluster, cluster_id, target) (strongroom_offsite_drill_duration_seconds * on (job, instance) group_left (cluster, cluster_id) strongroom:speaker) > 3600
        labels: {severity: ticket}
        annotations:
          summary: "Restoring a snapshot of {{ $labels.cluster }} at {{ $labels.target }} takes {{ $value | humanizeDuration }}"
  - name: strongroom-nodes
    rules:
      - alert: StrongroomLogUnread
        expr: increase(strongroom_log_lines_dropped_total[10m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0
        labels: {severity: ticket}
        annotations:
          summary: "Nobody reads the log of {{ $labels.member }} of {{ $labels.cluster }}: lines are dropped"
      - alert: StrongroomLogContradicted
        expr: increase(strongroom_log_contradictions_total[10m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 0
        labels: {severity: page}
        annotations:
          summary: "A member had a committed entry otherwise than {{ $labels.member }} of {{ $labels.cluster }}: its log says which"
      - alert: StrongroomDiskDoesNotAnswer
        expr: strongroom_log_disk_waits_seconds * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 10
        labels: {severity: page}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster }} has not answered for {{ $value | humanizeDuration }}"
          description: "The node waits for it and takes no writes; the others go on while they are a majority."
      - alert: StrongroomScrubOverdue
        expr: (time() - strongroom_scrub_completed_timestamp_seconds) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info > 5 * 86400
        for: 2d # a new node has so long for its first pass
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster }} has not checked all of its data for a week, or never"
          description: "Damage would go unnoticed. Raise storage.scrub_bytes_per_second, or lower storage.scrub_interval_ms."
      - alert: StrongroomCertificateEnds
        expr: strongroom_certificate_days_left * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info < 30
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of the {{ $labels.port }} port of {{ $labels.member }} of {{ $labels.cluster }} ends in {{ $value }} days"
          description: "docs/operations/certificates.md: new files are taken without a restart."
      - alert: StrongroomCertificateEndsNow
        expr: strongroom_certificate_days_left * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info < 7
        labels: {severity: page}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of the {{ $labels.port }} port of {{ $labels.member }} of {{ $labels.cluster }} ends in {{ $value }} days"
          description: "When it has, nobody can connect any more: docs/operations/certificates.md"
      - alert: StrongroomFloodOfConnections
        expr: sum by (cluster, cluster_id, member) (rate(strongroom_client_handshakes_failed_total[5m]) * on (job, instance) group_left (cluster, cluster_id, member) strongroom_node_info) > 50
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} connections a second without a certificate reach {{ $labels.member }} of {{ $labels.cluster }}"
          description: "Clients get through. docs/operations/attacks.md: keep whoever it is away from the port."
