strongroom_library(sr_mvcc
    SOURCES audit_table.c compaction.c event.c events.c flush.c header.c index_buffer.c index_check.c
        index_lookup.c lease_keys.c lease_table.c leases.c links.c lmdb.c lmdb_format.c memtable.c
        memtable_arena.c memtable_leases.c memtable_log.c memtable_order.c meta.c meta_values.c table_digest.c
        pages.c pages_live.c pages_read.c pages_walk.c part.c pin.c read_ahead.c record.c
        request_clock.c request_ids.c request_record.c request_ring.c scan.c scan_lmdb.c scrub.c
        hidden.c sealed_value.c sizes.c space.c state_hash.c store.c subject_file.c subject_value.c view.c writer.c
    LINK sr_audit PkgConfig::lmdb)
