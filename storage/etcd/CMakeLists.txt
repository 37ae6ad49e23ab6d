# Imports and exports etcd's database format, for migrations in either direction.
strongroom_library(sr_etcd
    SOURCES bolt_reader.c bolt_writer.c export.c hash.c import.c pair.c users.c
    LINK sr_archive)
