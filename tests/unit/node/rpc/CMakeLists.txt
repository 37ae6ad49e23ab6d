add_library(test_rpc_kit STATIC server.c client.c etcd.c)
target_include_directories(test_rpc_kit PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(test_rpc_kit PUBLIC
    sr_rpc test_pki PkgConfig::openssl PkgConfig::libnghttp2 PkgConfig::cmocka)
strongroom_test(rpc_grpc test_grpc.c sr_rpc LABELS single-threaded)
strongroom_test(rpc_calls test_calls.c test_rpc_kit PkgConfig::zlib)
strongroom_test(rpc_limits test_limits.c test_rpc_kit LABELS bulky)
strongroom_test(rpc_streams test_streams.c test_rpc_kit)
strongroom_test(rpc_http1 test_http1.c test_rpc_kit)
strongroom_test(rpc_drain test_drain.c test_rpc_kit)
strongroom_test(rpc_time "test_time.c;fake_stream.c" sr_rpc PkgConfig::libnghttp2 PkgConfig::zlib
    LABELS single-threaded)
