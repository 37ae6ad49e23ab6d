# The strongroom command: one file a subcommand.
add_executable(strongroom
    audit/audit.c audit/audit_actions.c audit/audit_log.c audit/audit_search.c
    auth/auth.c encryption/certificate.c maintenance/check.c completion.c maintenance/debug.c maintenance/debug_sources.c maintenance/debug_stacks.c
    maintenance/dev.c maintenance/dev_node.c backup/restore_test.c erasure/erase.c erasure/erase_print.c kv/export.c help.c cluster/import_etcd.c kv/import_records.c
    audit/report.c audit/report_access.c audit/report_section.c audit/report_audit.c audit/report_encryption.c audit/report_print.c
    audit/report_resilience.c
    maintenance/check_disk.c cluster/init.c cluster/init_files.c cluster/record_policy.c maintenance/dev_users.c
    input.c command.c lock/child.c lock/supervisor.c encryption/keygen.c kv/kv.c lease/lease.c cluster/drain.c cluster/live_etcd.c kv/loader.c lock/lock.c manual.c
    cluster/member.c rpc/members.c newfile.c rpc/node_settings.c options.c output.c encryption/cert.c profile.c progress.c maintenance/rebuild.c kv/records.c
    cluster/recover.c rpc/remote.c rpc/remote_call.c backup/restore.c backup/restore_options.c backup/restore_print.c auth/role.c encryption/rotation.c settings.c
    rpc/broadcast.c cluster/reload.c encryption/revocation.c cluster/seal.c maintenance/unseal.c
    backup/backup.c backup/print.c backup/source.c cluster/status.c main.c text.c kv/txn.c auth/user.c backup/verify.c cluster/wait.c
    watch/watch.c proxy/proxy.c proxy/listener.c proxy/server.c maintenance/dev_proxy.c)
target_link_libraries(strongroom PRIVATE
    strongroom_static sr_proto sr_cluster
    sr_datadir_from_backup sr_datadir_from_etcd sr_restore sr_config PkgConfig::openssl
    PkgConfig::libarchive PkgConfig::libcurl PkgConfig::libdw)
set_target_properties(strongroom PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/client)
include(GNUInstallDirs)
install(TARGETS strongroom)

# The command writes its own man pages and completion scripts, where it can run.
if(NOT CMAKE_CROSSCOMPILING AND NOT STRONGROOM_SANITIZE)
    set(share ${CMAKE_BINARY_DIR}/share)
    add_custom_command(TARGET strongroom POST_BUILD
        COMMAND ${CMAKE_COMMAND} -E rm -rf ${share}/man/man1
        COMMAND ${CMAKE_COMMAND} -E make_directory ${share}/man/man1
        COMMAND strongroom manual ${share}/man/man1
        VERBATIM)
    install(DIRECTORY ${share}/man/man1 TYPE MAN)
    set(shells bash zsh fish)
    set(scripts bash-completion/completions/strongroom zsh/site-functions/_strongroom
        fish/vendor_completions.d/strongroom.fish)
    foreach(shell script IN ZIP_LISTS shells scripts)
        cmake_path(GET script PARENT_PATH folder)
        add_custom_command(TARGET strongroom POST_BUILD
            COMMAND ${CMAKE_COMMAND} -E make_directory ${share}/${folder}
            COMMAND strongroom completion ${shell} > ${share}/${script}
            VERBATIM)
        install(FILES ${share}/${script} DESTINATION ${CMAKE_INSTALL_DATADIR}/${folder})
    endforeach()
endif()
