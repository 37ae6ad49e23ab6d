strongroom_test(snapshot_transfer test_transfer.c sr_snapshots test_pki)
# The stall test mostly waits, so it is registered separately and runs in parallel with the rest.
add_test(NAME unit.snapshot_stall COMMAND test_snapshot_transfer stall)
set_tests_properties(unit.snapshot_stall PROPERTIES LABELS unit TIMEOUT 300 COST 91)
