strongroom_library(sr_snapshots
    SOURCES receiver.c sender.c sender_slots.c snapshots.c
    LINK sr_datadir sr_peer sr_snapshot)
