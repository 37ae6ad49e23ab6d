# Tests the services over a real store; the harness fakes RPC and consensus.
add_library(sr_api_harness STATIC harness.c)
target_link_libraries(sr_api_harness PUBLIC sr_api sr_archive PkgConfig::cmocka)
foreach(part kv/write kv/read kv/range_stream kv/long_requests kv/prefetch maintenance/maintenance cluster/cluster cluster/admin
        lease/lease watch/watch lock/lock core/pending core/overload)
    string(REPLACE "/" "/test_" source ${part}.c)
    cmake_path(GET part FILENAME name)
    strongroom_test(service_${name} ${source} sr_api_harness sr_api sr_api_harness)
endforeach()
strongroom_test(service_auth auth/test_auth.c sr_api_harness sr_api sr_api_harness LABELS bulky)
target_sources(test_service_watch PRIVATE watch/view_race.c)
target_link_options(test_service_watch PRIVATE -Wl,--wrap=sr_view_open)
target_link_options(test_service_prefetch PRIVATE -Wl,--wrap=getrusage)
strongroom_test(watch_index watch/test_watch_index.c sr_api sr_archive LABELS single-threaded)
