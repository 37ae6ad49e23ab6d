# The programs of the benchmarks: a load generator for any etcd v3 server, and two sources of latency.
add_executable(strongroom-load load.c load_connection.c load_ops.c load_options.c load_records.c)
target_link_libraries(strongroom-load PRIVATE sr_base PkgConfig::libnghttp2 PkgConfig::openssl)

add_executable(strongroom-delay delay.c)
target_link_libraries(strongroom-delay PRIVATE sr_base)

add_executable(strongroom-link link.c)
target_link_libraries(strongroom-link PRIVATE sr_base)
