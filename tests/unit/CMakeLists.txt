# The longest tests start first, so that they do not run alone at the end. snapshot_transfer and
# the *_rejected tests spend most of their time waiting.
set(longest snapshot_transfer peers_members archive_memory restore_signer store_pages raftlog_corruption
    raftlog_crash restore_clocks restore_plan peers_rejected stream_rejected backup_job store_model snapshot
    request_ids restore_fetch backup_verify restore_fetch_parallel restore_staging consensus_seeds command)

add_library(unit_environment OBJECT environment.c)
target_link_libraries(unit_environment PUBLIC sr_base)
add_library(unit_clock OBJECT clock.c)
target_link_libraries(unit_clock PUBLIC sr_base PkgConfig::cmocka ${CMAKE_DL_LIBS})
target_link_options(unit_clock INTERFACE LINKER:--wrap=sr_clock_wait,--wrap=sr_clock_sleep)

# strongroom_test(NAME SOURCE LINK ... [REAL_CLOCK])
#
# Builds the cmocka program test_NAME and registers it as unit.NAME. It has the clock of clock.h,
# unless the real clock is its subject.
function(strongroom_test name source)
    cmake_parse_arguments(ARG "REAL_CLOCK" "" "" ${ARGN})
    add_executable(test_${name} ${source})
    target_link_libraries(test_${name} PRIVATE ${ARG_UNPARSED_ARGUMENTS} unit_environment PkgConfig::cmocka)
    if(NOT ARG_REAL_CLOCK)
        target_link_libraries(test_${name} PRIVATE unit_clock)
    endif()
    add_test(NAME unit.${name} COMMAND test_${name})
    set_tests_properties(unit.${name} PROPERTIES LABELS unit TIMEOUT 900)
    list(FIND longest ${name} position)
    if(NOT position EQUAL -1)
        math(EXPR cost "90 - ${position}")
        set_tests_properties(unit.${name} PROPERTIES COST ${cost})
    endif()
endfunction()

# Optimizing the tests makes them compile seven times slower. The code under test is still optimized.
add_compile_options(-O0)

add_subdirectory(base)
add_subdirectory(proto)
add_subdirectory(client)
add_subdirectory(node/admin)
add_subdirectory(node/api)
add_subdirectory(node/backup)
add_subdirectory(node/cluster)
add_subdirectory(node/config)
add_subdirectory(node/consensus)
add_subdirectory(node/datadir)
add_subdirectory(node/failover)
add_subdirectory(node/net)
add_subdirectory(node/peer)
add_subdirectory(node/rpc)
add_subdirectory(node/seal)
add_subdirectory(node/snapshot)
add_subdirectory(storage/backup)
add_subdirectory(storage/etcd)
add_subdirectory(storage/encryption)
add_subdirectory(storage/faults)
add_subdirectory(storage/mvcc)
add_subdirectory(storage/raftlog)
add_subdirectory(storage/snapshot)
add_subdirectory(storage/state)
add_subdirectory(storage/target)
