/* SPDX-License-Identifier: Apache-2.0
 *
 * Replicates the first cluster's log to its standby, which stands for the majority of a region. It
 * applies a prefix of the same entries, and stops following once a promotion has detached it.
 */
#include "tests/simulation/takeovers/world.h"

#define ENTRIES_MAX 8192

static struct sr_raftlog_entry entries[ENTRIES_MAX]; /* from the index 1 on */
static size_t entry_count;
static uint64_t down_until_ms;
static uint64_t reported_index; /* as the voter has last heard it */

void standby_offer(const struct sr_raftlog_entry *entry)
{
    struct sr_buf copy = {0};
    sr_check(entry_count < ENTRIES_MAX);
    sr_buf_append(&copy, entry->data.data, entry->data.size);
    entries[entry_count++] =
        (struct sr_raftlog_entry){entry->term, entry->type, sr_buf_bytes(&copy)};
}

struct node *standby_leader(void)
{
    const struct machine *standby = &world.machines[1];
    bool is_detached = standby->run != NULL && standby->run->is_decided;
    return node_of(standby) != NULL && !is_detached && world.now_ms >= down_until_ms
               ? node_of(&world.machines[0])
               : NULL;
}

void standby_disconnect(uint64_t ms)
{
    down_until_ms = world.now_ms + ms;
}

void standby_step(void)
{
    struct machine *standby = &world.machines[1];
    if (standby_leader() == NULL) {
        return;
    }
    (void)node_serves(standby->node); /* this opens its gate */
    reported_index = standby->last_index;
    uint64_t until = world_between(standby->last_index, entry_count);
    while (standby->last_index < until) {
        (void)node_append(standby->node, &entries[standby->last_index]);
    }
}

size_t standby_progress(const struct node *leader, struct sr_member_progress out[SR_MEMBERS_MAX])
{
    out[0] = (struct sr_member_progress){.id = leader->dir.member_id,
                                         .role = SR_ROLE_VOTER,
                                         .up = true,
                                         .match_index = leader->log_state.last_index};
    if (leader->process.machine->number != 0) {
        return 1;
    }
    out[1] = (struct sr_member_progress){.id = 2,
                                         .role = SR_ROLE_LEARNER,
                                         .up = standby_leader() != NULL,
                                         .match_index = reported_index};
    return 2;
}
