strongroom_library(sr_snapshot
    SOURCES changes_format.c changes_reader.c changes_reader_open.c format.c leases.c read_back.c
        reader.c reader_open.c requests.c writer.c writer_finish.c writer_open.c
    LINK sr_state)
