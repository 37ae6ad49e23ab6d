# load program and runner
add_executable(store_bench store_bench.c)
target_link_libraries(store_bench PRIVATE sr_archive)

# The load program for tests/bench/run: one thread, any etcd v3 server over TLS.
add_executable(strongroom-load load.c load_connection.c load_ops.c load_histogram.c
    load_gaps.c load_options.c load_streams.c)
target_link_libraries(strongroom-load PRIVATE sr_base PkgConfig::libnghttp2 PkgConfig::openssl)

add_executable(raftlog_bench raftlog_bench.c)
target_link_libraries(raftlog_bench PRIVATE sr_raftlog)

add_executable(client_bench client_bench.c)
target_link_libraries(client_bench PRIVATE strongroom_options strongroom_shared)

add_executable(client_floor client_floor.c)
target_link_libraries(client_floor PRIVATE sr_base PkgConfig::libnghttp2 PkgConfig::openssl)
