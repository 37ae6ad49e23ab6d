# Helper programs for the Python tests. These are preloaded into nodes.
add_library(clock_shift MODULE clock_shift.c)
add_library(faults MODULE faults.c)
target_compile_definitions(faults PRIVATE _GNU_SOURCE)
add_library(lmdb_version MODULE lmdb_version.c)
add_library(no_x25519 MODULE no_x25519.c)
target_link_libraries(no_x25519 PRIVATE PkgConfig::openssl)
add_library(no_mlkem MODULE no_mlkem.c)
add_library(no_netlink MODULE no_netlink.c) # into Chromium
target_compile_definitions(no_netlink PRIVATE _GNU_SOURCE)
# Makes one replica's state diverge.
add_executable(lose_entry lose_entry.c)
target_link_libraries(lose_entry PRIVATE sr_datadir)
# Programs on libstrongroom, for test_library_*.py.
add_executable(library_remote library_remote.c)
target_link_libraries(library_remote PRIVATE strongroom_static sr_base PkgConfig::jansson)
add_executable(library_load library_load.c library_caller.c)
target_link_libraries(library_load PRIVATE strongroom_static sr_base)
# Dumps everything that can be read with a disk and its master key.
add_executable(dump_datadir dump_datadir.c)
target_link_libraries(dump_datadir PRIVATE sr_datadir)
# strongroomd with one more feature level.
add_executable(strongroomd_next strongroomd_next.c)
target_link_libraries(strongroomd_next PRIVATE sr_daemon)
target_link_options(strongroomd_next PRIVATE LINKER:--wrap=sr_config_load)
# strongroomd with audit indexes that omit entries.
add_executable(strongroomd_false_index false_index.c)
target_link_libraries(strongroomd_false_index PRIVATE sr_daemon)
target_link_options(strongroomd_false_index PRIVATE LINKER:--wrap=sr_audit_indexer_add)
# strongroomd whose grace periods a test can end.
set(fast_forward LINKER:--wrap=sr_grace_periods_next_ms,--wrap=sr_proposer_propose)
add_executable(strongroomd_fast_forward fast_forward.c)
target_link_libraries(strongroomd_fast_forward PRIVATE sr_daemon)
target_link_options(strongroomd_fast_forward PRIVATE ${fast_forward})
# The same without one of the rules that restrict an administrator or a privacy officer.
add_executable(strongroomd_unguarded unguarded.c fast_forward.c)
target_link_libraries(strongroomd_unguarded PRIVATE sr_daemon)
target_link_options(strongroomd_unguarded PRIVATE ${fast_forward}
    LINKER:--wrap=sr_access_permits,--wrap=sr_access_change_widens,--wrap=sr_access_withholds,--wrap=sr_safeguards_check
    LINKER:--wrap=sr_subject_period,--wrap=sr_approval_is_allowed)
# strongroomd whose controller runs only when it is woken.
add_executable(strongroomd_only_woken only_woken.c)
target_link_libraries(strongroomd_only_woken PRIVATE sr_daemon)
target_link_options(strongroomd_only_woken PRIVATE LINKER:--wrap=sr_worker_sleep_until)
# Shows what the paths of an index select from a record.
add_executable(select_values select_values.c)
target_link_libraries(select_values PRIVATE sr_state)
