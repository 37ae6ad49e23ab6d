/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the API to its event loop. Results are matched to pending calls by sequence number; then
 * subrequests, reads, and services run.
 */
#include "base/clock.h"
#include "node/api/core/internal.h"
#include "node/api/core/prefetch.h"
#include "node/api/core/shares.h"
#include "storage/encryption/aead.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"

/* Covers an election. Afterward, a standby without a leader rejects calls instead of holding them.
 */
#define STANDBY_PROGRESS_AGE_MS_MAX 4000

/* Records the result of a read index that was requested at @requested_ms. */
static void confirm(struct sr_api *api, const struct sr_result *result, uint64_t requested_ms)
{
    if (result->error == SR_API_NONE && requested_ms > api->confirmed_ms &&
        requested_ms <= sr_clock_boot_ms()) {
        api->confirmed_ms = requested_ms;
    }
}

static void handle_result(struct sr_api *api, struct sr_result *result)
{
    if ((result->sequence & API_CONFIRMATION) != 0) {
        confirm(api, result, result->sequence & ~API_CONFIRMATION);
        return;
    }
    struct api_pending *pending = api_pending_find(api, result->sequence);
    if (pending == NULL) {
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
    confirm(api, result, pending->read_index_ms);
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
    if (msg == &api->wakeup) {
        api->wakeup_posted = false;
        return;
    }
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        if ((*at)->on_msg != NULL && (*at)->on_msg(api, msg)) {
            return;
        }
    }
    struct sr_result *result = sr_container(msg, struct sr_result, msg);
    handle_result(api, result);
    sr_result_free(result);
}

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
        list = list->next;
        handle_msg(arg, msg);
    }
    api_subrequests_poll(arg);
    poll_services(arg);
}

/* Switches to the newest environment. Runs between calls, so that each sees one configuration. */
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
    api->is_standby = api->is_learner && (api->is_standby || is_standby(api->env));
    /* etcd's clients do not retry a write that a learner rejects (decision 0118). */
    api->forwards = api->is_standby && is_current(api->env);
}

static void on_tick(void *arg, uint64_t now_ns)
{
    struct sr_api *api = arg;
    refresh_env(api);
    if (api_store_failed(api)) {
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
    api_pacing_poll(api, api_dispatch);
    api_pending_expire(api, now_ns);
    api_streams_tick(api, now_ns);
    api_workers_reap(api, false);
    api_reads_tick(api);
    poll_services(api);
}

static void on_wake(void *arg)
{
    struct sr_api *api = arg;
    api_reads_resume_prefetched(api);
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

static struct sr_rpc_account *account_of(void *arg, const struct sr_call *call)
{
    struct sr_api *api = arg;
    refresh_env(api);
    struct sr_share *share = api->hooks->share_of(api, call);
    return share->name[0] != 0 ? &api_identity_get(api, share)->account : NULL;
}

static bool is_stream(void *arg, const char *path)
{
    const struct api_method *method = api_method_of(arg, path);
    return method != NULL && (method->flags & STREAM) != 0;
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
                                   .on_page = on_page,
                                   .on_msg = on_msg,
                                   .on_wake = on_wake,
                                   .on_tick = on_tick,
                                   .arg = api};
}

struct sr_api *api_open(const struct sr_api_env *env, uint64_t origin, struct sr_mailbox *mailbox,
                        const struct api_service *const *services, const struct api_hooks *hooks)
{
    sr_check(hooks->authenticate && hooks->authorize && hooks->audit && hooks->rejected &&
             hooks->prepare && hooks->encode && hooks->is_stale && hooks->share_of);
    struct sr_api *api = sr_zalloc(sizeof(*api));
    *api = (struct sr_api){
        .env = env, .hooks = hooks, .services = services, .origin = origin, .mailbox = mailbox};
    struct sr_list *lists[] = {
        &api->unused,      &api->waiting,           &api->reading, &api->ready,   &api->running,
        &api->stalled,     &api->streams,           &api->pollers, &api->readers, &api->workers,
        &api->subrequests, &api->ready_subrequests, &api->writes,  &api->paused,  &api->delayed};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        sr_list_init(lists[i]);
    }
    sr_arena_init(&api->arena, (size_t)SR_UNPACK_BYTES_MAX);
    sr_random_bytes(&api->async_origin, sizeof(api->async_origin));
    api->prefetcher = env->prefetches ? api_prefetcher_new(env->store, mailbox) : NULL;
    refresh_role(api);
    api_header_init(api);
    size_t methods = 0;
    for (size_t i = 0; services[i] != NULL; i++) {
        sr_check(i < API_SERVICES_MAX);
        api->states[i] = services[i]->open != NULL ? services[i]->open(api) : NULL;
        for (const struct api_method *method = services[i]->methods; method->path != NULL;
             method++) {
            methods++;
        }
    }
    sr_check(methods < SR_RPC_METHODS_MAX); /* each needs a slot for its metrics */
    return api;
}

void api_join_threads(struct sr_api *api)
{
    api_pacing_stop(api);
    api_workers_reap(api, true);
    api_prefetcher_free(api->prefetcher);
    api->prefetcher = NULL;
}

void api_close(struct sr_api *api)
{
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
