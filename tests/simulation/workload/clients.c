/* SPDX-License-Identifier: Apache-2.0
 *
 * Generates KV operations, sends and retries them, and records their outcomes in the history.
 */
#include "tests/simulation/workload/clients.h"

#include <string.h>

#include "tests/simulation/workload/request.h"
#include "tests/simulation/world.h"

static size_t at_of(const struct world *world, const struct client *client)
{
    return (size_t)(client - world->clients.list);
}

static struct op *op_of(struct world *world, const struct client *client)
{
    return history_op(&world->history, client->op);
}

static void set(struct client *client, enum client_state state, uint64_t at_ns)
{
    client->state = state;
    client->at_ns = at_ns;
}

void clients_init(struct world *world)
{
    struct clients *clients = &world->clients;
    *clients = (struct clients){0};
    clients->count = 2 + world_random(world, CLIENTS_MAX - 1);
    clients->think_ns = world_skewed(world, 10 * WORLD_MS, 600 * WORLD_MS);
    clients->compact_every = world_skewed(world, 8, 200);
    clients->value_bytes = (size_t)world_skewed(world, 1, 3000);
    for (size_t i = 0; i < clients->count; i++) {
        clients->list[i].member = world_random(world, world->count);
        clients->list[i].at_ns = world->now_ns + world_random(world, 500 * WORLD_MS);
    }
}

/* ---- Completing an operation ---- */

static void finish(struct world *world, struct client *client, enum op_state state)
{
    struct clients *clients = &world->clients;
    struct op *op = op_of(world, client);
    op->state = state;
    if (state != OP_UNKNOWN) {
        op->returned_ns = world->now_ns;
    }
    clients->done += state == OP_DONE;
    clients->reads += state == OP_DONE && op->kind >= OP_READ;
    clients->unknown += state == OP_UNKNOWN;
    world_trace(world, "client %zu: operation %llu ends as %d at revision %lld",
                at_of(world, client), (unsigned long long)op->number, (int)state,
                (long long)op->revision);
    set(client, CLIENT_IDLE, world->now_ns + world_random(world, 2 * clients->think_ns));
}

static void switch_member(struct world *world, struct client *client)
{
    client->member = (client->member + 1 + world_random(world, world->count - 1)) % world->count;
}

static void try_again(struct world *world, struct client *client)
{
    if (world_chance(world, 2)) {
        switch_member(world, client);
    }
    set(client, CLIENT_AGAIN, world->now_ns + world_random(world, 500 * WORLD_MS));
}

/* The attempt was rejected and will never take effect. */
static void rejected(struct world *world, struct client *client)
{
    if (client->with_id || world_chance(world, 2)) {
        try_again(world, client);
    } else {
        finish(world, client, OP_NEVER);
    }
}

/* The connection broke or timed out, so the outcome is unknown. */
static void lost(struct world *world, struct client *client)
{
    struct op *op = op_of(world, client);
    if (op->kind < OP_READ) {
        world->history.attempts[client->attempt].state = OP_UNKNOWN;
    }
    if (client->with_id) {
        try_again(world, client);
    } else {
        finish(world, client, op->kind < OP_READ ? OP_UNKNOWN : OP_NEVER);
        switch_member(world, client);
    }
}

/* ---- Starting an operation ---- */

static enum op_kind pick_kind(struct world *world, const struct client *client)
{
    static const enum op_kind kinds[] = {
        OP_PUT,  OP_PUT,  OP_PUT,  OP_PUT,   OP_DELETE, OP_CAS,    OP_CAS,
        OP_CAS,  OP_PAIR, OP_PAIR, OP_COUNT, OP_COUNT,  OP_COUNT,  OP_READ,
        OP_READ, OP_READ, OP_READ, OP_READ,  OP_SERIAL, OP_SERIAL,
    };
    /* Compactions are aimed at stalled client loops, to overtake their watchers. */
    bool is_stalled = world->now_ns < world->faults.stalled_until_ns;
    if (world_chance(world, is_stalled ? 4 : world->clients.compact_every)) {
        return OP_COMPACT;
    }
    if (client->used_id != 0 && world_chance(world, 50)) {
        return OP_REUSE;
    }
    return kinds[world_random(world, sizeof(kinds) / sizeof(kinds[0]))];
}

static size_t pick_key(struct world *world, enum op_kind kind)
{
    switch (kind) {
    case OP_PAIR:
        return HISTORY_PAIR;
    case OP_COUNT:
        return HISTORY_REGISTERS + world_random(world, HISTORY_COUNTERS);
    case OP_READ:
    case OP_SERIAL:
        return world_random(world, HISTORY_PAIR + 1);
    default:
        return world_random(world, HISTORY_REGISTERS);
    }
}

static void begin(struct world *world, struct client *client, enum op_kind kind)
{
    struct op *op = history_add(&world->history, kind);
    client->op = op->number;
    op->key = pick_key(world, op->kind);
    op->client = at_of(world, client);
    op->invoked_ns = world->now_ns;
    op->expected = op->kind == OP_CAS ? client->seen[op->key] : 0;
    client->with_id = op->kind == OP_COUNT || op->kind == OP_REUSE ||
                      (op->kind < OP_READ && world_chance(world, 3));
    op->value_bytes = world_random(world, world->clients.value_bytes);
    if (op->kind == OP_COMPACT || (op->kind == OP_SERIAL && world_chance(world, 2))) {
        int64_t back = (int64_t)world_skewed(world, 0, op->kind == OP_COMPACT ? 10 : 50);
        op->at_revision = client->revision_seen > back ? client->revision_seen - back : 1;
    }
    world_trace(world, "client %zu: operation %llu of kind %d on %s", op->client,
                (unsigned long long)op->number, (int)op->kind, history_key(op->key));
    if (world_chance(world, 20)) {
        switch_member(world, client);
    }
    set(client, CLIENT_AGAIN, world->now_ns);
}

/* ---- Attempts ---- */

static void on_response(struct world *world, void *arg, const void *response)
{
    struct client *client = arg;
    struct op *op = op_of(world, client);
    if (op->kind == OP_REUSE) {
        world_violate(world, "P3: operation %llu is acknowledged under the request ID of another",
                      (unsigned long long)op->number);
    } else if (!request_take_response(op, response)) {
        world_violate(world, "operation %llu got a response of the wrong type",
                      (unsigned long long)op->number);
    }
    if (client->with_id && (op->kind == OP_PUT || op->kind == OP_COUNT)) { /* IDs are per method */
        client->used_id = op->number;
    }
    if (op->revision > client->revision_seen) {
        client->revision_seen = op->revision;
    }
    if (op->at_revision == 0 && op->kind != OP_DELETE) {
        client->seen[op->key] = op->wrote ? op->revision : op->found.mod_revision;
    }
    finish(world, client, OP_DONE);
}

static void on_error(struct world *world, void *arg, enum sr_api_error error, const char *text)
{
    struct client *client = arg;
    const struct op *op = op_of(world, client);
    bool is_out_of_range = error == SR_API_COMPACTED || error == SR_API_FUTURE_REVISION;
    bool awaits_audit =
        (op->kind >= OP_READ || op->kind == OP_CAS) && error == SR_API_AUDIT_NOT_STARTED;
    if ((is_out_of_range && op->at_revision != 0) ||
        (error == SR_API_REQUEST_ID_REUSED && op->kind == OP_REUSE)) {
        finish(world, client, OP_NEVER);
    } else if (rpc_is_outcome_unknown(error)) {
        lost(world, client);
    } else if (rpc_is_transient(error) || awaits_audit) {
        check_rejected(world, client->attempt);
        if (error == SR_API_STOPPED) {
            switch_member(world, client);
        }
        rejected(world, client);
    } else {
        world_violate(world, "operation %llu fails: %s", (unsigned long long)op->number, text);
    }
}

static void attempt(struct world *world, struct client *client)
{
    const struct op *op = op_of(world, client);
    uint64_t request_id = op->kind == OP_REUSE ? client->used_id : op->number;
    client->attempt = history_attempt(&world->history, client->op);
    set(client, CLIENT_WAITS, WORLD_NEVER);
    /* Some deadlines pass during a commit, and some after the member's own request timeout. */
    uint64_t longest_ns = world_chance(world, 20) ? 50 * WORLD_MS : 12000 * WORLD_MS;
    request_start(
        world, &client->call, op,
        (struct rpc_request){.member = client->member,
                             .timeout_ns = world_skewed(world, longest_ns / 20, longest_ns),
                             .request_id = client->with_id ? request_id : 0,
                             .op = client->op,
                             .attempt = client->attempt,
                             .on_response = on_response,
                             .on_error = on_error,
                             .arg = client});
}

void clients_member_resumed(struct world *world, struct member *member)
{
    for (size_t i = 0; i < world->clients.count; i++) {
        struct client *client = &world->clients.list[i];
        /* The member has not yet learned what happened during its pause. */
        if (client->state == CLIENT_IDLE && !world->clients.leaving && world_chance(world, 2)) {
            begin(world, client, OP_READ);
            client->member = member->at;
            attempt(world, client);
        }
    }
}

/* ---- Scheduling ---- */

uint64_t clients_next(const struct world *world)
{
    uint64_t next = WORLD_NEVER;
    for (size_t i = 0; i < world->clients.count; i++) {
        const struct client *client = &world->clients.list[i];
        if (client->state != CLIENT_IDLE || !world->clients.leaving) {
            world_earlier(&next, client->at_ns);
        }
    }
    return next;
}

static void act(struct world *world, struct client *client)
{
    if (client->state == CLIENT_AGAIN) {
        attempt(world, client);
    } else if (!world->clients.leaving) {
        begin(world, client, pick_kind(world, client));
    }
}

void clients_step(struct world *world)
{
    for (size_t i = 0; i < world->clients.count; i++) {
        struct client *client = &world->clients.list[i];
        if (client->at_ns <= world->now_ns) {
            act(world, client);
        }
    }
}

bool clients_rest(const struct world *world)
{
    bool rest = world->clients.leaving;
    for (size_t i = 0; i < world->clients.count; i++) {
        rest = rest && world->clients.list[i].state == CLIENT_IDLE;
    }
    return rest;
}
