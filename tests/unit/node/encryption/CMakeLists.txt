strongroom_test(rotation_waits test_rotation_waits.c sr_rotation LABELS single-threaded)
foreach(function sr_consensus_hold sr_consensus_info sr_consensus_progress sr_data_key_replace_state sr_entries_replay
        sr_measure_copies sr_reencrypt_discard sr_rotation_check_membership sr_store_applied_index sr_store_durable_index
        sr_store_has_space sr_store_membership)
    target_link_options(test_rotation_waits PRIVATE LINKER:--wrap=${function})
endforeach()
