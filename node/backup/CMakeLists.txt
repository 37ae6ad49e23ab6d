# Schedule and retention rules: pure functions.
strongroom_library(sr_backup_policy
    SOURCES erasure/location.c erasure/readable.c retention.c revision_times.c schedule.c
    LINK sr_config)
# Backup metrics, which the admin port links without the jobs.
strongroom_library(sr_backup_metrics
    SOURCES metrics.c
    LINK sr_base)
# Backup jobs. They reach consensus only through a table of functions.
strongroom_library(sr_backup_jobs
    SOURCES audit_mover.c segment_check.c backup.c job.c job_due.c job_run.c prefix.c existence_check.c
        prune.c scheduler.c prefix_select.c erasure/subject_keys.c
        related/marker.c related/objects.c related/related.c
    LINK sr_backup_policy sr_backup_metrics sr_restore)
# Restore tests.
strongroom_library(sr_restore_tests
    SOURCES restore_test/restore_test_results.c restore_test/restore_test_run.c restore_test/restore_tests.c
    LINK sr_backup_metrics sr_restore sr_config)
# Connects both to the daemon.
strongroom_library(sr_backups
    SOURCES backups.c
    LINK sr_backup_jobs sr_restore_tests)
