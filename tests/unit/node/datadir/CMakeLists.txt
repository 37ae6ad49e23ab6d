strongroom_test(datadir test_datadir.c sr_datadir LABELS single-threaded)
strongroom_test(datadir_install test_install.c sr_failover sr_config sr_consensus_core sr_archive LABELS single-threaded)
target_sources(test_datadir_install PRIVATE ${CMAKE_SOURCE_DIR}/node/datadir/install.c)
target_link_options(test_datadir_install PRIVATE LINKER:--wrap=rename,--wrap=sr_file_sync_dir,--wrap=sr_log_start_after)
