# What takes longest begins first, or the others would end and wait for it. image_transfer and the
# refused ones mostly wait.
set(longest image_transfer peers_members archive_memory restore_signer store_pages raftlog_damage raftlog_crash
    restore_clocks restore_plan peers_refused stream_refused offsite_lane store_model image requests restore_fetch
    restore_verify restore_parallel staged consensus_seeds command)

# strongroom_test(NAME SOURCE LINK ...): one cmocka program, known to ctest by its name.
function(strongroom_test name source)
    add_executable(test_${name} ${source})
    target_link_libraries(test_${name} PRIVATE ${ARGN} PkgConfig::cmocka)
    add_test(NAME unit.${name} COMMAND test_${name})
    set_tests_properties(unit.${name} PROPERTIES LABELS unit TIMEOUT 900)
    list(FIND longest ${name} place)
    if(NOT place EQUAL -1)
        math(EXPR cost "90 - ${place}")
        set_tests_properties(unit.${name} PROPERTIES COST ${cost})
    endif()
endfunction()

# Compiling the tests optimized takes seven times as long, and what they test is optimized all the same.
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
add_subdirectory(node/net)
add_subdirectory(node/peer)
add_subdirectory(node/rpc)
add_subdirectory(node/seal)
add_subdirectory(node/snapshot)
add_subdirectory(storage/backup)
add_subdirectory(storage/etcd)
add_subdirectory(storage/encryption)
add_subdirectory(storage/mvcc)
add_subdirectory(storage/raftlog)
add_subdirectory(storage/snapshot)
add_subdirectory(storage/state)
add_subdirectory(storage/target)
