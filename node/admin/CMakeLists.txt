strongroom_library(sr_admin
    SOURCES admin.c backup_page.c client_metrics.c encryption_metrics.c etcd_metrics.c exposition.c findings.c
        health.c history.c members_metrics.c members_view.c metrics_page.c pages.c port_tls.c process_metrics.c share_metrics.c
        status_page.c
    LINK sr_backup_metrics sr_backup_policy sr_cluster sr_status sr_snapshots sr_rpc sr_consensus sr_net sr_home_page)

strongroom_library(sr_home_page SOURCES home_page.c LINK sr_base PkgConfig::openssl)
strongroom_embed(sr_home_page sr_home_files ${CMAKE_CURRENT_SOURCE_DIR} home.html)
