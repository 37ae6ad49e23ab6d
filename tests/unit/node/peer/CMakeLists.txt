strongroom_test(frame test_frame.c sr_peer LABELS single-threaded)
add_library(test_peer_cluster STATIC peer_cluster.c)
target_link_libraries(test_peer_cluster PUBLIC test_stream_pair sr_peer)
strongroom_test(peers test_peers.c test_peer_cluster)
strongroom_test(peers_members test_peers_members.c test_peer_cluster)
strongroom_test(bulk test_bulk.c test_peer_cluster)
target_link_options(test_bulk PRIVATE -Wl,--wrap=getaddrinfo) # a name with two addresses
strongroom_test(peers_rejected test_peers_rejected.c test_peer_cluster)
strongroom_test(peers_migration test_migration.c test_peer_cluster)
