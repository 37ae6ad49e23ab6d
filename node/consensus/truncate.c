/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes log entries early, because they contain or depend on a cryptographic key that is to be
 * destroyed, or because the disk is nearly full. Normal retention is by size, and could keep them
 * indefinitely on a quiet cluster. The log is *released* (deleted) only in entire *segments*
 * (files), and never the one that is being written. Other threads set the target and poll for the
 * result, and each tick of the consensus loop advances these steps:
 *
 *   applied ─► its segment is closed ─► peers have that segment ─► libraft's snapshot ─► released
 *
 * Closing a segment or taking a snapshot requires a further entry. If clients write none, a
 * consistency check is proposed, which changes no data.
 */
#include "base/check.h"
#include "node/consensus/loop.h"
#include "proto/command.h"
#include "storage/encryption/aead.h"

/* How long to wait for lagging members, which need a snapshot of the entire state once the entries
 * are gone. The wait is limited so that they cannot delay the destruction of a key indefinitely. */
#define LAG_TIMEOUT_MS 10000
/* The time for one filler entry to take effect. Without it, every tick would propose another. */
#define ENTRY_PAUSE_MS 300

bool sr_consensus_truncate_log(struct sr_consensus *consensus, uint64_t index)
{
    struct sr_consensus_truncation *truncation = &consensus->truncation;
    /* These entries were released before this start, which truncation->done does not reflect. A
     * *hold* is the first entry that re-encryption still needs for its copy of the state. Until the
     * hold has passed @index, that copy may contain the data that is to be destroyed. */
    if (index < consensus->options.log_state.first_index) {
        uint64_t hold = atomic_load(&truncation->hold);
        return hold == 0 || hold > index;
    }
    uint64_t wanted = 0;
    while (wanted < index && !atomic_compare_exchange_weak(&truncation->wanted, &wanted, index)) {
        /* Keep the maximum, which also satisfies callers with a lower index. */
    }
    return atomic_load(&truncation->done) >= index;
}

void sr_consensus_hold(struct sr_consensus *consensus, uint64_t index)
{
    atomic_store(&consensus->truncation.hold, index);
}

/* Proposes a filler entry, and ignores its result. Backs off if there is no progress, as on a full
 * disk. */
static void propose_entry(struct sr_consensus *consensus, uint64_t now_ms)
{
    struct sr_consensus_truncation *truncation = &consensus->truncation;
    if (now_ms < truncation->entry_after_ms) {
        return;
    }
    truncation->entry_after_ms =
        now_ms + (now_ms - truncation->since_ms < LAG_TIMEOUT_MS ? ENTRY_PAUSE_MS : LAG_TIMEOUT_MS);
    Strongroom__ConsistencyCheck check = STRONGROOM__CONSISTENCY_CHECK__INIT;
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(CHECK, check, &check);
    Strongroom__Command command = SR_COMMAND(CLUSTER, cluster, &change);
    /* A random origin matches no mailbox, so the result is dropped. It also makes the command
     * unique, which the core needs to recognize it in the log after a lost reply. */
    sr_random_bytes(&command.origin, sizeof(command.origin));
    command.origin |= 1; /* 0 is reserved for the core */
    command.wall_ms = sr_clock_wall_ms();
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    proposal->origin = command.origin;
    /* The command has no variable content, so it cannot be too large. */
    sr_check(sr_command_pack(&command, &proposal->command) == SR_API_NONE);
    if (!sr_consensus_propose(consensus, proposal)) {
        /* A later tick proposes another if one is still needed. */
        sr_proposal_free(proposal);
    }
}

/* Whether a member that is up could not continue from a log that starts after @index. That includes
 * one whose log ends exactly at @index, because the leader must read the term of a member's last
 * entry to send the next. This thread is the only writer of the progress, so it needs no lock. A
 * member that is down is not catching up, so waiting for it would gain nothing. */
static bool is_needed(const struct sr_consensus *consensus, uint64_t index)
{
    for (size_t i = 0; i < consensus->progress_count; i++) {
        if (consensus->progress[i].up && consensus->progress[i].match_index <= index) {
            return true;
        }
    }
    return false;
}

void sr_consensus_truncate_tick(struct sr_consensus *consensus)
{
    struct sr_consensus_truncation *truncation = &consensus->truncation;
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t done = atomic_load(&truncation->done);
    /* The hold also restricts normal retention, so it is passed on even without a truncation. */
    sr_core_hold(consensus->core, atomic_load(&truncation->hold));
    /* Take a new target only when the last is done. One that kept rising might never be reached. */
    if (truncation->index <= done) {
        truncation->index = atomic_load(&truncation->wanted);
        truncation->since_ms = truncation->entry_after_ms = now_ms;
    }
    /* An entry that is not applied yet is still needed, and may not even be on disk. */
    if (truncation->index <= done || truncation->index > consensus->info.applied_index) {
        return;
    }
    /* This is the last entry of the target's segment, or 0 while that segment is still being
     * written. The call then also makes the log close that segment early, at a later write. */
    uint64_t last = sr_raftlog_cut(consensus->options.log, truncation->index);
    enum sr_truncate_status state = SR_TRUNCATE_PENDING;
    /* The core keeps the last entry of libraft's snapshot in memory, so the log must extend beyond
     * the segment. */
    if (last == 0 || consensus->info.last_index <= last) {
        state = SR_TRUNCATE_NEEDS_ENTRY;
    } else if (!is_needed(consensus, last) || now_ms - truncation->since_ms > LAG_TIMEOUT_MS) {
        state = sr_core_truncate_log(consensus->core, last);
    }
    if (state == SR_TRUNCATE_NEEDS_ENTRY) {
        propose_entry(consensus, now_ms);
    } else if (state == SR_TRUNCATE_DONE) {
        /* The entire segment is gone, which also satisfies later targets within it. */
        atomic_store(&truncation->done, last);
    }
}
