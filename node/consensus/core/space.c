/* SPDX-License-Identifier: Apache-2.0
 *
 * A leader whose disk is full transfers leadership: it can take no more commands, and other members
 * may have room.
 *
 * If its log is full, it chooses a voter whose log has what ours could not take, since that one has
 * more room. If all disks are full, whoever came furthest stays the leader. If its state is full,
 * it chooses a voter whose log has everything. Nobody can tell whether the state of that voter is
 * full, too. So this node waits until it has led for a while.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "proto/budgets.h"
#include "proto/limits.h"

#define GRACE_PERIOD_MS 2000
#define RETRY_MS        1000

/* Whether the state has no space, so that nothing is proposed any more. */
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

/* The voter with the longest log, if that reaches @min_index; 0: there is none. */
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
        sr_log(SR_LOG_WARN, "consensus", "hands leadership over: its disk is full",
               "member=%016" PRIx64, best);
        space->not_before_ms = core->now_ms + RETRY_MS;
    }
}
