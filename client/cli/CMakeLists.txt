# The strongroom command: one file a subcommand.
add_executable(strongroom
    audit.c audit_actions.c audit_log.c audit_search.c
    auth.c certificate.c check.c completion.c debug.c debug_sources.c debug_stacks.c
    dev.c dev_node.c drill.c erase.c erase_print.c export.c help.c import.c import_records.c
    evidence.c evidence_access.c evidence_answer.c evidence_audit.c evidence_keys.c evidence_print.c
    evidence_resilience.c
    check_disk.c init.c init_files.c record_policy.c dev_users.c
    input.c invocation.c job.c supervisor.c keygen.c keys.c lease.c leave.c live_etcd.c loader.c lock.c manual.c
    member.c members.c newfile.c node_settings.c options.c output.c pki.c profile.c progress.c rebuild.c records.c
    recover.c remote.c remote_call.c restore.c restore_options.c restore_print.c role.c rotation.c settings.c
    everyone.c reload.c revocation.c seal.c unseal.c
    snapshot.c snapshot_print.c source.c status.c strongroom.c text.c txn.c user.c verify.c wait.c
    watch.c proxy.c proxy_listener.c proxy_server.c dev_proxy.c)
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
