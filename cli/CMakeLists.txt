# The strongroom command: one file a subcommand.
add_executable(strongroom
    commands.c completion.c help.c main.c manual.c parse.c profile.c
    access/emergency.c access/identity.c access/merge_changes.c access/merge_difference.c access/merge_signers.c
    access/merge_subjects.c access/row_text.c
    access/witness.c
    audit/audit.c audit/audit_follow.c audit/audit_inputs.c audit/audit_search.c
    audit/cursor.c audit/feed_lines.c audit/position.c
    audit/report.c audit/report_print.c audit/report_signature.c audit/subjects.c
    auth/auth.c auth/role.c auth/user.c
    backup/backup.c backup/discard_losses.c backup/print.c backup/rehearsal.c backup/restore_print.c backup/restore_test.c
    backup/restore_estimate.c backup/source.c backup/verify.c
    backup/check/check_target.c backup/check/guarantees.c backup/check/location.c backup/check/shared.c
    cluster/busiest.c cluster/drain.c cluster/init.c cluster/init_files.c cluster/member.c
    cluster/kubernetes.c cluster/machine.c cluster/member_files.c cluster/promote.c cluster/promote_dry_run.c
    cluster/promote_losses.c cluster/survey.c cluster/switchover.c cluster/takeover_finish.c cluster/takeover_status.c
    cluster/reload.c cluster/seal.c cluster/secrets.c cluster/status.c cluster/wait.c
    core/command.c
    encryption/cert.c encryption/certificate.c encryption/keygen.c encryption/revocation.c encryption/rotation.c
    encryption/issued.c encryption/issuing.c encryption/public_key.c encryption/renew.c
    erasure/certificate.c erasure/erase.c erasure/erase_list.c erasure/erase_print.c erasure/erase_record.c erasure/verify.c erasure/hold.c erasure/retention.c
    history/changes.c history/history.c history/revert.c history/revert_plan.c history/revert_writer.c
    index/find.c index/index.c
    kv/blob.c kv/export.c kv/export_file.c kv/export_lines.c kv/export_passes.c kv/export_subject.c
    kv/import_erasures.c kv/import_fields.c kv/import_keys.c kv/import_origin.c kv/import_records.c kv/import_template.c
    kv/kv.c kv/loader.c kv/records.c kv/subject_set.c kv/txn.c
    lease/lease.c
    login/credential.c login/device_flow.c login/login.c login/oauth.c login/store.c
    maintenance/debug.c maintenance/debug_sources.c maintenance/debug_stacks.c maintenance/dev.c
    maintenance/dev_child.c maintenance/dev_node.c maintenance/dev_proxy.c
    offline/access_merge.c offline/check.c offline/disk_rows.c offline/takeover_conflicts.c offline/takeover_patterns.c
    offline/export_lost.c offline/import_etcd.c offline/live_etcd.c offline/permit_bootstrap.c offline/rebuild.c
    offline/recover.c offline/rotate_key.c offline/takeover.c offline/takeover_clusters.c offline/takeover_control.c
    offline/takeover_later_keys.c offline/takeover_target.c
    offline/takeover_members.c offline/takeover_revision.c offline/takeover_survey.c offline/takeover_watch.c offline/unseal.c offline/work_dir.c
    offline/restore/build.c offline/restore/command.c offline/restore/download.c offline/restore/losses.c
    offline/restore/plan.c offline/restore/takeover.c
    policy/access_changes.c policy/default_policy.c policy/dictionary.c policy/pending.c policy/policy.c policy/purge_wait.c
    proxy/listener.c proxy/peer_user.c proxy/proxy.c proxy/server.c
    rpc/broadcast.c rpc/hints.c rpc/join_file.c rpc/members.c rpc/node_settings.c rpc/remote.c rpc/report_source.c
    util/consent.c util/input.c util/newfile.c util/outfile.c util/output.c util/progress.c util/settings.c util/text.c
    watch/watch.c)
target_link_libraries(strongroom PRIVATE
    strongroom_static sr_proto sr_cluster sr_failover sr_report
    sr_datadir_from_backup sr_datadir_from_etcd sr_restore sr_config sr_oidc PkgConfig::openssl
    PkgConfig::libcurl PkgConfig::libdw)
strongroom_use_precompiled(strongroom)
include(GNUInstallDirs)
install(TARGETS strongroom)

# The command writes its own man pages and completion scripts, where it can run.
if((NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR) AND NOT STRONGROOM_SANITIZE)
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
