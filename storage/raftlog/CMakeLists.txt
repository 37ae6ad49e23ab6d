strongroom_library(sr_raftlog
    SOURCES disk.c format.c index.c metadata.c old_segments.c open.c raftlog.c read.c
        scan.c segment.c verify.c vote.c
    LINK sr_encryption)
