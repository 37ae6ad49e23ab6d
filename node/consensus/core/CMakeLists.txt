# Needs no threads, event loop, or network, so tests and the simulator link it alone.
strongroom_library(sr_consensus_core
    SOURCES batch.c boot.c catch_up.c config_entries.c commit_times.c commits.c configuration.c core.c
        log_conflict.c election.c
        failover.c forward.c fsm.c group_commit.c guards.c heap.c leadership.c leases.c log_start.c log_samples.c members.c membership.c
        progress.c raft_decode.c raft_encode.c raft_io.c reads.c
        retention.c rollback.c snapshot_metadata.c snapshots.c space.c standby_limits.c task.c
        term_runs.c unknown_outcome.c
    LINK sr_raftlog sr_state PkgConfig::raft PkgConfig::libuv)
