strongroom_library(coroutine SOURCES coroutine.c LINK sr_base)

add_subdirectory(core)
add_subdirectory(takeovers)
add_subdirectory(years)

# Runs complete nodes on one thread, in virtual time. See docs/simulation.md.
add_library(simulation STATIC
    faults.c membership.c network.c rpc.c rpc_service.c world.c checks/at_most_once.c checks/audit.c
    checks/determinism.c checks/durability.c checks/history.c checks/linearizability.c checks/retention.c
    checks/feed.c checks/model.c checks/permissions.c checks/storage.c member/disk.c member/files.c member/keys.c
    member/member.c member/member_api.c member/member_core.c member/member_hooks.c
    member/member_log.c member/member_rollback.c member/member_snapshot.c member/member_state.c
    failover/acceptor.c failover/failover.c failover/forks.c failover/operator.c
    member/member_backups.c member/threads.c failover/cutover.c failover/disaster.c failover/rehearsal.c
    repair/leader.c repair/repair.c repair/requester.c repair/volumes.c
    backup/backup.c backup/erasures.c backup/restores.c backup/target.c
    workload/blobs.c workload/clients.c workload/clients_read.c workload/indexes.c workload/leases.c workload/locks.c workload/request.c
    workload/users.c workload/users_admin.c workload/users_command.c workload/watchers.c)
target_link_libraries(simulation PUBLIC coroutine sr_api sr_backup_manager sr_controller sr_config sr_consensus_core sr_archive
    sr_raftlog sr_proto strongroom_options)
strongroom_use_precompiled(simulation)
# The simulator replaces these functions (tests/wrap.h).
foreach(function sr_clock_monotonic_ns sr_clock_wall_ms getrandom sr_view_open
        sr_store_revision sr_lease_find sr_leases_find_expired sr_lineage_file_write sr_origins_add
        pthread_create pthread_setname_np pthread_join pthread_mutex_lock setpriority sr_background_thread sr_clock_wait
        sr_clock_boot_ms sr_clock_sleep sr_mailbox_wait sr_target_open_s3 sr_target_set_guard
        sr_audit_page_bytes sr_position_is_ahead sr_core_guard_enabled sr_backup_may_lack_holds
        sr_feed_position_open sr_selection_overlaps)
    target_link_options(simulation INTERFACE -Wl,--wrap=${function})
endforeach()
add_executable(simulate simulate.c)
target_link_libraries(simulate PRIVATE simulation simulation_fakes)

if(cmocka_FOUND)
    # The cases come from the source, so that a new one cannot be forgotten.
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS test_simulation.c)
    file(STRINGS test_simulation.c cases REGEX "cmocka_unit_test")
    list(TRANSFORM cases REPLACE ".*[(]([a-z0-9_]+).*" "\\1")
    strongroom_test(simulation test_simulation.c simulation simulation_fakes REAL_CLOCK LABELS single-threaded
        CASES ${cases})
    # It is not a unit test, because it tests the simulator. tests/run has it as a suite of its own.
    add_executable(test_planted_bugs EXCLUDE_FROM_ALL test_planted_bugs.c)
    target_link_libraries(test_planted_bugs PRIVATE simulation simulation_fakes unit_environment PkgConfig::cmocka)
endif()
