/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes and validates the calls of strongroom.v1.Failover, and reports the node's position.
 */
#include "node/api/failover/failover.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/cluster.h"
#include "node/api/core/worker.h"
#include "node/config/config.h"
#include "node/failover/source.h"
#include "proto/lineage.h"
#include "proto/promotion.pb-c.h"

/* Uses only the local configuration, because a login needs a quorum. */
static bool is_operator(const struct sr_api *api, const struct sr_call *call)
{
    const struct sr_config *config = api->env->config;
    for (unsigned i = 0; i < config->cluster.failover_operators_count; i++) {
        if (strcmp(config->cluster.failover_operators[i], call->actor) == 0) {
            return true;
        }
    }
    return false;
}

static bool fail_precondition(struct sr_call *call, const char *reason)
{
    char text[256];
    (void)snprintf(text, sizeof(text), "strongroom: %s", reason);
    sr_call_fail(call, SR_GRPC_FAILED_PRECONDITION, text);
    return false;
}

/* False: @call has failed. */
static bool admit(struct sr_api *api, struct sr_call *call, uint64_t cluster_id)
{
    if (!is_operator(api, call)) {
        sr_call_fail_api(call, SR_API_FAILOVER_DENIED);
        return false;
    }
    return cluster_id == api->env->cluster_id ||
           fail_precondition(call, "this node belongs to another cluster");
}

/* ---- Status ---- */

static uint32_t count_ready_voters(struct sr_api *api)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    uint32_t ready = 0;
    bool is_known = api_progress(api, progress, &count);
    for (size_t i = 0; is_known && i < count; i++) {
        ready += progress[i].role == SR_ROLE_VOTER && progress[i].up && progress[i].caught_up;
    }
    return ready;
}

static void reply_status(struct sr_api *api, struct sr_call *call)
{
    const struct sr_api_env *env = api->env;
    Strongroom__V1__FailoverStatusResponse response =
        STRONGROOM__V1__FAILOVER_STATUS_RESPONSE__INIT;
    struct sr_consensus_info info;
    struct sr_store_point point;
    response.detached = atomic_load(env->is_detached); /* first: then the position is final */
    sr_consensus_info(env->consensus, &info);
    sr_store_point(env->store, &point);
    sr_buf_close(&point.configuration);
    response.membership = api_membership(api);
    for (size_t i = 0; i < response.membership->n_members; i++) {
        ProtobufCBinaryData *hash = &response.membership->members[i]->token_hash;
        if (hash->len > 0) {
            memset(hash->data, 0, hash->len);
        }
    }
    response.lineage = api_unconst(env->lineage);
    response.term = info.term;
    response.last_index = info.last_index;
    response.last_term = info.last_term;
    response.applied_index = point.index;
    response.applied_term = point.term;
    response.leader = info.active_leader;
    response.voters_ready = count_ready_voters(api);
    api_reply(api, call, point.revision, &response.base);
    strongroom__membership__free_unpacked(response.membership, NULL);
}

static void handle_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    if (api_is_listed_admin(api, call) || admit(api, call, api->env->cluster_id)) {
        reply_status(api, call);
    }
}

/* ---- Detach and Attach ---- */

struct detach_worker {
    struct api_worker worker;
    const struct sr_api_env *env;
    bool is_detached;
    char actor[256];
    struct sr_err err; /* valid once the thread has exited */
};

static void run_detach(struct api_worker *worker)
{
    struct detach_worker *task = sr_container(worker, struct detach_worker, worker);
    (void)task->env->detach(task->env->arg, task->is_detached, task->actor, &task->err);
}

static void poll_detach(struct sr_api *api, struct api_stream *stream)
{
    struct detach_worker *task = sr_container(stream, struct detach_worker, worker.stream);
    if (!atomic_load(&task->worker.exited)) {
        return;
    }
    struct sr_call *call = stream->call;
    struct sr_err err = task->err;
    api_stream_cancel(api, stream);
    if (err.status == SR_OK) {
        reply_status(api, call);
    } else {
        sr_err_prefix(&err, "strongroom");
        sr_call_fail(call, SR_GRPC_UNAVAILABLE, err.text);
    }
}

static void free_detach(struct api_worker *worker)
{
    sr_free(sr_container(worker, struct detach_worker, worker));
}

static void start_detach(struct sr_api *api, struct sr_call *call, bool is_detached)
{
    static const struct api_worker_kind kind = {
        .stream = {.poll = poll_detach, .free = api_worker_cancel},
        .name = "sr-detach",
        .run = run_detach,
        .free = free_detach};
    struct detach_worker *task = sr_zalloc(sizeof(*task));
    task->env = api->env;
    task->is_detached = is_detached;
    (void)snprintf(task->actor, sizeof(task->actor), "%s", call->actor);
    if (!api_worker_start(api, &task->worker, call, &kind)) {
        sr_free(task);
    }
}

/* Returns why this node must not detach, or NULL. */
static const char *check_detach(struct sr_api *api, bool force)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    Strongroom__Membership *membership = api_membership(api);
    const Strongroom__MemberInfo *own = api_membership_find(membership, api->env->member_id);
    const Strongroom__MemberInfo *leader = api_membership_find(membership, info.active_leader);
    const char *problem = NULL;
    if (own == NULL || own->region[0] == 0 || !sr_membership_allows_promotion(membership)) {
        problem = "this node is not a member with a region in a cluster with standbys";
    } else if (leader != NULL && strcmp(leader->region, own->region) == 0) {
        problem = "this region has a leader";
    } else if (info.active_leader != 0 && !force) {
        problem = "the primary region still has a quorum";
    }
    strongroom__membership__free_unpacked(membership, NULL);
    return problem;
}

static void handle_detach(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__DetachRequest *request = (const Strongroom__V1__DetachRequest *)message;
    if (!admit(api, call, request->cluster_id)) {
        return;
    }
    const char *problem = check_detach(api, request->force);
    if (problem == NULL) {
        start_detach(api, call, true);
    } else {
        (void)fail_precondition(call, problem);
    }
}

static void handle_attach(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    if (admit(api, call, ((const Strongroom__V1__AttachRequest *)message)->cluster_id)) {
        start_detach(api, call, false);
    }
}

/* ---- Promote ---- */

static bool are_voters_valid(const Strongroom__V1__PromoteRequest *message, uint64_t self)
{
    bool is_valid =
        message->n_voters > 0 && message->n_voters <= SR_MEMBERS_MAX && message->voters[0] == self;
    for (size_t i = 0; is_valid && i < message->n_voters; i++) {
        for (size_t k = 0; k < i; k++) {
            is_valid =
                is_valid && message->voters[i] != 0 && message->voters[i] != message->voters[k];
        }
    }
    return is_valid;
}

static struct sr_promotion_request request_of(const struct sr_call *call, const char *region,
                                              const Strongroom__V1__PromoteRequest *message)
{
    struct sr_promotion_request request = {
        .cluster_id = api_generate_id(), .time_ms = sr_clock_wall_ms(), .force = message->force};
    (void)snprintf(request.region, sizeof(request.region), "%s", region);
    request.voter_count = message->n_voters;
    for (size_t i = 0; i < request.voter_count; i++) {
        request.voters[i] = message->voters[i];
    }
    (void)snprintf(request.actor, sizeof(request.actor), "%s", call->actor);
    if (call->client.size > 0 && call->client.size <= sizeof(request.client)) {
        memcpy(request.client, call->client.data, call->client.size);
        request.client_size = call->client.size;
    }
    return request;
}

static void handle_promote(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__PromoteRequest *promote = (const Strongroom__V1__PromoteRequest *)message;
    if (!admit(api, call, promote->cluster_id)) {
        return;
    }
    Strongroom__Membership *membership = api_membership(api);
    const Strongroom__MemberInfo *own = api_membership_find(membership, api->env->member_id);
    const char *problem = NULL;
    if (own == NULL || own->region[0] == 0 || !are_voters_valid(promote, own->id)) {
        problem = "the voters must be distinct members of a region, and this node the first";
    } else {
        struct sr_promotion_request request = request_of(call, own->region, promote);
        problem = api->env->promote(api->env->arg, &request)
                      ? NULL
                      : "this node is not detached, or is already restarting";
    }
    strongroom__membership__free_unpacked(membership, NULL);
    if (problem == NULL) {
        reply_status(api, call);
    } else {
        (void)fail_precondition(call, problem);
    }
}

/* A quarantined node has a diverged state, so it takes no part. */
static const struct api_method methods[] = {
    {"/strongroom.v1.Failover/Status", &strongroom__v1__failover_status_request__descriptor,
     handle_status, .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {"/strongroom.v1.Failover/Detach", &strongroom__v1__detach_request__descriptor, handle_detach,
     .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {"/strongroom.v1.Failover/Attach", &strongroom__v1__attach_request__descriptor, handle_attach,
     .flags = OPEN | ON_ANY},
    {"/strongroom.v1.Failover/Promote", &strongroom__v1__promote_request__descriptor,
     handle_promote, .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {0},
};

const struct api_service api_failover_service = {.methods = methods};
