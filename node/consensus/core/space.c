/* SPDX-License-Identifier: Apache-2.0
 *
 * Transfers leadership when the leader's disk is full, since it cannot accept commands and other
 * members may have space.
 *
 * If the log is full, the target is a voter that has stored entries that the leader could not, and
 * so has more space. If all disks are full, the member with the longest log remains the leader. If
 * the store is full, the target is a voter with the entire log. Its store may be full too, which
 * the leader cannot know, so the transfer waits for a grace period.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "proto/budgets.h"
#include "proto/limits.h"

#define GRACE_PERIOD_MS 2000
#define RETRY_MS        1000

/* Whether the store is out of space and the backlog has grown enough to block proposals. */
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

/* Returns the voter with the longest log, if that reaches @min_index, or 0. */
static uint64_t best_voter(struct sr_core *core, raft_index min_index)
{
    uint64_t best = 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        raft_index match = 0;
        if (core->peers[i].up && sr_core_is_voter(core, core->peers[i].id) &&
            raft_match_index(&core->raft, core->peers[i].id, &match) == 0 && match >= min_index) {
            best = core->peers[i].id;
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
        space->blocked = false;
        return;
    }
    if (!space->blocked) {
        space->blocked = true;
        space->not_before_ms = core->log_full ? core->now_ms : core->now_ms + GRACE_PERIOD_MS;
    }
    if (core->now_ms < space->not_before_ms || raft_transferee(&core->raft) != 0 ||
        core->raft.transfer != NULL) {
        return;
    }
    uint64_t best =
        best_voter(core, core->log_full ? core->persisted + 1 : raft_last_index(&core->raft));
    if (best != 0 && raft_transfer(&core->raft, &core->transfer, best, NULL) == 0) {
        sr_log(SR_LOG_WARN, "consensus", "transferring leadership: disk full", "member=%016" PRIx64,
               best);
        space->not_before_ms = core->now_ms + RETRY_MS;
    }
}
