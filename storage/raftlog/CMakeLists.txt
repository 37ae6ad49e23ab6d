strongroom_library(sr_raftlog
    SOURCES disk.c format.c index.c metadata.c open.c listing.c raftlog.c read.c scan.c segment.c
        vote.c
    LINK sr_keys)
