# Needs no threads or network, so the command and the simulator link it too.
strongroom_library(sr_failover
    SOURCES plan.c position.c source.c startup.c
    LINK sr_datadir)
