# Needs no event loop or peer, so the command and the simulator link it too.
strongroom_library(sr_failover
    SOURCES acceptor.c later_access.c later_rows.c plan.c position.c quorum.c source.c startup.c
            statement.c
    LINK sr_datadir sr_restore)
