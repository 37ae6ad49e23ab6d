# The services over a real store; rpc and consensus are doubles in the harness.
add_library(sr_api_harness STATIC harness.c)
target_link_libraries(sr_api_harness PUBLIC sr_api sr_archive PkgConfig::cmocka)
foreach(part write read range_stream work other cluster strongroom lease watch lock auth)
    strongroom_test(service_${part} test_${part}.c sr_api_harness sr_api sr_api_harness)
endforeach()
target_sources(test_service_watch PRIVATE view_race.c)
target_link_options(test_service_watch PRIVATE -Wl,--wrap=sr_view_open)
strongroom_test(watch_index test_watch_index.c sr_api sr_archive)
