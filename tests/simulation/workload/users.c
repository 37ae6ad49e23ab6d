/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the users' calls and checks their authorization. A command is validated at its position in
 * the log. A decision that a member makes locally, after a read index, must have been correct at
 * some moment since the request was sent.
 *
 * Reads and half of the writes go through node/api. It denies most forbidden writes before they
 * reach the log, so the other half bypasses it and apply alone must deny them. Logins bypass it
 * too, since passwords are hashed on threads.
 */
#include "tests/simulation/workload/users.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "tests/simulation/world.h"

#define THINK_NS      (300 * WORLD_MS)
#define TIMEOUT_NS    (2000 * WORLD_MS)
#define MORE_ATTEMPTS 256

void users_close(struct users *users)
{
    sr_free(users->attempts);
}

static void set(struct world *world, struct user *user, enum user_state state, uint64_t within_ns)
{
    user->state = state;
    user->at_ns = world->now_ns + 1 + world_random(world, within_ns);
}

/* ---- Invariant ---- */

static void record_permissions(const struct users *users, struct user *user)
{
    bool is_permitted = permissions_permit(&users->permissions, &user->call);
    user->was_permitted = user->was_permitted || is_permitted;
    user->was_forbidden = user->was_forbidden || !is_permitted;
}

static void report_wrong_decision(const struct member *member, const struct call *call,
                                  enum sr_api_error error)
{
    world_violate(member->world, "P9: %s %llu (kind %d, user \"%s\") at member %zu %s: error %d",
                  call->kind == CALL_READ ? "read" : "command", (unsigned long long)call->number,
                  (int)call->kind, users_name(call->user), member->at + 1,
                  error == SR_API_NONE ? "succeeds without permission" : "is wrongly denied",
                  (int)error);
}

struct user_attempt *users_logged(struct world *world, uint64_t sequence, bool lacks_user)
{
    struct users *users = &world->users;
    sr_check(sequence < users->attempt_count);
    struct user_attempt *attempt = &users->attempts[sequence];
    if (attempt->is_logged) {
        world_violate(world, "P3: an attempt of call %llu is in the log twice",
                      (unsigned long long)attempt->call.number);
    }
    attempt->is_logged = true;
    if (attempt->call.kind < CALL_ENABLE) {
        attempt->call.user = lacks_user ? PERMISSIONS_NO_USER : attempt->call.user;
        attempt->succeeds = permissions_permit(&users->permissions, &attempt->call);
        return attempt;
    }
    attempt->succeeds = permissions_change(&users->permissions, &attempt->call);
    users->counts.changes += attempt->succeeds;
    for (size_t i = 0; i < PERMISSIONS_USERS; i++) {
        record_permissions(users, &users->list[i]);
    }
    return attempt;
}

static void check_response(const struct member *member, const struct sr_outcome *outcome)
{
    const struct user_attempt *attempt = &member->world->users.attempts[outcome->sequence];
    if (attempt->succeeds != (outcome->error == SR_API_NONE)) {
        report_wrong_decision(member, &attempt->call, outcome->error);
    } else if (attempt->revision != outcome->revision) {
        world_violate(member->world, "P3: call %llu completed at revision %lld, not %lld",
                      (unsigned long long)attempt->call.number, (long long)outcome->revision,
                      (long long)attempt->revision);
    }
}

/* ---- Responses ---- */

static void count(struct users *users, const struct user *user, bool good)
{
    users->counts.permitted += good && users->permissions.enabled;
    users->counts.rejected += !good;
    users->counts.overtaken += !good && user->was_permitted;
    users->counts.withheld += !good && user->has_succeeded;
}

/* Half of the responses to calls with a request ID are lost in transit. */
static void report(struct world *world, struct user *user, enum sr_api_error error)
{
    bool good = error == SR_API_NONE;
    world_trace(world, "call %llu: error %d", (unsigned long long)user->call.number, (int)error);
    count(&world->users, user, good);
    user->has_succeeded = user->has_succeeded || good;
    if (good && user->call.kind == CALL_LOGIN) {
        user->token = user->call.number;
        user->password = user->call.password;
    }
    bool is_lost = user->call.with_id && world_chance(world, 2);
    if (!is_lost && error == SR_API_INVALID_TOKEN) {
        user->token = 0;
    }
    set(world, user, is_lost ? USER_AGAIN : USER_IDLE, THINK_NS);
}

static bool is_connected(const struct user *user)
{
    return user->member->alive && user->member->runs == user->run;
}

static struct user *waiting_user(const struct member *member, uint64_t sequence)
{
    for (size_t i = 0; i < PERMISSIONS_USERS; i++) {
        struct user *user = &member->world->users.list[i];
        if (user->state == USER_WAITS && user->sequence == sequence && user->member == member &&
            is_connected(user)) {
            return user;
        }
    }
    return NULL;
}

void users_outcome(struct member *member, const struct sr_outcome *outcome)
{
    struct user *user = waiting_user(member, outcome->sequence);
    check_response(member, outcome);
    if (user != NULL) {
        report(member->world, user, outcome->error);
    }
}

/* A decision of node/api, or of apply if the attempt is in the log. */
static void take_result(struct world *world, struct user *user, enum sr_api_error error)
{
    const struct user_attempt *attempt = &world->users.attempts[user->sequence];
    bool is_right = attempt->is_logged     ? attempt->succeeds == (error == SR_API_NONE)
                    : error != SR_API_NONE ? user->was_forbidden
                                           : user->was_permitted && user->call.kind == CALL_READ;
    if (is_right) {
        report(world, user, error);
    } else {
        report_wrong_decision(user->member, &user->call, error);
    }
}

static void on_response(struct world *world, void *arg, const void *response)
{
    (void)response;
    take_result(world, arg, SR_API_NONE);
}

static void on_error(struct world *world, void *arg, enum sr_api_error error, const char *text)
{
    struct user *user = arg;
    if (error == SR_API_PERMISSION_DENIED || error == SR_API_USER_EMPTY ||
        error == SR_API_INVALID_TOKEN) {
        take_result(world, user, error);
    } else if (rpc_is_transient(error)) {
        set(world, user, user->call.with_id ? USER_AGAIN : USER_IDLE, THINK_NS);
    } else {
        world_violate(world, "call %llu fails: %s", (unsigned long long)user->call.number, text);
    }
}

/* ---- Attempts ---- */

static uint64_t add_attempt(struct world *world, const struct member *member,
                            const struct call *call)
{
    struct users *users = &world->users;
    if (users->attempt_count % MORE_ATTEMPTS == 0) {
        users->attempts = sr_realloc(users->attempts, (users->attempt_count + MORE_ATTEMPTS) *
                                                          sizeof(*users->attempts));
    }
    world_trace(world, "call %llu of kind %d at member %zu: user %zu, role %zu, keys %u to %u",
                (unsigned long long)call->number, (int)call->kind, member->at + 1, call->user,
                call->role, call->span.from, call->span.to);
    users->attempts[users->attempt_count] = (struct user_attempt){.call = *call};
    return users->attempt_count++;
}

static void propose(struct member *member, uint64_t sequence, Strongroom__Caller *caller)
{
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    proposal->origin = USERS_ORIGIN;
    proposal->sequence = sequence;
    users_pack(&member->world->users.attempts[sequence].call, caller, sequence,
               member_wall_ms(member), &proposal->command);
    member_propose(member, proposal);
}

/* Identifies the user from the member's state. Returns false if the user or its token is unknown
 * there. A login uses the password that this member has, which may be outdated. */
static bool identify(struct user *user, Strongroom__Caller *ret)
{
    struct sr_access *access = user->member->access;
    bool logs_in = user->call.kind == CALL_LOGIN;
    bool has_token = !logs_in && user->call.password != 0;
    uint8_t hash[SR_SESSION_TOKEN_BYTES];
    sr_access_refresh(access, user->member->store);
    users_token_hash(user->token, hash);
    const Strongroom__User *record = sr_access_user(access, users_name(user->call.user));
    if (record == NULL || !sr_access_auth_state(access)->enabled ||
        (has_token && sr_access_session(access, hash) == NULL)) {
        return false;
    }
    user->call.password = logs_in ? strtoull(record->hash, NULL, 10) : user->call.password;
    ret->user = record->name;
    ret->password_revision = logs_in || has_token ? record->password_revision : 0;
    return true;
}

static void propose_directly(struct world *world, struct user *user)
{
    Strongroom__Caller identity = STRONGROOM__CALLER__INIT;
    Strongroom__Caller *caller = &identity;
    if (!identify(user, caller)) {
        set(world, user, USER_IDLE, THINK_NS);
        return;
    }
    if (world_has_bug(world, WORLD_BUG_OLD_PASSWORD) && user->call.kind != CALL_LOGIN) {
        caller->password_revision = 0;
    }
    if (world_has_bug(world, WORLD_BUG_NO_APPLY_CHECK) && user->call.kind != CALL_LOGIN &&
        permissions_permit(&world->users.permissions, &user->call)) {
        caller = users_root(world);
    }
    user->sequence = add_attempt(world, user->member, &user->call);
    user->state = USER_WAITS;
    user->at_ns = world->now_ns + TIMEOUT_NS;
    propose(user->member, user->sequence, caller);
}

static void call_service(struct world *world, struct user *user)
{
    user->sequence = add_attempt(world, user->member, &user->call);
    user->state = USER_WAITS;
    user->at_ns = WORLD_NEVER;
    users_start(world, &user->rpc, &user->call,
                (struct rpc_request){.member = user->member->at,
                                     .timeout_ns = TIMEOUT_NS,
                                     .user_attempt = user->sequence + 1,
                                     .actor = users_name(user->call.user),
                                     .token = user->call.password != 0 ? user->token : 0,
                                     .on_response = on_response,
                                     .on_error = on_error,
                                     .arg = user});
}

/* ---- User actions ---- */

static void begin(struct world *world, struct user *user)
{
    static const enum call_kind kinds[] = {CALL_READ, CALL_READ, CALL_PUT, CALL_DELETE,
                                           CALL_NESTED};
    struct call call = {.number = ++world->users.calls, .user = (size_t)(user - world->users.list)};
    call.kind = kinds[world_random(world, sizeof(kinds) / sizeof(kinds[0]))];
    call.kind = user->token == 0 && world_chance(world, 2) ? CALL_LOGIN : call.kind;
    call.password = user->token == 0 || world_chance(world, 4) ? 0 : user->password;
    call.span = users_pick_span(world);
    call.compared = (unsigned)world_random(world, PERMISSIONS_KEYS);
    call.beside =
        call.span.from > 0 && world_chance(world, 2) ? call.span.from - 1 : PERMISSIONS_KEYS;
    call.with_previous = world_chance(world, 4);
    call.with_id = call.kind != CALL_READ && call.kind != CALL_LOGIN && world_chance(world, 2);
    user->call = call;
    user->is_direct = call.kind == CALL_LOGIN || (call.kind != CALL_READ && world_chance(world, 2));
    user->has_succeeded = false;
}

static void send_call(struct world *world, struct user *user)
{
    user->member = &world->members[world_random(world, world->count)];
    user->run = user->member->runs;
    user->was_permitted = false;
    user->was_forbidden = false;
    record_permissions(&world->users, user);
    if (!member_serves(user->member) || !member_has_clients(user->member)) {
        set(world, user, USER_AGAIN, THINK_NS);
        return;
    }
    if (world_chance(world, 8)) {
        world->users.admin_at_ns = world->now_ns; /* a race */
    }
    (user->is_direct ? propose_directly : call_service)(world, user);
}

static void act(struct world *world, struct user *user)
{
    if (user->state == USER_IDLE || (user->state == USER_WAITS && !user->call.with_id)) {
        begin(world, user);
    }
    send_call(world, user);
}

static void administer(struct world *world)
{
    struct users *users = &world->users;
    struct member *member = &world->members[world_random(world, world->count)];
    bool sets_up = users->counts.changes < 20;
    users->admin_at_ns = world->now_ns + 1 + world_random(world, sets_up ? THINK_NS / 5 : THINK_NS);
    if (member_serves(member) && member_has_clients(member)) {
        struct call call = users_pick_change(world);
        call.number = ++users->calls;
        propose(member, add_attempt(world, member, &call), users_root(world));
    }
}

uint64_t users_next(const struct world *world)
{
    uint64_t next = world->users.admin_at_ns;
    for (size_t i = 0; i < PERMISSIONS_USERS; i++) {
        world_earlier(&next, world->users.list[i].at_ns);
    }
    return world->users.active ? next : WORLD_NEVER;
}

void users_step(struct world *world)
{
    struct users *users = &world->users;
    for (size_t i = 0; users->active && i < PERMISSIONS_USERS; i++) {
        if (users->list[i].at_ns <= world->now_ns) {
            act(world, &users->list[i]);
        }
    }
    if (users->active && users->admin_at_ns <= world->now_ns) {
        administer(world);
    }
}
