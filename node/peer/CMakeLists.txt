strongroom_library(sr_peer
    SOURCES bulk.c bulk_server.c frame.c incoming.c link.c members.c outgoing.c lookup.c peers.c
        twins.c
    LINK sr_net sr_proto)
