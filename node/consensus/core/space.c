/* SPDX-License-Identifier: Apache-2.0
 *
 * Transfers leadership when the leader's disk is full, since it cannot accept commands and other
 * members may have space.
 *
 * A leader with a full disk still sends heartbeats, so no follower would start an election. The
 * *store* is the database to which entries are applied. Leadership transfer is described in the
 * Raft thesis, section 3.10.
 *
 * If the log is full, the target is a voter that has stored entries that the leader could not, and
 * so has more space. If all disks are full, the member with the longest log remains the leader. If
 * the store is full, the target is a voter with the entire log. That voter's store may be full too,
 * so the leader first waits for a grace period. In both cases, a voter that is *impaired* (it is
 * stopping, has disk trouble, or cannot campaign) is chosen only if no other qualifies.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "proto/budgets.h"
#include "proto/limits.h"

/* If all stores are full, each leader stays for this long, instead of passing leadership on at
 * once. */
#define GRACE_PERIOD_MS 2000
/* The least time between two attempts. libraft aborts a transfer that does not complete. */
#define RETRY_MS 1000

/* Whether the store is out of space and the backlog has grown enough to block proposals. Until
 * then, the leader can still commit entries, which wait in memory. */
static bool state_blocks(const struct sr_core *core)
{
    size_t entries = 0;
    size_t bytes = 0;
    if (!core->state_full) {
        return false;
    }
    sr_core_backlog(core, &entries, &bytes);
    return entries >= SR_APPLY_ENTRIES_MAX || bytes >= sr_budget(SR_BUDGET_APPLY);
}

/* Returns the voter with the longest log, if that reaches @min_index, or 0. Impaired voters count
 * only with @allows_impaired. The longest log can take over soonest. The link must be up, because
 * libraft would otherwise wait an election timeout for the transfer to fail. */
static uint64_t best_voter(struct sr_core *core, raft_index min_index, bool allows_impaired)
{
    uint64_t best = 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        raft_index match = 0;
        const struct sr_core_peer *peer = &core->peers[i];
        /* The match index of a peer that has lost entries still includes them. */
        if (peer->up && peer->lost == 0 && (allows_impaired || !peer->impaired) &&
            sr_core_is_voter(core, peer->id) &&
            raft_match_index(&core->raft, peer->id, &match) == 0 && match >= min_index) {
            best = peer->id;
            /* From here on, only a longer log is better. */
            min_index = match + 1;
        }
    }
    return best;
}

void sr_core_space_step(struct sr_core *core)
{
    struct sr_core_space *space = &core->space;
    bool blocked = core->log_full || state_blocks(core);
    if (!blocked || !sr_core_is_leader(core)) {
        /* The next blockage, or the next leadership, gets a grace period of its own. */
        space->blocked = false;
        return;
    }
    if (!space->blocked) {
        space->blocked = true;
        /* A full log needs no grace period, because the target has shown that it has more space. */
        space->not_before_ms = core->log_full ? core->now_ms : core->now_ms + GRACE_PERIOD_MS;
    }
    /* libraft handles one transfer at a time, and can hold on to core->transfer after it has
     * cleared the transferee. Another transfer would reuse that request while libraft still points
     * to it. */
    if (core->now_ms < space->not_before_ms || raft_transferee(&core->raft) != 0 ||
        core->raft.transfer != NULL) {
        return;
    }
    /* The leader sends entries before it has stored them, so a voter can be ahead of its disk. With
     * a full store, the logs show nothing about space. The target then needs the entire log,
     * because it ignores the request to campaign without that. */
    raft_index min_index = core->log_full ? core->persisted + 1 : raft_last_index(&core->raft);
    /* Without this preference, two full members could pass leadership back and forth forever while
     * a third has space. An impaired voter may still accept commands, which this node does not. */
    uint64_t best = best_voter(core, min_index, false);
    best = best != 0 ? best : best_voter(core, min_index, true);
    /* No callback is needed: if there is no target or the transfer fails, this node is still a
     * blocked leader, and a later step tries again. */
    if (best != 0 && raft_transfer(&core->raft, &core->transfer, best, NULL) == 0) {
        sr_log(SR_LOG_WARN, "consensus", "transferring leadership: disk full", "member=%016" PRIx64,
               best);
        space->not_before_ms = core->now_ms + RETRY_MS;
    }
}
