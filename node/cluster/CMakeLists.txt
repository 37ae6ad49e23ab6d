# Cluster-wide logic: joining, zones, safety rules for changes, and the controller.
strongroom_library(sr_cluster
    SOURCES bootstrap_port.c bootstrap_rules.c
        compactor.c defragment_queue.c history.c index/pacer.c join.c join_match.c join_server.c overview.c zone_preference.c probe.c rejoin.c
        consistency_check.c consistency_compare.c restart_lock.c safety_rules.c backup_secret.c member_health.c controller.c join_token.c zones.c
        repair/admission.c repair/files.c repair/rules.c repair/seal_notice.c
    LINK sr_datadir sr_peer sr_applier)
# These use consensus only through its headers; the daemon links it.
strongroom_library(sr_controller
    SOURCES audit.c blob/task.c controller_loop.c erasure/requests.c erasure/task.c index/task.c initial_members.c policy/key_fetcher.c policy/task.c repair/reports.c repair/task.c
    LINK sr_cluster sr_proposer)
