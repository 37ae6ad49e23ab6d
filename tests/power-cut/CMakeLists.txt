# The writers that tests/power-cut/run interrupts with simulated power failures.
add_executable(raftlog_writer raftlog_writer.c)
target_link_libraries(raftlog_writer PRIVATE sr_raftlog)
add_executable(store_writer store_writer.c)
target_link_libraries(store_writer PRIVATE sr_archive)
add_executable(subject_writer subject_writer.c steps.c)
target_link_libraries(subject_writer PRIVATE sr_archive)
if(cmocka_FOUND) # it uses the fixtures of the unit tests
    add_executable(index_writer index_writer.c steps.c)
    target_link_libraries(index_writer PRIVATE sr_datadir sr_consensus_core sr_archive unit_environment PkgConfig::cmocka)
    target_link_options(index_writer PRIVATE LINKER:--wrap=sr_indexes_rebuild,--wrap=sr_file_pwrite)
    target_compile_options(index_writer PRIVATE -O0)
endif()
