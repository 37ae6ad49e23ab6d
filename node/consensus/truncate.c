/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes log entries early because they contain or depend on a key that is to be destroyed.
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

/* How long to wait for lagging members. */
#define LAG_TIMEOUT_MS 10000
#define ENTRY_PAUSE_MS 300

bool sr_consensus_truncate_log(struct sr_consensus *consensus, uint64_t index)
{
    struct sr_consensus_truncation *truncation = &consensus->truncation;
    if (index < consensus->options.log_state.first_index) {
        uint64_t hold = atomic_load(&truncation->hold);
        return hold == 0 || hold > index; /* otherwise the holder may still have them */
    }
    uint64_t wanted = 0;
    while (wanted < index && !atomic_compare_exchange_weak(&truncation->wanted, &wanted, index)) {
        /* keep the maximum */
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
    sr_random_bytes(&command.origin, sizeof(command.origin));
    command.origin |= 1; /* 0 is reserved for the core */
    command.wall_ms = sr_clock_wall_ms();
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    proposal->origin = command.origin;
    sr_check(sr_command_pack(&command, &proposal->command) == SR_API_NONE);
    if (!sr_consensus_propose(consensus, proposal)) {
        sr_proposal_free(proposal);
    }
}

/* Whether a member that is up could not continue from a log that starts after @index. */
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
    sr_core_hold(consensus->core, atomic_load(&truncation->hold));
    if (truncation->index <= done) {
        truncation->index = atomic_load(&truncation->wanted);
        truncation->since_ms = truncation->entry_after_ms = now_ms;
    }
    if (truncation->index <= done || truncation->index > consensus->info.applied_index) {
        return;
    }
    uint64_t last = sr_raftlog_cut(consensus->options.log, truncation->index);
    enum sr_truncate_status state = SR_TRUNCATE_PENDING;
    if (last == 0 || consensus->info.last_index <= last) {
        state = SR_TRUNCATE_NEEDS_ENTRY;
    } else if (!is_needed(consensus, last) || now_ms - truncation->since_ms > LAG_TIMEOUT_MS) {
        state = sr_core_truncate_log(consensus->core, last);
    }
    if (state == SR_TRUNCATE_NEEDS_ENTRY) {
        propose_entry(consensus, now_ms);
    } else if (state == SR_TRUNCATE_DONE) {
        atomic_store(&truncation->done, last);
    }
}
