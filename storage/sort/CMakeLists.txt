strongroom_library(sr_sort SOURCES buffer.c merge.c run.c sorter.c LINK sr_encryption)
