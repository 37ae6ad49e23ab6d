strongroom_library(sr_base
    SOURCES alloc.c background.c base64.c buf.c cgroup.c checked_clock.c clock.c crc32.c duration.c err.c file.c huge.c json.c json_reader.c rate_limit.c log.c log_line.c log_rate.c
        hashmap.c rfc3339.c siphash.c mailbox.c metrics.c secret.c shell.c shred.c thread.c tree.c write_behind.c
    LINK PkgConfig::jansson PkgConfig::libisal)
