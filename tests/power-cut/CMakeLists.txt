# The writers that tests/power-cut/run interrupts with simulated power failures.
add_executable(raftlog_writer raftlog_writer.c)
target_link_libraries(raftlog_writer PRIVATE sr_raftlog)
add_executable(store_writer store_writer.c)
target_link_libraries(store_writer PRIVATE sr_archive)
add_executable(subject_writer subject_writer.c)
target_link_libraries(subject_writer PRIVATE sr_archive)
