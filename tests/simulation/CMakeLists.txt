add_subdirectory(core)
add_subdirectory(years)

# Runs complete nodes on one thread, in virtual time. See docs/simulation.md.
add_library(simulation STATIC
    faults.c membership.c network.c rpc.c rpc_service.c world.c checks/at_most_once.c checks/audit.c
    checks/determinism.c checks/durability.c checks/history.c checks/linearizability.c
    checks/model.c checks/permissions.c checks/storage.c member/disk.c member/files.c member/keys.c
    member/member.c member/member_api.c member/member_core.c member/member_hooks.c
    member/member_log.c member/member_rollback.c member/member_snapshot.c member/member_state.c
    failover/failover.c failover/forks.c failover/operator.c
    workload/clients.c workload/clients_read.c workload/leases.c workload/locks.c workload/request.c
    workload/users.c workload/users_admin.c workload/users_command.c workload/watchers.c)
target_link_libraries(simulation PUBLIC sr_api sr_controller sr_config sr_consensus_core sr_archive
    sr_raftlog sr_proto strongroom_options)
# member/member_hooks.c replaces these functions.
foreach(function sr_clock_monotonic_ns sr_clock_wall_ms sr_random_bytes sr_view_open
        sr_store_revision sr_lease_find sr_leases_find_expired sr_lineage_file_write)
    target_link_options(simulation INTERFACE -Wl,--wrap=${function})
endforeach()
add_executable(simulate simulate.c)
target_link_libraries(simulate PRIVATE simulation)

if(cmocka_FOUND)
    strongroom_test(simulation test_simulation.c simulation LABELS single-threaded)
endif()
