strongroom_test(etcd_bolt test_bolt.c sr_etcd LABELS single-threaded)
strongroom_test(etcd_users test_users.c sr_etcd LABELS single-threaded)
strongroom_test(etcd_hash test_hash.c sr_etcd LABELS single-threaded)
strongroom_test(etcd_files test_etcd_files.c sr_etcd LABELS single-threaded)
