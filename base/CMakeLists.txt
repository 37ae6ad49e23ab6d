strongroom_library(sr_base
    SOURCES alloc.c base64.c buf.c cgroup.c clock.c crc32.c duration.c err.c file.c huge.c json.c json_reader.c rate_limit.c log.c
        hashmap.c rfc3339.c siphash.c mailbox.c metrics.c secret.c shell.c thread.c tree.c
    LINK PkgConfig::jansson PkgConfig::libisal)
