strongroom_test(failover_plan test_plan.c sr_failover LABELS single-threaded)
