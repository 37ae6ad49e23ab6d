# The command is no library, so a test compiles the files that it needs.
set(cli ${CMAKE_SOURCE_DIR}/cli)
strongroom_test(cli_witness access/test_witness.c strongroom_static sr_proto sr_config)
target_sources(test_cli_witness PRIVATE ${cli}/access/witness.c ${cli}/util/output.c ${cli}/util/progress.c ${cli}/util/text.c)
strongroom_test(cli_restore_estimate backup/test_restore_estimate.c sr_proto)
target_sources(test_cli_restore_estimate PRIVATE ${cli}/backup/restore_estimate.c)
strongroom_test(cli_long_waits core/test_long_waits.c strongroom_static sr_proto sr_config sr_report REAL_CLOCK LABELS single-threaded)
target_sources(test_cli_long_waits PRIVATE ${cli}/backup/backup.c ${cli}/backup/print.c ${cli}/cluster/wait.c
    ${cli}/util/output.c ${cli}/util/progress.c ${cli}/util/text.c)
target_link_options(test_cli_long_waits PRIVATE LINKER:--wrap=sr_clock_sleep,--wrap=sr_clock_monotonic_ns)
