strongroom_test(snapshot test_snapshot.c sr_archive)
strongroom_test(pipeline test_pipeline.c sr_archive)
