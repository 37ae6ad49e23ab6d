strongroom_library(sr_base
    SOURCES alloc.c base64.c buf.c cgroup.c clock.c dir.c duration.c err.c file.c huge.c json/stream.c rate_limit.c log.c
        hashmap.c hex.c rfc3339.c siphash.c mailbox.c metrics.c secret.c shell.c thread.c treap.c tree.c worker.c)
if(NOT STRONGROOM_CLIENT_ONLY)
    target_sources(sr_base PRIVATE crc32.c json/object.c json/reader.c json/record.c text/escape.c text/ip_network.c)
    target_link_libraries(sr_base PUBLIC PkgConfig::jansson PkgConfig::libisal)
endif()
