strongroom_library(sr_mvcc
    SOURCES audit/audit_index.c audit/audit_table.c compaction.c control/control_table.c control/open_requests.c control/rows.c
        count/count_index.c count/key_counter.c
        events.c flush.c lmdb/event_reader.c lmdb/header.c index/block.c index/block_editor.c
        index/entries.c index/entries_flush.c index/loader.c index/name_set.c
        history/retention.c history/hold_rows.c history/hold_set.c history/marker.c
        lmdb/index_buffer.c lmdb/index_check.c lmdb/index_row.c lmdb/index_lookup.c lease/lease_keys.c
        lease/lease_table.c lease/leases.c lmdb/links.c lmdb/lmdb.c lmdb/lmdb_format.c
        memtable/memtable.c memtable/memtable_arena.c memtable/memtable_leases.c meta.c
        lmdb/meta_values.c lmdb/table_digest.c lmdb/pages.c lmdb/pages_live.c lmdb/pages_read.c
        lmdb/pages_walk.c system_record.c pin.c lmdb/log_ahead.c lmdb/read_ahead.c lmdb/record.c
        dedup/request_clock.c dedup/request_ids.c dedup/request_record.c dedup/request_ring.c scan.c
        scrub.c erasure/hidden.c lmdb/encrypted_value.c space.c state_hash.c store.c copy_space.c usable_size.c
        erasure/subject_file.c erasure/subject_value.c timeline.c view.c writer.c compression.c gaps.c
        shares/read_volume.c shares/share_limits.c shares/share_store.c shares/shares.c
    LINK sr_audit sr_erasure sr_sort PkgConfig::lmdb PkgConfig::libzstd PkgConfig::liblz4 m)
