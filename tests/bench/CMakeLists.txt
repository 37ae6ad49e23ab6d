# The programs of the benchmarks: a load generator for any etcd v3 server, and two sources of latency.
add_executable(strongroom-load load/connection.c load/load.c load/ops.c load/options.c load/records.c)
target_link_libraries(strongroom-load PRIVATE sr_base PkgConfig::libnghttp2 PkgConfig::openssl)

add_executable(strongroom-delay delay.c)
target_link_libraries(strongroom-delay PRIVATE sr_base)

add_executable(strongroom-link link.c)
target_link_libraries(strongroom-link PRIVATE sr_base)
