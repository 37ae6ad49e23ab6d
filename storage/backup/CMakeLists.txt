# What leaves the cluster, as files.
strongroom_library(sr_archive
    SOURCES archive_check.c archive_digest.c archive_format.c archive_reader.c archive_writer.c
        manifest.c manifest_check.c manifest_rules.c object_name.c signers.c staging.c staging_changes.c
        staging_subjects.c staging_verify.c
    LINK sr_snapshot PkgConfig::libzstd)
# What a target has of a cluster: fetched, compared, and put together to a state.
strongroom_library(sr_restore
    SOURCES fetch.c fetch_all.c parallel.c plan.c plan_base.c plan_check.c plan_clock.c plan_list.c
        plan_manifests.c plan_signer.c restore_test.c restore_test_place.c rfc3339.c stage.c
        audit_segment.c subject_keys.c subject_keys_fetch.c verify.c verify_archive.c
    LINK sr_target sr_archive)
