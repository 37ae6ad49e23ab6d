/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks at-most-once execution (P3). In the log, an attempt appears at most once, and never if it
 * was rejected; all attempts with one request ID have the same effect. For clients, the version of
 * a counter key equals the number of acknowledged puts.
 */
#include "base/check.h"
#include "proto/command.pb-c.h"
#include "tests/simulation/checks/check.h"
#include "tests/simulation/world.h"

static void rejected_but_applied(struct world *world, const struct attempt *attempt)
{
    world_violate(world, "P3: an attempt of operation %llu was applied at %llu, but was rejected",
                  (unsigned long long)attempt->op, (unsigned long long)attempt->applied_at);
}

void check_rejected(struct world *world, uint64_t position)
{
    struct attempt *attempt = &world->history.attempts[position];
    attempt->state = OP_NEVER;
    if (attempt->applied_at != 0) {
        rejected_but_applied(world, attempt);
    }
}

void check_once_applied(struct world *world, uint64_t index, struct sr_bytes packed)
{
    struct history *history = &world->history;
    Strongroom__Command *command = strongroom__command__unpack(NULL, packed.size, packed.data);
    sr_check(command != NULL);
    uint64_t sequence = command->sequence;
    uint64_t origin = command->origin;
    strongroom__command__free_unpacked(command, NULL);
    if (origin == 0 || origin == USERS_ORIGIN) {
        return; /* lease expiries and user calls are checked separately */
    }
    struct attempt *attempt = history_find(history, origin, sequence);
    if (attempt == NULL) {
        world_violate(world, "P3: entry %llu has a command that no client sent",
                      (unsigned long long)index);
        return;
    }
    if (attempt->applied_at != 0) {
        world_violate(world, "P3: an attempt of operation %llu is in the log at %llu and %llu",
                      (unsigned long long)attempt->op, (unsigned long long)attempt->applied_at,
                      (unsigned long long)index);
    }
    attempt->applied_at = index;
    if (attempt->state == OP_NEVER) {
        rejected_but_applied(world, attempt);
    }
}

/* The member proposed the write before it knew that authentication is enabled, and will run the
 * call again. The rejected command gets an attempt of its own. */
static void detach_command(struct history *history, const struct sr_outcome *outcome)
{
    struct attempt *attempt = history_find(history, outcome->origin, outcome->sequence);
    if (attempt == NULL || attempt->op == 0) {
        return;
    }
    struct attempt rejected = *attempt;
    rejected.op = 0;
    attempt->origin = attempt->sequence = attempt->applied_at = 0;
    uint64_t position = history_attempt(history, 0);
    history->attempts[position] = rejected;
}

void check_once_outcome(struct world *world, const struct sr_outcome *outcome)
{
    struct history *history = &world->history;
    if (outcome->error == SR_API_USER_EMPTY) {
        detach_command(history, outcome);
    }
    if (outcome->origin == 0 || outcome->origin == USERS_ORIGIN || outcome->error != SR_API_NONE) {
        return;
    }
    const struct attempt *attempt = history_find(history, outcome->origin, outcome->sequence);
    if (attempt == NULL || attempt->op == 0) {
        return;
    }
    struct op *op = history_op(history, attempt->op);
    if (op->applied && op->applied_revision != outcome->revision) {
        world_violate(world, "P3: operation %llu takes effect at revisions %lld and %lld",
                      (unsigned long long)op->number, (long long)op->applied_revision,
                      (long long)outcome->revision);
    }
    op->applied = true;
    op->applied_revision = outcome->revision;
}

/* ---- Final checks ---- */

static void count_effects(const struct history *history, size_t key, int64_t *ret_least,
                          int64_t *ret_most)
{
    *ret_least = 0;
    *ret_most = 0;
    for (size_t i = 0; i < history->op_count; i++) {
        const struct op *op = &history->ops[i];
        if (op->kind == OP_COUNT && op->key == key) {
            *ret_least += op->state == OP_DONE;
            *ret_most += op->state != OP_NEVER;
        }
    }
}

static void check_counter(struct member *member, struct sr_view *view, size_t key)
{
    struct found found = {0};
    int64_t least = 0;
    int64_t most = 0;
    count_effects(&member->world->history, key, &least, &most);
    if (!clients_read_key(member, view, key, 0, &found)) {
        return;
    }
    if (found.version < least || found.version > most) {
        world_violate(member->world,
                      "P3: %s was put %lld times on member %zu, but clients expect %lld to %lld",
                      history_key(key), (long long)found.version, member->at + 1, (long long)least,
                      (long long)most);
    }
}

static void check_counters(struct member *member)
{
    struct sr_view *view = NULL;
    struct sr_err err;
    sr_check(sr_view_open(member->store, &view, &err) == SR_OK);
    for (size_t key = HISTORY_REGISTERS; key < HISTORY_PAIR; key++) {
        check_counter(member, view, key);
    }
    sr_view_close(view);
}

void check_once(struct world *world)
{
    for (size_t i = 0; i < world->count; i++) {
        if (world_has_member(world, i)) {
            check_counters(&world->members[i]);
        }
    }
}
