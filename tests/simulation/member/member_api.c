/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the services of node/api as node/rpc/loop.c does, one iteration per event, and connects them
 * to the member's core in place of node/consensus/consensus.c.
 */
#include "tests/simulation/member/member_api.h"

#include "node/api/auth/password_rules.h"
#include "node/api/core/core.h"
#include "node/cluster/audit.h"
#include "proto/level.h"
#include "tests/simulation/world.h"
#include <string.h>

#define TICK_NS (100 * WORLD_MS)

/* ---- Consensus, as the services see it ---- */

static struct member *member_of(const struct sr_consensus *consensus)
{
    return sr_unconst(consensus);
}

static bool is_write(const struct api_pending *pending)
{
    return pending->ops->source == API_FROM_APPLY;
}

static bool is_range(const struct api_pending *pending)
{
    return pending->ops->read != NULL && strcmp(pending->call->path, "/etcdserverpb.KV/Range") == 0;
}

/* A watch has its own operations for this. */
static bool is_catch_up(const struct api_pending *pending)
{
    return pending->ops->resume == api_retry_caught_up ||
           strcmp(pending->call->path, "/etcdserverpb.Watch/Watch") == 0;
}

/* The client's request that waits for @sequence of @origin, if it @matches. Otherwise NULL.
 */
static const struct rpc_request *request_of(struct member_api *api, uint64_t origin,
                                            uint64_t sequence,
                                            bool (*matches)(const struct api_pending *))
{
    for (size_t i = 0; i < api->loop_count; i++) {
        if (api->origins.entries[i].origin == origin) {
            const struct api_pending *pending = api_pending_find(api->loops[i].api, sequence);
            return matches(pending) ? rpc_request_of(pending->call) : NULL;
        }
    }
    return NULL;
}

bool sr_consensus_propose(struct sr_consensus *consensus, struct sr_proposal *proposal)
{
    struct member *member = member_of(consensus);
    struct history *history = &member->world->history;
    const struct rpc_request *request =
        request_of(&member->api, proposal->origin, proposal->sequence, is_write);
    uint64_t attempt =
        request != NULL && request->op != 0 ? request->attempt : history_attempt(history, 0);
    history_proposed(history, attempt, proposal->origin, proposal->sequence);
    history->attempts[attempt].user_attempt = request != NULL ? request->user_attempt : 0;
    sr_mailbox_post(&member->api.proposals, &proposal->msg);
    return true;
}

/* Implements the planted bugs that complete @read without contacting the leader. */
static bool is_served_locally(struct member *member, const struct sr_read *read)
{
    const struct world *world = member->world;

    if (world_has_bug(world, WORLD_BUG_STALE_READ_PERMISSION | WORLD_BUG_STALE_DENIAL)) {
        const struct rpc_request *request = request_of(
            &member->api, read->origin, read->sequence,
            world_has_bug(world, WORLD_BUG_STALE_READ_PERMISSION) ? is_range : is_catch_up);
        return request != NULL && request->user_attempt != 0;
    }
    return read->renews && world_has_bug(world, WORLD_BUG_LOCAL_RENEWAL);
}

bool sr_consensus_read(struct sr_consensus *consensus, struct sr_read *read)
{
    struct member *member = member_of(consensus);
    if (is_served_locally(member, read)) {
        sr_origins_complete_read(&member->api.origins, read, SR_API_NONE);
        return true;
    }
    sr_mailbox_post(&member->api.reads, &read->msg);
    return true;
}

void sr_consensus_info(const struct sr_consensus *consensus, struct sr_consensus_info *ret_info)
{
    member_hooks_preempt(PREEMPT_AT_READS);
    sr_core_info(member_of(consensus)->core, ret_info);
}

size_t sr_consensus_progress(const struct sr_consensus *consensus,
                             struct sr_member_progress out[SR_MEMBERS_MAX], uint64_t *ret_age_ms)
{
    const struct member *member = member_of(consensus);
    uint64_t at_ms = 0;
    size_t count = member->alive ? sr_core_progress(member->core, out, &at_ms) : 0;
    *ret_age_ms = member_clock_ns(member) / WORLD_MS - at_ms;
    return count;
}

void sr_consensus_flush(struct sr_consensus *consensus, uint64_t index)
{
    struct member *member = member_of(consensus);
    (void)index;
    member->freeze_at_ns = member->world->now_ns;
}

/* The members' own copies of erased keys are not checked. */
bool sr_consensus_truncate_log(struct sr_consensus *consensus, uint64_t index)
{
    (void)consensus;
    (void)index;
    return true;
}

void sr_consensus_supersede(struct sr_consensus *consensus, const Strongroom__Lineage *lineage)
{
    failover_supersede(member_of(consensus), lineage);
}

/* No simulated client calls the method that needs this. */
void sr_consensus_move_leader(struct sr_consensus *consensus, uint64_t member)
{
    (void)member;
    world_violate(member_of(consensus)->world, "sr_consensus_move_leader is not simulated");
}

static void pass_to_core(struct member *member)
{
    struct sr_msg *proposals = sr_mailbox_take(&member->api.proposals);
    struct sr_msg *reads = sr_mailbox_take(&member->api.reads);
    if (proposals == NULL && reads == NULL) {
        return;
    }
    while (proposals != NULL) {
        struct sr_proposal *proposal = sr_container(proposals, struct sr_proposal, msg);
        proposals = proposals->next;
        if (member->alive) {
            sr_core_propose(member->core, proposal);
        } else {
            sr_proposal_free(proposal);
        }
    }
    while (reads != NULL) {
        struct sr_read *read = sr_container(reads, struct sr_read, msg);
        reads = reads->next;
        if (member->alive) {
            sr_core_read(member->core, read);
        } else {
            sr_read_free(read);
        }
    }
    if (member->alive) {
        sr_core_step(member->core);
    }
}

/* ---- Iterations ---- */

void member_loop_wake(struct member_loop *loop)
{
    struct world *world = loop->member->world;
    if (loop->run_at_ns == WORLD_NEVER) {
        loop->run_at_ns = world->now_ns + 1 + world_random(world, loop->member->pace.wake_max_ns);
    }
}

void member_loop_stall(struct member_loop *loop, uint64_t ns)
{
    struct world *world = loop->member->world;
    world_trace(world, "member %zu: a client loop stalls", loop->member->at + 1);
    loop->stalled_at = sr_store_revision(loop->member->store);
    loop->busy_until_ns = world->now_ns + ns;
    loop->run_at_ns = loop->busy_until_ns + 1000 * WORLD_MS;
    loop->tick_at_ns = loop->run_at_ns;
}

void member_api_flushed(struct member *member)
{
    for (size_t i = 0; i < member->api.loop_count; i++) {
        struct member_loop *loop = &member->api.loops[i];
        if (sr_store_compact_revision(member->store) > loop->stalled_at + 1) {
            world_earlier(&loop->busy_until_ns, member->world->now_ns);
        }
    }
}

void member_api_race(struct member *member)
{
    struct world *world = member->world;
    for (size_t i = 0; i < member->api.loop_count; i++) {
        struct member_loop *loop = &member->api.loops[i];
        if (loop->run_at_ns == WORLD_NEVER || loop->busy_until_ns > world->now_ns) {
            continue;
        }
        if (loop->busy_until_ns != 0) { /* the stall ends when more entries have accumulated */
            loop->busy_until_ns = 0;
            member->apply_at_ns += world_random(world, 500 * WORLD_MS);
            loop->run_at_ns = loop->tick_at_ns = member->apply_at_ns;
        }
        world_earlier(&loop->run_at_ns, member->apply_at_ns);
    }
}

static bool deliver_messages(struct member_loop *loop)
{
    struct sr_msg *msg = sr_mailbox_take(&loop->mailbox);
    if (msg != NULL) {
        loop->handler.on_msg(loop->handler.arg, msg);
    }
    return msg != NULL;
}

static void iterate(struct member_loop *loop, bool all_messages)
{
    struct world *world = loop->member->world;
    loop->run_at_ns = WORLD_NEVER;
    loop->busy_until_ns = 0;
    /* Some iterations are slow, so that the services reach their time limits. */
    loop->work_ns = world_chance(world, 16) ? world_random(world, 3 * WORLD_MS) : 0;
    loop->preemption = world_chance(world, 2)
                           ? PREEMPT_AFTER_VIEW
                           : (enum preemption)world_random(world, PREEMPT_AFTER_VIEW);
    bool is_mailbox_first = world_chance(world, 4);
    member_hooks_enter(loop);
    if (is_mailbox_first) {
        (void)deliver_messages(loop);
    }
    rpcs_serve(loop, all_messages);
    if (!is_mailbox_first) {
        (void)deliver_messages(loop);
    }
    loop->handler.on_wake(loop->handler.arg);
    if (loop->tick_at_ns <= world->now_ns) {
        loop->tick_at_ns = world->now_ns + TICK_NS;
        loop->handler.on_tick(loop->handler.arg, sr_clock_monotonic_ns());
    }
    member_hooks_enter(NULL);
    pass_to_core(loop->member);
}

uint64_t member_api_next(const struct member *member)
{
    uint64_t next = member->threads.next_ns;
    for (size_t i = 0; i < member->api.loop_count; i++) {
        world_earlier(&next, member->api.loops[i].run_at_ns);
        world_earlier(&next, member->api.loops[i].tick_at_ns);
    }
    return next;
}

void member_api_step(struct member *member)
{
    uint64_t now_ns = member->world->now_ns;
    for (size_t i = 0; i < member->api.loop_count; i++) {
        struct member_loop *loop = &member->api.loops[i];
        if (loop->run_at_ns <= now_ns || loop->tick_at_ns <= now_ns) {
            iterate(loop, false);
        }
    }
    threads_step(member);
    pass_to_core(member);
}

void member_api_resume(struct member *member)
{
    for (size_t i = 0; i < member->api.loop_count; i++) {
        iterate(&member->api.loops[i], true);
    }
}

/* ---- Start and stop ---- */

static void on_mailbox(void *arg)
{
    member_loop_wake(arg);
}

static void ignore_messages(void *arg)
{
    (void)arg;
}

static unsigned feature_level(void *arg)
{
    (void)arg;
    return SR_FEATURE_LEVEL;
}

static void start_loop(struct member *member, size_t i)
{
    struct member_api *api = &member->api;
    struct member_loop *loop = &api->loops[i];
    *loop = (struct member_loop){.member = member,
                                 .run_at_ns = WORLD_NEVER,
                                 .tick_at_ns =
                                     member->world->now_ns + world_random(member->world, TICK_NS)};
    sr_mailbox_init(&loop->mailbox, on_mailbox, loop);
    member_hooks_enter(loop);
    loop->api =
        sr_api_new(&api->context, sr_origins_add(&api->origins, &loop->mailbox), &loop->mailbox);
    member_hooks_enter(NULL);
    loop->handler = sr_api_handler(loop->api);
}

void member_api_start(struct member *member)
{
    struct world *world = member->world;
    struct member_api *api = &member->api;
    *api = (struct member_api){
        .context = {.cluster_id = WORLD_CLUSTER,
                    .member_id = member->id,
                    .config = &world->config,
                    .store = member->store,
                    .consensus = (struct sr_consensus *)(void *)member,
                    .request_timeout_ms = world->config.client.request_timeout_ms,
                    .policy = &api->policy,
                    .feature_level = feature_level,
                    .watch_metrics = &api->watch_metrics,
                    .watch_progress_interval_ms = world->config.client.watch_progress_interval_ms},
        .policy = world->config.policy,
        .loop_count = world_chance(world, 4) ? MEMBER_LOOPS_MAX : 1};
    /* The checks expect a member that is cut off to keep serving stale reads. */
    api->policy.auth.max_staleness_ms = 0;
    api->policy.client.max_request_bytes = 0;
    sr_mailbox_init(&api->proposals, ignore_messages, NULL);
    sr_mailbox_init(&api->reads, ignore_messages, NULL);
    for (size_t i = 0; i < api->loop_count; i++) {
        start_loop(member, i);
    }
}

void member_api_drain(struct member *member)
{
    for (size_t i = 0; i < member->api.loop_count; i++) {
        struct member_loop *loop = &member->api.loops[i];
        member_hooks_enter(loop);
        loop->handler.on_drain(loop->handler.arg);
        member_hooks_enter(NULL);
    }
    pass_to_core(member);
}

void member_api_stop(struct member *member)
{
    struct member_api *api = &member->api;
    for (size_t i = 0; i < api->loop_count; i++) {
        struct member_loop *loop = &api->loops[i];
        member_hooks_enter(loop);
        rpcs_disconnect(loop);
        while (deliver_messages(loop)) {
        }
        sr_api_free(loop->api);
        member_hooks_enter(NULL);
        sr_mailbox_close(&loop->mailbox);
    }
    api->loop_count = 0;
    api->origins.count = 0;
    pass_to_core(member);
    sr_mailbox_close(&api->proposals);
    sr_mailbox_close(&api->reads);
}
