# The archive and manifest formats.
strongroom_library(sr_archive
    SOURCES archive_check.c archive_digest.c archive_format.c archive_reader.c archive_writer.c
        manifest.c manifest_check.c object_name.c signers.c restore/staging.c restore/staging_incremental.c
        restore/staging_subjects.c restore/staging_verify.c
    LINK sr_snapshot PkgConfig::libzstd)
# Downloads, verifies, and restores the backups at a target.
strongroom_library(sr_restore
    SOURCES restore/fetch.c restore/fetch_all.c parallel.c restore/original.c restore/plan.c restore/plan_base.c restore/plan_check.c restore/plan_list.c
        restore/plan_consolidated.c restore/plan_continued.c restore/plan_manifests.c restore/restored_steps.c
        restore/plan_names.c restore/plan_signer.c restore/absence.c restore/archive_start.c restore/archive_stream.c
        restore/later_audit.c restore/restore_test.c restore/stage.c
        audit_segment.c segment_search.c segment_store.c key_page.c subject_keys.c restore/subject_keys_fetch.c verify/verify.c
        takeover/announcement.c takeover/control_fetch.c takeover/heartbeat.c takeover/takeover_key.c
        takeover/cluster_read.c takeover/delete_markers.c takeover/loss.c takeover/reader.c takeover/reader_histories.c takeover/reader_results.c takeover/reader_retired.c
        takeover/reader_visit.c takeover/trust.c
    LINK sr_target sr_archive)
