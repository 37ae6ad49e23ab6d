# Mixes restores, recoveries, and promotions in virtual time. See docs/simulation.md.
add_library(takeovers OBJECT
    checks/access.c checks/keys.c checks/loss.c checks/order.c checks/register.c checks/report.c
    consensus.c disk_copy.c faults.c history.c machine.c node.c offline.c operator.c people.c process.c promotion.c
    remainders.c rules.c run.c standby.c
    targets.c workload.c world.c)
target_link_libraries(takeovers PUBLIC coroutine sr_backup_manager sr_controller
    $<TARGET_PROPERTY:strongroom,LINK_LIBRARIES>)
strongroom_use_precompiled(takeovers)
# The simulator replaces these functions (tests/wrap.h). Those from sr_verified_successor on are in rules.c.
foreach(function sr_clock_monotonic_ns sr_clock_boot_ms sr_clock_wall_ms sr_clock_wait sr_clock_sleep getrandom
        sr_thread_start pthread_join pthread_mutex_lock setpriority sr_background_thread flock fsync fdatasync
        sr_subjects_erase sr_control_install_finish
        sr_store_open sr_raftlog_open sr_target_open_s3 sr_recover_detect_live_members
        takeover_plan losses_get_consent sr_later_rows_read
        sr_verified_successor sr_gate_is_open takeover_target_announce attempt_check_witnessed sr_takeover_reader_run
        sr_control_newer sr_backup_remainder sr_witnesses_lacking sr_backup_may_lack_holds)
    target_link_options(takeovers INTERFACE -Wl,--wrap=${function})
endforeach()
# The operator runs the commands in this process, so the programs have all of `strongroom` except for main.
target_sources(takeovers INTERFACE "$<FILTER:$<TARGET_OBJECTS:strongroom>,EXCLUDE,/main[.]c[.]o$>")

add_executable(simulate_takeovers simulate.c)
target_link_libraries(simulate_takeovers PRIVATE takeovers simulation_fakes)

if(cmocka_FOUND)
    # Like test_planted_bugs, it is not a unit test. tests/run has it as a suite of its own.
    add_executable(test_takeovers test_takeovers.c)
    target_link_libraries(test_takeovers PRIVATE takeovers simulation_fakes PkgConfig::cmocka)
endif()
