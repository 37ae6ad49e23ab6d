strongroom_library(sr_peer
    SOURCES bulk.c bulk_server.c frame.c incoming.c link.c members.c outgoing.c peers.c
        migration.c duplicate.c
    LINK sr_net sr_proto)
