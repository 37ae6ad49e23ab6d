/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves the clients and their checkers to a promoted cluster, when its source starts.
 *
 * The history so far must be linearizable. Then the models are rebuilt from the source's log. An
 * operation on the part that both logs share keeps all its guarantees. A later write is lost, and
 * must never appear, unless the source's log has it.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "proto/lineage.h"
#include "storage/mvcc/store_internal.h"
#include "tests/simulation/world.h"

/* The end of what both clusters have committed. */
struct shared {
    int64_t revision;
    uint64_t until_ns; /* when the predecessor applied the next entry */
};

/* check_order decides unknown outcomes, which the promotion may still change. Returns a copy of the
 * operations with those outcomes, which the caller frees. */
static struct op *check_predecessor(struct world *world)
{
    struct history *history = &world->history;
    struct op *saved = sr_memdup(history->ops, history->op_capacity * sizeof(*saved));
    check_order(world);
    struct op *decided = history->ops;
    history->ops = saved;
    return decided;
}

static void reset_models(struct world *world)
{
    model_close(&world->model);
    world->model = (struct model){.revision = 1};
    world->users.permissions = (struct permissions){0};
    world->users.counts.changes = world->leases.ended = world->audit.enabled_ns = 0;
    for (size_t i = 0; i < world->users.attempt_count; i++) {
        world->users.attempts[i].is_logged = false;
    }
    for (size_t i = 0; i < world->leases.record_count; i++) {
        world->leases.records[i] = (struct lease_record){0};
    }
    for (size_t i = 0; i < world->history.attempt_count; i++) {
        world->history.attempts[i].applied_at = 0;
        world->history.attempts[i].state = OP_UNKNOWN;
    }
}

/* If the entry is an earlier promotion, the model adopts the revision that @source got for it. */
static void skip_revisions(struct member *source, uint64_t index, uint64_t term)
{
    const Strongroom__Lineage *lineage = source->place.lineage->lineage;
    const struct sr_gap *gaps = source->store->apply.timeline.gaps;
    struct model *model = &source->world->model;
    bool is_promotion = false;
    for (size_t i = 0; i < lineage->n_promotions; i++) {
        is_promotion |=
            lineage->promotions[i]->term == term && lineage->promotions[i]->last_index + 1 == index;
    }
    for (size_t i = 0; is_promotion && i < SR_GAPS_MAX; i++) {
        if (gaps[i].after == model->revision) {
            model->revision = model->promoted = gaps[i].until;
        }
    }
}

/* Gives the models the entries up to @last: from the log of @source, which starts at @first, and
 * before that from the predecessor's. */
static struct shared replay(struct member *source, uint64_t first, uint64_t last)
{
    struct world *world = source->world;
    struct check old = {.indexes = world->check.indexes, .index_count = world->check.index_count};
    struct shared shared = {0};
    struct sr_buf scratch = {0};
    world->check.indexes = NULL;
    world->check.index_count = world->check.last = 0;
    for (uint64_t index = 1; index <= last; world->check.last = index++) {
        const struct check_index *was = check_at(&old, index);
        struct sr_raftlog_entry entry = {
            .term = was->term, .type = was->type, .data = {was->data.data, was->data.size}};
        sr_check(index < first ||
                 sr_raftlog_read(source->log, index, &scratch, &entry, NULL) == SR_OK);
        entry.data.size = entry.type == SR_ENTRY_BARRIER ? 0 : entry.data.size;
        check_entry(source, &(struct check_entry){index, entry.term, entry.type, entry.data});
        struct check_index *known = check_at(&world->check, index);
        skip_revisions(source, index, entry.term);
        known->model_revision = world->model.revision;
        if (known->entry == was->entry) {
            known->revision = was->revision;
            known->state = was->state;
            known->applied_ns = was->applied_ns;
            shared = (struct shared){world->model.revision, check_at(&old, index + 1)->applied_ns};
        }
    }
    shared.until_ns = shared.until_ns != 0 ? shared.until_ns : WORLD_NEVER;
    sr_buf_close(&scratch);
    check_close(&old);
    return shared;
}

static bool is_in_log(const struct history *history, const struct op *op)
{
    for (size_t i = 0; i < history->attempt_count; i++) {
        if (history->attempts[i].op == op->number && history->attempts[i].applied_at != 0) {
            return true;
        }
    }
    return false;
}

static void move_operation(struct world *world, struct op *op, struct shared shared)
{
    bool has_written = op->state == OP_DONE && op->wrote;
    if (op->returned_ns < shared.until_ns || (has_written && op->revision <= shared.revision)) {
        return;
    }
    op->applied = op->applied && op->applied_revision < shared.revision;
    if (op->state != OP_WAITS) {
        op->state = is_in_log(&world->history, op) ? OP_UNKNOWN : OP_NEVER;
        op->returned_ns = WORLD_NEVER;
        op->revision = 0;
        op->wrote = false;
        world->failover.counts.lost += has_written;
    }
}

/* Clients keep their request IDs in progress, and the leases and watches that have survived. */
static void move_clients(struct world *world, struct shared shared)
{
    for (size_t i = 0; i < world->clients.count; i++) {
        struct client *client = &world->clients.list[i];
        if (client->op != 0 && history_op(&world->history, client->op)->kind == OP_REUSE) {
            client->state = CLIENT_IDLE; /* the first use of its request ID may be lost */
        }
        client->used_id = 0;
        memset(client->seen, 0, sizeof(client->seen));
    }
    for (size_t i = 0; i < LEASES_HOLDERS; i++) {
        struct lease_holder *holder = &world->leases.list[i];
        if (holder->id != 0 && !leases_exists(world, holder->id)) {
            *holder = (struct lease_holder){0};
        }
    }
    for (size_t i = 0; i < LOCKS_CLIENTS; i++) {
        world->locks.list[i] = (struct locker){.spent_lease = world->locks.list[i].lease};
    }
    for (size_t i = 0; i < PERMISSIONS_USERS; i++) {
        world->users.list[i] = (struct user){0};
    }
    for (size_t i = 0; i < WATCHERS; i++) {
        if (world->watchers.list[i].resume > shared.revision) {
            world->watchers.list[i].number = 0;
        }
        world->watchers.list[i].first_revision = world->watchers.list[i].resume;
        world->watchers.list[i].read = 0;
    }
}

void cutover_if_promoted(struct member *member, const struct sr_raftlog_state *state)
{
    struct world *world = member->world;
    const Strongroom__Promotion *promotion = sr_lineage_last(member->place.lineage->lineage);
    uint64_t audited_ns = world->audit.enabled_ns;
    if (sr_lineage_successor(member->place.lineage->lineage, world->cluster_id) == NULL ||
        promotion->voters[0] != member->id) {
        return;
    }
    world_trace(world, "the clients move to cluster %016" PRIx64, promotion->cluster_id);
    rpcs_fail_all(world);
    struct op *decided = check_predecessor(world);
    reset_models(world);
    world->cluster_id = promotion->cluster_id;
    struct shared shared = replay(member, state->first_index, promotion->last_index);
    check_at(&world->check, promotion->last_index + 1)->is_promotion = true;
    if (world->audit.enabled_ns != 0 && audited_ns != 0 && audited_ns < shared.until_ns) {
        world->audit.enabled_ns = audited_ns;
    }
    member->builds_all_responses = false; /* it has applied its log without responses */
    check_state(member);
    model_check(member);
    for (size_t i = 0; i < world->history.op_count; i++) {
        struct op *op = &world->history.ops[i];
        /* A shared write stays known, even if only a lost read has revealed it. */
        if (op->state == OP_UNKNOWN && decided[i].wrote && decided[i].revision <= shared.revision) {
            *op = decided[i];
        }
        move_operation(world, op, shared);
    }
    sr_free(decided);
    move_clients(world, shared);
}
