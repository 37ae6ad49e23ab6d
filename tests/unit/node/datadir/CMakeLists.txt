add_executable(test_node_datadir test_datadir.c ${CMAKE_SOURCE_DIR}/node/datadir/datadir.c ${CMAKE_SOURCE_DIR}/node/datadir/lock.c
    ${CMAKE_SOURCE_DIR}/node/datadir/format.c ${CMAKE_SOURCE_DIR}/node/datadir/bootstrap_file.c)
target_link_libraries(test_node_datadir PRIVATE sr_config sr_encryption PkgConfig::cmocka)
add_test(NAME unit.node_datadir COMMAND test_node_datadir)
set_tests_properties(unit.node_datadir PROPERTIES LABELS unit TIMEOUT 300)
add_executable(test_node_adopt test_install.c ${CMAKE_SOURCE_DIR}/node/datadir/install.c)
target_link_libraries(test_node_adopt PRIVATE sr_config sr_consensus_core sr_archive PkgConfig::cmocka)
add_test(NAME unit.node_adopt COMMAND test_node_adopt)
set_tests_properties(unit.node_adopt PROPERTIES LABELS unit TIMEOUT 300)
