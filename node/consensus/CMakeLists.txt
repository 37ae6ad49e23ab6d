add_subdirectory(core)
# Answers, and who applies: tests link them without consensus, and stand in for it.
strongroom_library(sr_applier
    SOURCES result.c applier.c
    LINK sr_state)
strongroom_library(sr_consensus
    SOURCES consensus.c truncate.c hash_reports.c links.c loop.c membership.c unapplied.c env.c writer.c
    LINK sr_consensus_core sr_peer sr_applier)
# Its use of consensus is through headers: the daemon brings it.
strongroom_library(sr_proposer
    SOURCES proposer.c
    LINK sr_applier)
