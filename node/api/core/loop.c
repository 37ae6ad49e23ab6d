/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the client API to one event loop, which calls this file for four kinds of events:
 *
 *   - A call has arrived, and is dispatched.
 *   - The mailbox has messages. Most are results from other threads, such as of an applied command.
 *     Each resumes the pending (suspended) call that has its sequence number.
 *   - Another thread has woken the loop, because there may be something to send.
 *   - A tick, ten times per second, checks the node's state and the timeouts.
 *
 * Everything here runs on the loop's thread, so it needs no lock, and must not block. A result's
 * sequence number can come from the Raft log, and so from another member. So it is checked against
 * what its call waits for, although a forged result for a call that waits for the cluster cannot be
 * recognized.
 */
#include "base/clock.h"
#include "node/api/core/internal.h"
#include "node/api/core/read_threads.h"
#include "node/api/core/shares.h"
#include "node/api/core/slow_log.h"
#include "storage/encryption/aead.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"

/* For how long a standby, which is a nonvoting member in another region, relies on the leader's
 * last report. That covers an election. Afterward, it rejects calls instead of holding them. */
#define STANDBY_PROGRESS_AGE_MS_MAX 4000

/* Records the result of a read index, which shows that this node has all that was committed before
 * @requested_ms. Authorization uses that time to limit the age of its permissions. A time in the
 * future can only be forged, and would disable the limit. */
static void confirm(struct sr_api *api, const struct sr_result *result, uint64_t requested_ms)
{
    if (result->error == SR_API_NONE && requested_ms > api->confirmed_ms &&
        requested_ms <= sr_clock_boot_ms()) {
        api->confirmed_ms = requested_ms;
    }
}

static void handle_result(struct sr_api *api, struct sr_result *result)
{
    /* This read index belongs to no call, and has the time of its request in the sequence
     * number. */
    if ((result->sequence & API_CONFIRMATION) != 0) {
        confirm(api, result, result->sequence & ~API_CONFIRMATION);
        return;
    }
    struct api_pending *pending = api_pending_find(api, result->sequence);
    if (pending == NULL) {
        /* A canceled write can keep its slot until now, so that canceling does not evade the limit
         * on writes in progress. */
        api_pending_settle(api, result->sequence);
        return; /* the call was canceled or has timed out */
    }
    /* A malicious leader can commit a command with any sequence number. It must not resume a call
     * twice, or forge a local result such as that of a password check. */
    if (pending->has_result || pending->ops->source == API_FROM_NONE ||
        result->is_local != (pending->ops->source == API_FROM_LOCAL)) {
        return;
    }
    pending->has_result = true;
    api_timing_end_wait(api, pending, result);
    /* After a success, a later error of the call would not be the stored result. */
    pending->call->is_settled = result->is_stored && result->error != SR_API_NONE;
    confirm(api, result, pending->read_index_ms);
    /* Some calls handle errors themselves, such as a write that is retried if it was built from
     * outdated state. A call without resume is a read that has waited only for this result. */
    if (result->error != SR_API_NONE && !pending->ops->handles_errors) {
        api_pending_fail(api, pending, result->error);
    } else if (pending->ops->resume != NULL) {
        pending->ops->resume(api, pending, result);
    } else {
        api_schedule_read(api, pending);
    }
}

static void handle_msg(struct sr_api *api, struct sr_msg *msg)
{
    /* This message only causes an iteration. It is part of the struct, and is not freed. */
    if (msg == &api->wakeup) {
        api->wakeup_posted = false;
        return;
    }
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        if ((*at)->on_msg != NULL && (*at)->on_msg(api, msg)) {
            return;
        }
    }
    /* The core checks no type here, so a service must claim each message of its own above. Any
     * other is taken for a result. */
    struct sr_result *result = sr_container(msg, struct sr_result, msg);
    handle_result(api, result);
    sr_result_free(result);
}

/* Pacing follows the reads, because a finished read can free capacity for a delayed call of its
 * identity. */
static void poll_services(struct sr_api *api)
{
    api_reads_poll(api);
    api_pacing_poll(api, api_dispatch);
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        if ((*at)->poll != NULL) {
            (*at)->poll(api);
        }
    }
}

static void on_msg(void *arg, struct sr_msg *list)
{
    while (list != NULL) {
        struct sr_msg *msg = list;
        /* Handling a message can free it. */
        list = list->next;
        handle_msg(arg, msg);
    }
    /* Reads run after all results, so that they can share one view of the store. */
    api_subrequests_poll(arg);
    poll_services(arg);
}

/* Switches to the newest environment, which a reload has appended. This runs between calls, so that
 * no handler sees two configurations. */
static void refresh_env(struct sr_api *api)
{
    while (api->env->next != NULL) {
        api->env = api->env->next;
    }
}

/* Whether the leader reported within the last seconds that this node has caught up. */
static bool is_current(const struct sr_api_env *env)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = env->progress == NULL ? 0 : env->progress(env->arg, progress, &age_ms);
    for (size_t i = 0; i < count; i++) {
        if (progress[i].id == env->member_id) {
            return progress[i].caught_up && age_ms <= STANDBY_PROGRESS_AGE_MS_MAX;
        }
    }
    return false;
}

static bool is_standby(const struct sr_api_env *env)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(env->store);
    return sr_cluster_is_standby(membership, env->member_id);
}

/* A joining member has no role at first. It counts as a learner from the start, so that it does not
 * serve calls and then reject them. */
static void refresh_role(struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    api->is_learner = info.role != SR_ROLE_VOTER;
    /* A switchover first makes a standby a voter in the membership, and only later in Raft. The
     * flag is kept in between, or the node would reject calls. */
    api->is_standby = api->is_learner && (api->is_standby || is_standby(api->env));
    /* A standby that has caught up serves all calls, because etcd's clients do not retry a write
     * that a learner rejects (decision 0118). */
    api->forwards = api->is_standby && is_current(api->env);
}

static void on_tick(void *arg, uint64_t now_ns)
{
    struct sr_api *api = arg;
    refresh_env(api);
    if (api->env->slow_log != NULL) {
        sr_slow_log_tick(api->env->slow_log, now_ns);
    }
    if (api_store_failed(api)) {
        /* A failed store applies nothing more, so no call waits for its timeout. The streams that
         * ignore the node's state, such as health watches, remain, and still need their tick. */
        api_pending_fail_all(api, SR_API_STORE_FAILED);
        api_streams_fail_all(api, SR_API_STORE_FAILED);
        api_streams_tick(api, now_ns);
        return;
    }
    refresh_role(api);
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        if ((*at)->tick != NULL) {
            (*at)->tick(api, now_ns);
        }
    }
    /* Pacing precedes the timeouts, so that a call that it has delayed for too long fails with an
     * error that names the exhausted resource. */
    api_pacing_poll(api, api_dispatch);
    api_pending_expire(api, now_ns);
    api_streams_tick(api, now_ns);
    api_workers_reap(api, false);
    /* This releases the reads that wait for time or memory, so it precedes the poll that runs
     * them. */
    api_reads_tick(api);
    poll_services(api);
}

/* A wakeup carries no message, so each possible cause is checked: a batch of a read thread, data
 * for a stream, this loop's turn to run delayed calls, or an event of a service. */
static void on_wake(void *arg)
{
    struct sr_api *api = arg;
    api_reads_wake(api);
    api_streams_poll(api);
    api_pacing_poll(api, api_dispatch);
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        if ((*at)->wake != NULL) {
            (*at)->wake(api);
        }
    }
}

static void on_drain(void *arg)
{
    struct sr_api *api = arg;
    api->is_draining = true;
    /* Streams such as watches do not end by themselves, and would delay the shutdown. The services
     * come first, so that watchers still get their last events. */
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        if ((*at)->drain != NULL) {
            (*at)->drain(api);
        }
    }
    api_streams_fail_all(api, SR_API_STOPPED);
}

static void on_call(void *arg, struct sr_call *call)
{
    struct sr_api *api = arg;
    refresh_env(api);
    /* Otherwise a new voter would reject calls until the next tick, although it already reports its
     * promotion. Voters skip this, because it takes a lock. */
    if (api->is_learner) {
        refresh_role(api);
    }
    api_dispatch(api, call, 0);
}

/* Returns the account that limits the caller's connections and open calls. Unidentified callers all
 * have the share without a name, which is never limited. */
static struct sr_rpc_account *account_of(void *arg, const struct sr_call *call)
{
    struct sr_api *api = arg;
    refresh_env(api);
    struct sr_share *share = api->hooks->share_of(api, call);
    return share->name[0] != 0 ? &api_identity_get(api, share)->account : NULL;
}

/* The RPC server passes the messages of a stream one at a time. An unknown method counts as unary,
 * and dispatch then rejects it. */
static bool is_stream(void *arg, const char *path)
{
    const struct sr_api *api = arg;
    const struct sr_method *method = sr_method_find(path);
    return method != NULL && (api->methods[method->id]->flags & STREAM) != 0;
}

static void on_half_close(void *arg, struct sr_call *call)
{
    struct api_stream *stream = call->stream;
    if (stream != NULL && stream->kind->half_close != NULL) {
        stream->kind->half_close(arg, stream);
    }
}

static void on_cancel(void *arg, struct sr_call *call)
{
    api_call_cancel(arg, call);
}

static bool on_page(void *arg, struct sr_rpc_page *page)
{
    const struct sr_api *api = arg;
    return api->env->page != NULL && api->env->page(api->env->arg, page);
}

struct sr_rpc_handler api_rpc_handler(struct sr_api *api)
{
    return (struct sr_rpc_handler){.on_call = on_call,
                                   .account_of = account_of,
                                   .is_stream = is_stream,
                                   .on_idle_stream = api_stream_leader_error,
                                   .on_message = api_dispatch_message,
                                   .on_half_close = on_half_close,
                                   .on_drain = on_drain,
                                   .on_cancel = on_cancel,
                                   .on_finish = api_timing_finish,
                                   .on_page = on_page,
                                   .on_msg = on_msg,
                                   .on_wake = on_wake,
                                   .on_tick = on_tick,
                                   .arg = api};
}

/* The comparison is strict, because slot 0 of the metrics is not assigned to a method. */
_Static_assert(SR_METHOD_COUNT < SR_RPC_METHODS_MAX, "each method needs a slot for its metrics");

/* Fills sr_api.methods. Each declared method must have exactly one row: dispatch does not expect a
 * missing one, and a second one would silently replace the permissions of the first. */
static void index_methods(struct sr_api *api)
{
    size_t methods_with_handler = 0;
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        for (const struct api_method *method = (*at)->methods; method->handle != NULL; method++) {
            sr_check(api->methods[method->id] == NULL);
            api->methods[method->id] = method;
            methods_with_handler++;
        }
    }
    sr_check(methods_with_handler == SR_METHOD_COUNT);
}

struct sr_api *api_open(const struct sr_api_env *env, uint64_t origin, struct sr_mailbox *mailbox,
                        const struct api_service *const *services, const struct api_hooks *hooks)
{
    /* A missing security step must fail at startup, and not at some later call. */
    sr_check(hooks->authenticate && hooks->authorize && hooks->audit && hooks->rejected &&
             hooks->prepare && hooks->encode && hooks->is_stale && hooks->share_of &&
             hooks->is_audit_enabled);
    struct sr_api *api = sr_zalloc(sizeof(*api));
    *api = (struct sr_api){
        .env = env, .hooks = hooks, .services = services, .origin = origin, .mailbox = mailbox};
    struct sr_list *lists[] = {
        &api->unused,      &api->waiting,           &api->reading, &api->ready,   &api->running,
        &api->stalled,     &api->streams,           &api->pollers, &api->readers, &api->workers,
        &api->subrequests, &api->ready_subrequests, &api->writes,  &api->paused,  &api->delayed,
        &api->cold_gets,   &api->cold_scans};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        sr_list_init(lists[i]);
    }
    sr_arena_init(&api->arena, (size_t)SR_UNPACK_BYTES_MAX);
    /* No loop has this origin, so the results of its commands are discarded. */
    sr_random_bytes(&api->async_origin, sizeof(api->async_origin));
    api->read_threads = env->has_read_threads ? api_read_threads_new(mailbox) : NULL;
    refresh_role(api);
    api_header_init(api);
    index_methods(api);
    for (size_t i = 0; services[i] != NULL; i++) {
        sr_check(i < API_SERVICES_MAX);
        api->states[i] = services[i]->open != NULL ? services[i]->open(api) : NULL;
    }
    return api;
}

/* Other loops, workers, and read threads all wake this loop's mailbox, so this must run before
 * that is freed. It can be repeated. */
void api_join_threads(struct sr_api *api)
{
    api_pacing_stop(api);
    api_workers_reap(api, true);
    api_reads_join(api);
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        if ((*at)->join != NULL) {
            (*at)->join(api);
        }
    }
}

void api_close(struct sr_api *api)
{
    /* Each part is closed before what it refers to: subrequests own pending calls, those use the
     * state of their services, and all of them charge identities. */
    api_subrequests_close(api);
    api_join_threads(api);
    api_pending_close(api);
    for (size_t i = API_SERVICES_MAX; i-- > 0;) {
        if (api->states[i] != NULL) {
            api->services[i]->close(api->states[i]);
        }
    }
    api_identities_close(api);
    sr_policy_cache_close(&api->policy);
    sr_arena_close(&api->arena);
    sr_buf_close(&api->reply);
    sr_free(api);
}
