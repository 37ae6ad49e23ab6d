# Opens and creates data directories.
strongroom_library(sr_datadir
    SOURCES live_members.c bootstrap_file.c bootstrap_permission.c clock_guard.c copy.c format.c
        create.c datadir.c lock.c seal_marker.c audit_spool.c from_recovery_source.c install.c joined.c destination.c scrub_file.c
        scrubber.c recovery_source.c needs_check.c verify.c lineage_file.c message_file.c repair/peers.c rewrap_request.c
    LINK sr_consensus_core sr_archive sr_config)
strongroom_library(sr_datadir_from_backup
    SOURCES from_backup.c
    LINK sr_datadir sr_restore)
strongroom_library(sr_datadir_from_etcd
    SOURCES from_etcd.c
    LINK sr_datadir sr_etcd)
