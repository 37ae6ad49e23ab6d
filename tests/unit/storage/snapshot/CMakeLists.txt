strongroom_test(snapshot test_snapshot.c sr_archive)
strongroom_test(pipeline test_pipeline.c sr_archive)
strongroom_test(control_chunks test_control_chunks.c sr_archive LABELS single-threaded)
strongroom_test(writer_index test_writer_index.c sr_archive LABELS single-threaded)
