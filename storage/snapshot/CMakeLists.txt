strongroom_library(sr_snapshot
    SOURCES incremental_format.c incremental_reader.c incremental_reader_open.c format.c leases.c verify.c
        reader.c reader_open.c requests.c writer.c writer_finish.c writer_open.c
    LINK sr_state)
