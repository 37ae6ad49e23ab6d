strongroom_test(snapshot test_snapshot.c sr_archive)
