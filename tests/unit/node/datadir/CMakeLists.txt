add_executable(test_datadir test_datadir.c ${CMAKE_SOURCE_DIR}/node/datadir/datadir.c ${CMAKE_SOURCE_DIR}/node/datadir/lock.c
    ${CMAKE_SOURCE_DIR}/node/datadir/format.c ${CMAKE_SOURCE_DIR}/node/datadir/bootstrap_file.c)
target_link_libraries(test_datadir PRIVATE sr_config sr_encryption PkgConfig::cmocka)
add_test(NAME unit.datadir COMMAND test_datadir)
set_tests_properties(unit.datadir PROPERTIES LABELS unit TIMEOUT 300)
add_executable(test_datadir_install test_install.c ${CMAKE_SOURCE_DIR}/node/datadir/install.c)
target_link_libraries(test_datadir_install PRIVATE sr_config sr_consensus_core sr_archive PkgConfig::cmocka)
add_test(NAME unit.datadir_install COMMAND test_datadir_install)
set_tests_properties(unit.datadir_install PROPERTIES LABELS unit TIMEOUT 300)
