# SPDX-License-Identifier: Apache-2.0
"""Evaluates deploy/alerts.yaml with promtool. A healthy cluster must not mask the alerts of another."""

import json
import pathlib
import re
import shutil

import pytest

from harness.alerts import ALERT_RULES, RULES, promtool, rule_name
from harness.cluster import ROOT

pytestmark = pytest.mark.skipif(
    shutil.which("promtool") is None, reason="no promtool: deploy/dependencies --part cluster installs it"
)


def test_the_rules_are_valid():
    promtool("check", "rules", ROOT / "deploy" / "alerts.yaml")


def test_a_healthy_cluster_masks_no_other():
    promtool("test", "rules", pathlib.Path(__file__).with_name("alerts.yaml"))


# Rule: minutes until it fires, metric, values that fire it, values that do not, other series.
CASES = {
    "NoLeader": (2, "has_leader", "0", "1", {}),
    "NotScraped:cluster": (90, "up", "1 0", "1", {"node_info": "1 stale _"}),
    "MemberDown:unreachable": (3, "member_up", "0", "1 1 0", {}),
    "MemberDown:missing": (
        31,
        "cluster_zone_failure_tolerance",
        "1",
        "0",
        {"cluster_zones_survivable": "0", "member_up": "1"},
    ),
    "NotScraped:member": (6, "up", "0", "1", {"member_up": "1"}),
    "MemberLagging:member": (3, "member_caught_up", "0", "1", {"member_up": "1", "member_lag_entries": "900"}),
    "MemberLagging:standbys": (3, 'standby_lag_seconds,member="s1"', "31", "29", {}),
    "MemberRepaired": (1, 'member_recent_repairs,member="n3"', "1", "0", {}),
    "LeaderChanges": (10, "leader_changes_total", "0+2", "0 5", {}),
    "AuditDisabled": (5, "audit_enabled", "1 0", "0", {}),
    "ReplicasDiverged:state": (3, "consistency_check_inconclusive_total", "0 1", "1", {}),
    "IssuerFailing:fetch": (6, 'issuer_fetch_failing,issuer="corp"', "1", "1 1 0", {}),
    "IssuerFailing:keys": (3, 'issuer_keys,issuer="corp"', "0", "0 2", {}),
    "AttackSuspected:logins": (3, "logins_failed_total", "0 30", "0+1", {}),
    "AttackSuspected:takeover": (1, "takeover_unverified", "1", "0", {}),
    "AttackSuspected:widened": (70, "access_widened_timestamp_seconds", "1000", "500", {}),
    "AttackSuspected:emergency": (1, "emergency_accesses", "1", "0", {}),
    "AttackSuspected:mass_read": (1, "subjects_read_ratio", "1.1", "1", {}),
    "AttackSuspected:revoked": (1, "administrators_revoked", "1", "0", {}),
    "BackupLate:full": (7, 'backup_last_success_timestamp_seconds,type="full"', "-37000", "-18000", {}),
    "BackupLate:first": (32, 'backup_last_success_timestamp_seconds,type="full"', "0", "1", {}),
    "BackupLate:incremental": (7, "backup_lag_seconds", "301", "20", {}),
    "BackupLate:access": (7, "access_witnessed_index", "4", "5", {"access_change_index": "5"}),
    "BackupFailing:errors": (9, "backup_failures_total", "0+1", "0 2", {}),
    "BackupFailing:rejected": (3, 'backup_failures_total,reason="full"', "0 1", "1", {}),
    "BackupUntested:failed": (2, "restore_test_last_successful", "0", "1", {}),
    "BackupMissing:audit": (2, "audit_missing_entries", "1", "0", {}),
    "BackupFailing:audit": (32, "audit_segment_check_failed", "1", "1 0", {}),
    "BackupMissing:repaired": (2, "backup_repaired_timestamp_seconds", "1", "0", {}),
    "BackupFailing:locks": (62, "backup_lock_renewal_failed", "1", "1 0", {}),
    "BackupMissing:full": (2, "backup_full_missing", "1", "0", {}),
    "BackupMissing:incremental": (3, 'backup_missing_detected_total,type="incremental"', "0 1", "1", {}),
    "BackupUntested:errors": (9, "restore_test_failures_total", "0+1", "0 1", {}),
    "BackupUntested:overdue": (32, "restore_test_last_success_timestamp_seconds", "-90000", "0", {}),
    "BackupUntested:backlog": (32, "backup_full_untested", "11", "10", {}),
    "RestoreTestSlow": (2, "restore_test_duration_seconds", "3601", "600", {}),
    "BootstrapPending": (6, "bootstrap_pending", "1", "1 0", {}),
    "RestartUnsafe:files": (11, "restart_check_failed", "1", "1 0", {}),
    "ClockJumped": (1, "clock_jumped", "1", "0", {}),
    "LogLinesDropped": (3, "log_lines_dropped_total", "0 1", "1", {}),
    "ReplicasDiverged:log": (3, "raft_log_conflicts_total", "0 1", "1", {}),
    "Rollback:detected": (3, "rollbacks_detected_total", "0 1", "1", {"process_start_time_seconds": "-9000"}),
    "Rollback:timeout": (3, "rollback_check_timeouts_total", "1", "0", {"process_start_time_seconds": "0"}),
    "Rollback:conflict": (3, "rollback_check_conflicts_total", "0 1", "0", {}),
    "DiskSlow:stalled": (1, "raft_log_stall_seconds", "11", "2", {}),
    "ActionPending:erasure_burst": (5, "erasure_requests_total", "0 11", "0 1 2 3", {}),
    "ActionPending:waiting": (1, 'pending_actions,kind="policy"', "1", "0", {}),
    "ErasureIncomplete:pending": (1500, "erasures_pending", "1", "1 1 0", {}),
    "ErasureIncomplete:blocked": (65, "erasure_blocked_targets", "1", "1 1 0", {}),
    "ErasureIncomplete:bucket": (16, "backup_deletion_warning", "1", "1 0", {}),
    "ErasureIncomplete:remainder": (16, "backup_remainder_unread", "1", "1 0", {}),
    "KeyOverdue": (1500, "key_overdue", "1", "1 1 0", {}),
    "ScrubOverdue": (2940, "scrub_completed_timestamp_seconds", "-500000", "0", {}),
    # Evaluated at 60 s. The first and third have a lifetime of a day, the second of a year.
    "CertificateExpiring:due": (
        1,
        "certificate_expiration_timestamp_seconds",
        "3400",
        "3600",
        {"certificate_lifetime_seconds": "86400"},
    ),
    "CertificateExpiring:imminent": (
        1,
        "certificate_expiration_timestamp_seconds",
        "604000",
        "606000",
        {"certificate_lifetime_seconds": "31536000"},
    ),
    "CertificateExpiring:crl": (
        1,
        'certificate_expiration_timestamp_seconds,certificate="crl"',
        "8600",
        "8800",
        {'certificate_lifetime_seconds,certificate="crl"': "86400"},
    ),
    "RestartUnsafe:certificate": (11, "certificate_check_failed", "1", "1 0", {}),
    "Sealed": (1, "sealed", "1", "0", {}),
    "RestartUnsafe:reload": (1, "reload_rejected", "1", "0", {}),
    "AttackSuspected:connections": (11, "client_handshakes_failed_total", "0+6000", "0+60", {}),
    "DiskSlow:syncs": (
        6,
        'raft_log_fsync_duration_seconds_bucket,le="0.1"',
        "0+90",
        "0+100",
        {f'raft_log_fsync_duration_seconds_bucket,le="{le}"': "0+100" for le in ("1", "+Inf")},
    ),
    "SpaceLow:full": (2, "has_space", "0", "1", {}),
    "SpaceLow:disk": (16, "disk_free_bytes", "4", "6", {"disk_size_bytes": "100", "disk_copy_bytes": "10"}),
    "SpaceLow:database": (6, "db_in_use_bytes", "81", "79", {"db_limit_bytes": "100"}),
    "SpaceLow:growth": (70, "db_in_use_bytes", "0+3", "0+2", {"db_limit_bytes": "10000"}),
    "CompactionDenied": (3, "compactions_denied_total", "0 1", "1", {}),
    "SpaceLow:audit": (6, "audit_bytes", "81", "79", {"audit_budget_bytes": "100"}),
    "CapacityLow": (6, "capacity_used_ratio", "0.81", "0.79", {}),
    "ShareExhausted": (6, "share_used_ratio", "0.81", "0.79", {}),
    "FileDescriptorsLow": (6, "process_open_fds", "91", "89", {"process_max_fds": "100"}),
}


def series_of(cluster, metrics):
    for metric, values in {"node_info": "1", "has_leader": "1", "is_leader": "1", **metrics}.items():
        name, _, labels = metric.partition(",")
        if name == "node_info":
            labels = f'cluster="records", cluster_id="{cluster}", member="n1"'
        elif name.startswith("member_"):
            labels = 'member="n1"'
        name = name if name == "up" or name.startswith("process_") else f"strongroom_{name}"
        yield {"series": f'{name}{{job="s", instance="{cluster}", {labels}}}', "values": f"{values}x100"}


def test_each_alert_fires_only_for_the_affected_cluster(tmp_path):
    tests = {"1m": [], "1h": []}  # long cases use longer steps
    assert sorted(rule_name(*rule) for rule in ALERT_RULES) == sorted(CASES)
    for alert, condition in ALERT_RULES:
        minutes, metric, bad, good, others = CASES[rule_name(alert, condition)]
        step = "1m" if minutes < 100 else "1h"
        tests[step].append(
            {
                "interval": step,
                "input_series": [
                    *series_of("bad", {**others, metric: bad}),
                    *series_of("good", {**others, metric: good}),
                ],
                "promql_expr_test": [
                    {
                        "expr": f'count by (cluster_id) (ALERTS{{alertstate="firing", alertname="{alert}", condition="{condition}"}})',
                        "eval_time": f"{minutes}m",
                        "exp_samples": [{"labels": '{cluster_id="bad"}', "value": 1}],
                    }
                ],
            }
        )
    for step, some in tests.items():
        (tmp_path / step).write_text(
            json.dumps({"rule_files": [str(RULES)], "evaluation_interval": step, "tests": some})
        )
        promtool("test", "rules", tmp_path / step)


def test_alerts_about_long_work_scale_with_the_size(tmp_path):
    """Both clusters take equally long, but one has 500 GB, and works at the usual rate."""
    late = {"restore_test_duration_seconds": "12600", "scrub_completed_timestamp_seconds": "-500000"}
    test = {
        "interval": "1h",
        "input_series": [
            *series_of("small", {**late, "db_in_use_bytes": "5e9", "scrub_read_bytes_total": "0+1e8"}),
            *series_of("large", {**late, "db_in_use_bytes": "5e11", "scrub_read_bytes_total": "0+3e10"}),
        ],
        "promql_expr_test": [
            {
                "expr": f'count by (cluster_id) (ALERTS{{alertstate="firing", alertname="Strongroom{alert}"}})',
                "eval_time": "49h",
                "exp_samples": [{"labels": '{cluster_id="small"}', "value": 1}],
            }
            for alert in ("RestoreTestSlow", "ScrubOverdue")
        ],
    }
    path = tmp_path / "test"
    path.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "1h", "tests": [test]}))
    promtool("test", "rules", path)


def test_each_alert_has_its_runbook():
    runbooks = "docs/operations/alerts.md"
    sections = dict(re.findall(r"^## (\w+)\n((?:(?!## ).*\n)+)", (ROOT / runbooks).read_text(), re.M))
    assert list(sections) == list(dict(ALERT_RULES))
    assert len(sections) <= 32, "add a condition to the alert that has the same remedy"
    assert all(f"- `{condition}`: " in sections[alert] for alert, condition in ALERT_RULES if condition)
    assert re.findall(r'runbook_url: "(.*)"', RULES.read_text()) == [
        f"{runbooks}#{alert.lower()}" for alert, _ in ALERT_RULES
    ]
