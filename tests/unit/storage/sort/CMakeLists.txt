strongroom_test(sorter test_sorter.c sr_sort LABELS single-threaded)
target_link_options(test_sorter PRIVATE LINKER:--wrap=sr_file_pwrite)
