# Input for `promtool test rules`. Two clusters have targets with the same name, and a third is a restored
# copy of the first, with the same cluster name. Instance a3 is partitioned from its cluster and reports
# stale, healthy values. Only cluster 1 has problems.
rule_files: [../../../deploy/alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: strongroom_node_info{job="s", instance="a1", cluster="records", cluster_id="1", member="n1"}
        values: 1x800
      - series: strongroom_node_info{job="s", instance="a2", cluster="records", cluster_id="1", member="n2"}
        values: 1x800
      - series: strongroom_node_info{job="s", instance="a3", cluster="records", cluster_id="1", member="n3"}
        values: 1x800
      - series: strongroom_node_info{job="s", instance="b1", cluster="billing", cluster_id="2", member="n1"}
        values: 1x800
      - series: strongroom_node_info{job="s", instance="c1", cluster="records", cluster_id="3", member="n1"}
        values: 1x800
      - series: strongroom_has_leader{job="s", instance="a1"}
        values: 1x700 0x99
      - series: strongroom_has_leader{job="s", instance="a2"}
        values: 1x700 0x99
      - series: strongroom_has_leader{job="s", instance="a3"}
        values: 0x800
      - series: strongroom_has_leader{job="s", instance="b1"}
        values: 1x800
      - series: strongroom_has_leader{job="s", instance="c1"}
        values: 1x800
      # a1 lags behind a2.
      - series: strongroom_backup_lag_seconds{job="s", instance="a1", target="far", type="incremental"}
        values: 0x800
      - series: strongroom_backup_lag_seconds{job="s", instance="a2", target="far", type="incremental"}
        values: 0+60x800
      - series: strongroom_backup_lag_seconds{job="s", instance="a3", target="far", type="incremental"}
        values: 0x800
      - series: strongroom_backup_lag_seconds{job="s", instance="b1", target="far", type="incremental"}
        values: 0x800
      - series: strongroom_backup_lag_seconds{job="s", instance="c1", target="far", type="incremental"}
        values: 0x800
      - series: strongroom_backup_last_success_timestamp_seconds{job="s", instance="a1", target="far", type="full"}
        values: 1x800
      - series: strongroom_backup_last_success_timestamp_seconds{job="s", instance="a3", target="far", type="full"}
        values: 1+60x800
      - series: strongroom_backup_last_success_timestamp_seconds{job="s", instance="b1", target="far", type="full"}
        values: 1+60x800
      - series: strongroom_backup_last_success_timestamp_seconds{job="s", instance="c1", target="far", type="full"}
        values: 1+60x800
      - series: strongroom_restore_test_last_successful{job="s", instance="a1", target="far"}
        values: 0x800
      - series: strongroom_restore_test_last_successful{job="s", instance="b1", target="far"}
        values: 1x800
      - series: strongroom_restore_test_last_success_timestamp_seconds{job="s", instance="b1", target="far", type="full"}
        values: 0+60x800
      - series: strongroom_backup_failures_total{job="s", instance="a2", target="far", type="full", reason="rejected"}
        values: 0+1x800
    promql_expr_test:
      - expr: count by (alertname, condition, cluster, cluster_id, target, member) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="StrongroomBackupUntested", condition="failed", cluster="records", cluster_id="1", target="far"}'
            value: 1
          - labels: '{alertname="StrongroomBackupFailing", condition="rejected", cluster="records", cluster_id="1", target="far", member="n2"}'
            value: 1
      - expr: count by (alertname, condition, cluster, cluster_id, target) (ALERTS{alertstate="firing", alertname="StrongroomBackupLate"})
        eval_time: 11h40m
        exp_samples:
          - labels: '{alertname="StrongroomBackupLate", condition="incremental", cluster="records", cluster_id="1", target="far"}'
            value: 1
          - labels: '{alertname="StrongroomBackupLate", condition="full", cluster="records", cluster_id="1", target="far"}'
            value: 1
      # Without a leader, the backup alerts stop and only NoLeader fires.
      - expr: count by (alertname, condition, cluster, cluster_id) (ALERTS{alertstate="firing", alertname!="StrongroomBackupFailing"})
        eval_time: 13h
        exp_samples:
          - labels: '{alertname="StrongroomNoLeader", cluster="records", cluster_id="1"}'
            value: 1
  # Backups are deleted from the target.
  - interval: 1m
    input_series:
      - series: strongroom_node_info{job="s", instance="a1", cluster="records", cluster_id="1", member="n1"}
        values: 1x10
      - series: strongroom_has_leader{job="s", instance="a1"}
        values: 1x10
      - series: strongroom_backup_missing_detected_total{job="s", instance="a1", target="far", type="incremental"}
        values: 0x4 1x5
      - series: strongroom_backup_full_missing{job="s", instance="a1", target="far", type="full"}
        values: 0x4 1x5
    promql_expr_test:
      - expr: count by (alertname, condition) (ALERTS{alertname=~".*Missing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname, condition) (ALERTS{alertstate="firing", alertname=~".*Missing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="StrongroomBackupMissing", condition="incremental"}', value: 1}
          - {labels: '{alertname="StrongroomBackupMissing", condition="full"}', value: 1}
  # Changes of access keep arriving. The target near stays slightly behind, and far stops after 10 minutes.
  # The target far also has an unread remainder, whereas that of near is merged after 10 minutes.
  - interval: 1m
    input_series:
      - series: strongroom_node_info{job="s", instance="a1", cluster="records", cluster_id="1", member="n1"}
        values: 1x30
      - series: strongroom_has_leader{job="s", instance="a1"}
        values: 1x30
      - series: strongroom_is_leader{job="s", instance="a1"}
        values: 1x30
      - series: strongroom_access_change_index{job="s", instance="a1"}
        values: 100+10x30
      - series: strongroom_access_witnessed_index{job="s", instance="a1", kind="target", witness="near"}
        values: 99+10x30
      - series: strongroom_access_witnessed_index{job="s", instance="a1", kind="target", witness="far"}
        values: 100+10x10 200x19
      - series: strongroom_backup_remainder_unread{job="s", instance="a1", target="near"}
        values: 1x10 0x19
      - series: strongroom_backup_remainder_unread{job="s", instance="a1", target="far"}
        values: 1x30
    promql_expr_test:
      - expr: count by (condition, kind, witness, target) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (condition, kind, witness, target) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{condition="access", kind="target", witness="far"}', value: 1}
          - {labels: '{condition="remainder", target="far"}', value: 1}
