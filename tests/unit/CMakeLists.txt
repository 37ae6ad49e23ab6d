add_library(unit_environment OBJECT environment.c)
target_link_libraries(unit_environment PUBLIC sr_base)
add_library(unit_clock OBJECT clock.c)
target_link_libraries(unit_clock PUBLIC sr_base PkgConfig::cmocka ${CMAKE_DL_LIBS})
target_link_options(unit_clock INTERFACE LINKER:--wrap=sr_clock_wait,--wrap=sr_clock_sleep)
add_library(unit_single_threaded OBJECT single_threaded.c)
target_link_libraries(unit_single_threaded PUBLIC strongroom_options)

add_custom_target(unit-threaded)    # the programs without the label single-threaded
add_custom_target(unit-unsanitized) # the programs with the label unsanitized

# strongroom_test(NAME SOURCE LINK ... [REAL_CLOCK] [LABELS LABEL ...] [CASES CASE ...])
#
# Builds the cmocka program test_NAME and registers it as unit.NAME. It has the clock of clock.h,
# unless it tests the real clock or another program. tests/run selects tests by these labels:
#
#   single-threaded  It never starts a thread, so ThreadSanitizer cannot find anything in it.
#   bulky            It has threads, but so much data that ThreadSanitizer runs it only on request.
#   unsanitized      It checks something that the sanitizers hide, so it also needs the release build.
#
# With CASES, a long program runs once for each, as unit.NAME.CASE, and gets the case as its argument.
function(strongroom_test name source)
    cmake_parse_arguments(ARG "REAL_CLOCK" "" "LABELS;CASES" ${ARGN})
    add_executable(test_${name} ${source})
    target_link_libraries(test_${name} PRIVATE ${ARG_UNPARSED_ARGUMENTS} unit_environment PkgConfig::cmocka)
    strongroom_use_precompiled(test_${name})
    if(NOT ARG_REAL_CLOCK)
        target_link_libraries(test_${name} PRIVATE unit_clock)
    endif()
    if("single-threaded" IN_LIST ARG_LABELS)
        target_link_libraries(test_${name} PRIVATE unit_single_threaded)
        set(timeout 3600) # tests/run gives these only the time that other tests leave
    else()
        set(timeout 900)
        add_dependencies(unit-threaded test_${name})
    endif()
    if("unsanitized" IN_LIST ARG_LABELS)
        add_dependencies(unit-unsanitized test_${name})
    else() # Fixtures come and go, so returning their memory to the kernel only causes page faults.
        set(malloc GLIBC_TUNABLES=glibc.malloc.trim_threshold=0x10000000:glibc.malloc.mmap_threshold=0x2000000)
    endif()
    list(PREPEND ARG_LABELS unit)
    foreach(case IN LISTS ARG_CASES)
        add_test(NAME unit.${name}.${case} COMMAND test_${name} ${case})
        list(APPEND registered unit.${name}.${case})
    endforeach()
    if(NOT ARG_CASES)
        add_test(NAME unit.${name} COMMAND test_${name})
        set(registered unit.${name})
    endif()
    set_tests_properties(${registered} PROPERTIES LABELS "${ARG_LABELS}" TIMEOUT ${timeout} ENVIRONMENT "${malloc}"
        FAIL_REGULAR_EXPRESSION "GROUP TEARDOWN; 0 test[(]s[)] run") # cmocka prints these, but exits with 0
endfunction()

# Optimizing the tests makes them compile seven times slower. The code under test is still optimized.
add_compile_options(-O0)
strongroom_precompile(precompiled_unit)

add_subdirectory(base)
add_subdirectory(proto)
add_subdirectory(cli)
add_subdirectory(client)
add_subdirectory(node/admin)
add_subdirectory(node/api)
add_subdirectory(node/backup)
add_subdirectory(node/cluster)
add_subdirectory(node/config)
add_subdirectory(node/consensus)
add_subdirectory(node/datadir)
add_subdirectory(node/encryption)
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
add_subdirectory(storage/sort)
add_subdirectory(storage/state)
add_subdirectory(storage/target)
