# The admin port, compiled against a fake node (fakes.c).
add_library(admin_on_fakes STATIC fakes.c)
foreach(source admin pages exposition health metrics_page process_metrics members_view
        members_metrics status_page backup_page findings
        client_metrics history encryption_metrics etcd_metrics share_metrics)
    target_sources(admin_on_fakes PRIVATE ${CMAKE_SOURCE_DIR}/node/admin/${source}.c)
endforeach()
target_link_libraries(admin_on_fakes PUBLIC
    strongroom_options sr_backup_metrics sr_cluster sr_status sr_proto sr_rpc sr_home_page)
target_link_options(admin_on_fakes INTERFACE -Wl,--wrap=sr_rpc_metrics)
strongroom_test(metrics_page test_metrics_page.c admin_on_fakes m LABELS single-threaded)
strongroom_test(admin_history test_admin_history.c admin_on_fakes m LABELS single-threaded)
strongroom_test(admin_port test_admin_port.c admin_on_fakes PkgConfig::openssl)
target_sources(test_admin_port PRIVATE
    ${CMAKE_SOURCE_DIR}/cli/encryption/certificate.c ${CMAKE_SOURCE_DIR}/cli/encryption/public_key.c
    ${CMAKE_SOURCE_DIR}/cli/util/newfile.c)
