# Schedule and retention rules: pure functions.
strongroom_library(sr_backup_policy
    SOURCES consolidation.c erasure/location.c erasure/readable.c erasure/undeletable.c last_backup.c retention.c schedule.c witnesses.c
    LINK sr_config sr_state)
# Backup metrics, which the admin port links without the jobs.
strongroom_library(sr_backup_metrics
    SOURCES metrics.c
    LINK sr_base)
# Reads the heartbeats at the targets; the command links it too.
strongroom_library(sr_heartbeat_lookup
    SOURCES takeover/heartbeat_lookup.c
    LINK sr_restore sr_config)
# Reads the moved entries of the audit log; the API links it too.
strongroom_library(sr_moved_entries
    SOURCES audit/moved_entries.c
    LINK sr_restore sr_config)
# Backup jobs. They reach consensus only through a table of functions.
strongroom_library(sr_backup_jobs
    SOURCES attempt.c audit/audit_mover.c chain_check.c claim.c deletion_warning.c existence_check.c history_check.c job.c job_due.c locks.c
        prefix.c prefix_select.c prune.c record.c scheduler.c audit/segment_check.c audit/segment_key.c sign.c upload.c
        erasure/key_check.c erasure/page_cache.c erasure/connections.c
        erasure/history.c erasure/removal.c erasure/subject_keys.c
        protection/key_locks.c protection/repair_report.c protection/segment_locks.c protection/shared_check.c
        remainder/end_check.c remainder/expiry.c remainder/kept.c remainder/newest.c remainder/objects.c
        remainder/signed_clusters.c remainder/survey.c takeover/announcer.c takeover/empty_target.c
        takeover/continuation.c takeover/fence.c takeover/gate.c
    LINK sr_backup_policy sr_backup_metrics sr_heartbeat_lookup sr_moved_entries)
# Restore tests.
strongroom_library(sr_restore_tests
    SOURCES restore_test/restore_test_results.c restore_test/restore_test_run.c restore_test/restore_tests.c
    LINK sr_backup_jobs)
# Connects both to the daemon.
strongroom_library(sr_backup_manager
    SOURCES manager.c
    LINK sr_backup_jobs sr_restore_tests)
