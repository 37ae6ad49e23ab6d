# Runs consensus cores on one thread, with a simulated clock, network, disk, and state.
add_library(consensus_sim STATIC sim.c sim_disk.c sim_net.c sim_state.c
    sim_members.c sim_snapshot.c chaos.c node_faults.c inject.c byzantine.c rollbacks.c
    ${CMAKE_SOURCE_DIR}/node/peer/frame.c)
target_link_libraries(consensus_sim PUBLIC sr_consensus_core sr_proto strongroom_options)
target_include_directories(consensus_sim PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_options(consensus_sim INTERFACE LINKER:--wrap=sr_core_guard_enabled)
