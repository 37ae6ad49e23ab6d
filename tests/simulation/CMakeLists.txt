add_subdirectory(core)
add_subdirectory(years)

# The whole node but its threads, in virtual time. See docs/simulation.md.
add_library(simulation STATIC world.c member.c member_copy.c member_snapshot.c member_log.c member_state.c disk.c files.c keys.c
    member_api.c member_core.c member_hooks.c rpc.c rpc_service.c locks.c audit.c
    network.c clients.c clients_read.c leases.c request.c history.c faults.c roster.c
    model.c watchers.c rights.c users.c users_admin.c users_command.c
    check_durable.c check_order.c check_once.c check_state.c check_storage.c)
target_link_libraries(simulation PUBLIC sr_api sr_controller sr_config sr_consensus_core sr_archive
    sr_raftlog sr_proto strongroom_options)
# member_hooks.c has these.
foreach(function sr_clock_monotonic_ns sr_clock_wall_ms sr_random_bytes sr_view_open
        sr_store_revision sr_lease_find sr_leases_find_expired)
    target_link_options(simulation INTERFACE -Wl,--wrap=${function})
endforeach()
add_executable(simulate simulate.c)
target_link_libraries(simulate PRIVATE simulation)

pkg_check_modules(cmocka IMPORTED_TARGET cmocka)
if(cmocka_FOUND)
    add_executable(test_simulation test_simulation.c)
    target_link_libraries(test_simulation PRIVATE simulation PkgConfig::cmocka)
    add_test(NAME unit.simulation COMMAND test_simulation)
    set_tests_properties(unit.simulation PROPERTIES LABELS unit TIMEOUT 900 COST 100)
endif()
