# The file in which etcd keeps its state: written for who leaves, read for who comes.
strongroom_library(sr_etcd
    SOURCES bolt_reader.c bolt_writer.c export.c hash.c import.c import_subjects.c pair.c users.c
    LINK sr_archive)
