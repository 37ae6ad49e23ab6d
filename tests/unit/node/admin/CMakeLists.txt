# The admin port, compiled against a node that is not there (fakes.c) rather than linked to one.
add_library(admin_on_fakes STATIC fakes.c)
foreach(source admin admin_tls exposition health metrics_page process_metrics members_view
        members_metrics status_page listener backup_metrics backup_page restore_tests_page
        client_metrics history encryption_metrics etcd_metrics)
    target_sources(admin_on_fakes PRIVATE ${CMAKE_SOURCE_DIR}/node/admin/${source}.c)
endforeach()
target_link_libraries(admin_on_fakes PUBLIC
    strongroom_options sr_backup_metrics sr_cluster sr_proto sr_net sr_home_page PkgConfig::libmicrohttpd PkgConfig::gnutls)
strongroom_test(metrics_page test_metrics_page.c admin_on_fakes m)
strongroom_test(admin_history test_admin_history.c admin_on_fakes m)
strongroom_test(admin_port test_admin_port.c admin_on_fakes PkgConfig::openssl)
target_sources(test_admin_port PRIVATE
    ${CMAKE_SOURCE_DIR}/client/cli/encryption/certificate.c ${CMAKE_SOURCE_DIR}/client/cli/newfile.c)
