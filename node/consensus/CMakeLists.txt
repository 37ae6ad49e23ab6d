add_subdirectory(core)
# Results and the applier. Tests link these with a fake consensus.
strongroom_library(sr_applier
    SOURCES result.c applier.c compaction_pacer.c
    LINK sr_state)
strongroom_library(sr_consensus
    SOURCES consensus.c successor.c truncate.c hash_reports.c loop.c membership.c env.c writer.c
    LINK sr_consensus_core sr_peer sr_applier)
# Uses consensus only through its headers; the daemon links it.
strongroom_library(sr_proposer
    SOURCES proposer.c
    LINK sr_applier)
