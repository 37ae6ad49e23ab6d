strongroom_library(sr_snapshot
    SOURCES incremental_format.c incremental_reader.c format.c leases.c verify.c reader.c requests.c
        control_chunks.c pipeline.c progress.c stream_reader.c writer.c writer_check.c writer_index.c writer_pipeline.c writer_read_back.c
    LINK sr_state)
