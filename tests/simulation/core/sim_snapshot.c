/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates snapshot transfer. After a delay, a node that needs a snapshot gets the source's
 * durable state, in the form that installation leaves: metadata at the snapshot index, followed by
 * an empty log.
 */
#include "base/check.h"
#include "node/consensus/core/internal.h"
#include "sim.h"

void sim_snapshot_needed(void *arg, uint64_t member)
{
    struct sim_node *node = arg;
    if (node->snapshot_from == 0) {
        node->snapshot_from = member;
        node->snapshot_at_ns = node->sim->now_ns + 20000000 + sim_random(node->sim, 500000000);
        node->snapshots_needed++;
    }
}

static void write_disk(struct sim_disk *disk, const struct sim_disk *from)
{
    struct sr_core_metadata metadata = {
        .index = from->state_index,
        .term = from->state.term,
        .configuration_index = from->state.configuration_index,
        .configuration = {from->state.configuration.data, from->state.configuration.size},
    };
    sim_disk_clear(disk, from->state_index + 1);
    sr_buf_clear(&disk->metadata);
    sr_core_metadata_pack(&metadata, &disk->metadata);
    disk->state_index = from->state_index;
    sim_state_copy(&disk->state, &from->state);
    disk->record = from->record;
    if (disk->term < from->state.term) {
        disk->term = from->state.term;
        disk->voted_for = 0;
    }
}

static void install(struct sim *sim, struct sim_node *node)
{
    const struct sim_node *from = &sim->nodes[node->snapshot_from - 1];
    size_t at = (size_t)(node->id - 1);
    size_t other = (size_t)(from->id - 1);
    bool reachable = from->alive && !sim->links[at][other].cut && !sim->links[other][at].cut;
    node->snapshot_from = 0;
    node->snapshot_at_ns = UINT64_MAX;
    if (!reachable || from->disk.state_index <= node->applied) {
        return;
    }
    struct sr_err err;
    sim_crash(sim, at);
    write_disk(&node->disk, &from->disk);
    node->snapshots_installed++;
    if (sim_restart(sim, at, &err) != SR_OK) {
        sim_violate(sim, "start of node %zu from a snapshot: %s", at + 1, err.text);
    }
}

void sim_snapshot_step(struct sim *sim)
{
    for (size_t i = 0; i < sim->count; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->alive && node->snapshot_from != 0 && node->snapshot_at_ns <= sim->now_ns) {
            install(sim, node);
        }
    }
}
