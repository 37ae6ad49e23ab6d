strongroom_test(failover_plan test_plan.c sr_failover LABELS single-threaded)
strongroom_test(failover_source test_source.c sr_failover sr_config sr_consensus_core sr_archive LABELS single-threaded)
