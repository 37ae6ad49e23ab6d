strongroom_library(storage_faults SOURCES inject.c LINK sr_archive)
foreach(function mdb_txn_begin mdb_txn_renew mdb_dbi_open mdb_cursor_open mdb_cursor_renew mdb_get mdb_cursor_get
        sr_file_pread sr_aead_decrypt mdb_put mdb_del mdb_cursor_put mdb_cursor_del mdb_txn_commit mdb_env_sync
        sr_file_pwrite fsync fdatasync sync_file_range rename unlinkat)
    target_link_options(storage_faults INTERFACE LINKER:--wrap=${function})
endforeach()
strongroom_test(store_faults test_store.c storage_faults LABELS single-threaded)
strongroom_test(read_faults test_reads.c storage_faults sr_etcd LABELS single-threaded)
strongroom_test(staging_faults test_staging.c storage_faults LABELS single-threaded)
strongroom_test(raftlog_read_faults test_raftlog.c storage_faults raftlog_fixture LABELS single-threaded)
