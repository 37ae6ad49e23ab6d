/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes the calls of strongroom.v1.Failover, runs them on a thread, and signs the node's
 * status.
 */
#include "node/api/failover/failover.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/cluster.h"
#include "node/api/core/worker.h"
#include "node/backup/scheduler.h"
#include "node/config/config.h"
#include "node/datadir/lineage_file.h"
#include "node/failover/acceptor.h"
#include "node/failover/later_rows.h"
#include "node/net/certificates.h"
#include "node/net/tls_signature.h"
#include "proto/message.h"

/* Uses only the local configuration, because a login needs a quorum. */
static bool is_operator(const struct sr_api *api, const struct sr_call *call)
{
    const struct sr_config *config = api->env->config;
    for (unsigned i = 0; i < config->cluster.failover_operators_count; i++) {
        if (strcmp(config->cluster.failover_operators[i], call->actor) == 0) {
            return !api_has_identity_token(api, call);
        }
    }
    return false;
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

/* Uses what the backup threads have last read, so that no target can delay a promotion. */
static void describe_heartbeat(const struct sr_api_env *env, char text[SR_HEARTBEAT_TEXT_BYTES],
                               sr_failover_status *status)
{
    struct sr_backup_scheduler_view view = {0};
    if (env->backup_status != NULL) {
        env->backup_status(env->arg, &view);
    }
    for (unsigned i = 0; i < view.count; i++) {
        const struct sr_heartbeat *heartbeat = &view.targets[i].announcer.newest;
        if (heartbeat->cluster_id == env->cluster_id &&
            heartbeat->backed_up_revision > status->backed_up_revision) {
            status->backed_up_revision = heartbeat->backed_up_revision;
        }
        if (heartbeat->time_ms > status->heartbeat_ms) {
            status->heartbeat = memcpy(text, heartbeat->text, SR_HEARTBEAT_TEXT_BYTES);
            status->heartbeat_cluster_id = heartbeat->cluster_id;
            status->heartbeat_ms = heartbeat->time_ms;
            status->heartbeat_timeout_ms = heartbeat->timeout_ms;
        }
    }
}

/* Sets what sr_failover_describe does not. The caller releases the membership. */
static void begin_status(struct sr_api *api, Etcdserverpb__ResponseHeader *header,
                         char heartbeat[SR_HEARTBEAT_TEXT_BYTES], sr_failover_status *status)
{
    etcdserverpb__response_header__init(header);
    header->cluster_id = api->env->cluster_id;
    header->member_id = api->env->member_id;
    strongroom__v1__failover_status_response__init(status);
    status->header = header;
    status->time_ms = sr_clock_wall_ms();
    status->voters_ready = count_ready_voters(api);
    describe_heartbeat(api->env, heartbeat, status);
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    status->membership = sr_shared_copy(&membership->base);
    for (size_t i = 0; i < status->membership->n_members; i++) {
        ProtobufCBinaryData *hash = &status->membership->members[i]->token_hash;
        if (hash->len > 0) {
            memset(hash->data, 0, hash->len);
        }
    }
    sr_membership_hide_repair_keys(status->membership, 0);
}

static void sign_status(const struct sr_api_env *env, sr_failover_status *status,
                        struct sr_arena *arena)
{
    struct sr_statement statement = sr_statement_of_status(status);
    struct sr_tls_bundle *bundle =
        sr_tls_port_get(sr_certificates_port(env->certificates, SR_PORT_PEER));
    status->signature =
        sr_tls_sign(bundle, (struct sr_bytes){statement.digest, sizeof(statement.digest)}, arena);
    status->signature->name = env->config->name; /* for nodes that do not know this member yet */
    sr_tls_bundle_free(bundle);
}

static void reply_status(struct sr_api *api, struct sr_call *call)
{
    const struct sr_api_env *env = api->env;
    Strongroom__V1__LineageFile *file = env->lineage_file(env->arg);
    Etcdserverpb__ResponseHeader header;
    char heartbeat[SR_HEARTBEAT_TEXT_BYTES];
    sr_failover_status status;
    struct sr_consensus_info info;
    struct sr_arena arena;
    sr_arena_init(&arena, SIZE_MAX / 2);
    sr_consensus_info(env->consensus, &info);
    begin_status(api, &header, heartbeat, &status);
    sr_failover_describe(file, &info, env->store, &status);
    sign_status(env, &status, &arena);
    status.header = NULL; /* api_reply adds it */
    api_reply(api, call, status.revision, &status.base);
    sr_shared_unref(status.membership);
    sr_lineage_file_free(file);
    sr_arena_close(&arena);
}

static void handle_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    if (api_is_listed_admin(api, call) || is_operator(api, call)) {
        reply_status(api, call);
    } else {
        sr_call_fail_api(call, SR_API_FAILOVER_DENIED);
    }
}

/* A worker can outlive its call. Without a key, @ret stays zeroed, which matches no binding. */
static void copy_key_fingerprint(const struct sr_call *call, uint8_t ret[SR_KEY_FINGERPRINT_BYTES])
{
    if (call->key_fingerprint != NULL) {
        memcpy(ret, call->key_fingerprint, SR_KEY_FINGERPRINT_BYTES);
    }
}

/* ---- Reading the backups ---- */

struct read_worker {
    struct api_worker worker;
    const struct sr_api_env *env;
    struct sr_failover_read_call read;
    struct sr_buf response; /* packed; this and the next are valid once the thread has exited */
    struct sr_err err;
};

static void run_read(struct api_worker *worker)
{
    struct read_worker *task = sr_container(worker, struct read_worker, worker);
    struct sr_err err = {0};
    if (task->env->read_backups(task->env->arg, &task->read, &task->response, &err) != SR_OK) {
        task->err = err;
    }
}

static void poll_read(struct sr_api *api, struct api_stream *stream)
{
    struct read_worker *task = sr_container(stream, struct read_worker, worker.stream);
    if (!atomic_load(&task->worker.exited)) {
        return;
    }
    struct sr_call *call = stream->call;
    struct sr_err err = task->err;
    SR_AUTO(sr_buf_close) struct sr_buf response = SR_TAKE(task->response);
    api_stream_cancel(api, stream);
    if (err.status == SR_OK) {
        api_reply_body(api, call, 0, 0, sr_buf_bytes(&response));
    } else {
        sr_err_prefix(&err, "strongroom");
        sr_call_fail(call, SR_API_FAILOVER_UNAVAILABLE, err.text);
    }
}

static void free_read(struct api_worker *worker)
{
    struct read_worker *task = sr_container(worker, struct read_worker, worker);
    sr_buf_close(&task->response);
    sr_free(task);
}

/* A loop runs one worker of each kind. If there were only one kind, an administrator could keep it
 * busy, and no operator could get the losses that a promotion needs. Without a quorum, that
 * administrator could not be removed either. */
static const struct api_worker_kind operator_read_kind = {
    .stream = {.poll = poll_read, .free = api_worker_cancel},
    .name = "sr-failover",
    .run = run_read,
    .free = free_read};
static const struct api_worker_kind administrator_read_kind = {
    .stream = {.poll = poll_read, .free = api_worker_cancel},
    .name = "sr-failover",
    .run = run_read,
    .free = free_read};

static void handle_read_backups(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    if (!api_is_listed_admin(api, call) && !is_operator(api, call)) {
        sr_call_fail_api(call, SR_API_FAILOVER_DENIED);
        return;
    }
    struct read_worker *task = sr_zalloc(sizeof(*task));
    task->env = api->env;
    task->read.run_id = ((const Strongroom__V1__FailoverReadRequest *)message)->run_id;
    task->read.is_operator = is_operator(api, call);
    (void)snprintf(task->read.actor, sizeof(task->read.actor), "%s", call->actor);
    task->read.revocation_id = call->revocation_id;
    copy_key_fingerprint(call, task->read.key_fingerprint);
    if (!api_worker_start(api, &task->worker, call,
                          task->read.is_operator ? &operator_read_kind
                                                 : &administrator_read_kind)) {
        free_read(&task->worker);
    }
}

/* ---- Steps ---- */

struct step_worker {
    struct api_worker worker;
    const struct sr_api_env *env;
    enum sr_failover_method method;
    struct sr_buf request; /* packed */
    struct sr_buf client;
    char actor[SR_ACTOR_BYTES_MAX + 1];
    uint64_t revocation_id;
    uint8_t key_fingerprint[SR_KEY_FINGERPRINT_BYTES];
    Etcdserverpb__ResponseHeader header;
    char heartbeat[SR_HEARTBEAT_TEXT_BYTES];
    sr_failover_status own;
    struct sr_err err; /* valid once the thread has exited */
};

static void run_step(struct api_worker *worker)
{
    struct step_worker *task = sr_container(worker, struct step_worker, worker);
    struct sr_failover_call call = {.method = task->method,
                                    .actor = task->actor,
                                    .revocation_id = task->revocation_id,
                                    .key_fingerprint = task->key_fingerprint,
                                    .client = {task->client.size, task->client.data}};
    struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    call.request = (const sr_failover_request *)sr_message_unpack(
        &strongroom__v1__failover_request__descriptor, &arena, task->request.data,
        task->request.size, &task->err);
    if (call.request != NULL) {
        (void)task->env->failover(task->env->arg, &call, &task->own, &task->err);
    }
    sr_arena_close(&arena);
}

static void poll_step(struct sr_api *api, struct api_stream *stream)
{
    struct step_worker *task = sr_container(stream, struct step_worker, worker.stream);
    if (!atomic_load(&task->worker.exited)) {
        return;
    }
    struct sr_call *call = stream->call;
    struct sr_err err = task->err;
    api_stream_cancel(api, stream);
    if (err.status == SR_OK) {
        reply_status(api, call);
        return;
    }
    sr_err_prefix(&err, "strongroom");
    sr_call_fail(call,
                 err.status == SR_KEY        ? SR_API_FAILOVER_DENIED
                 : err.status == SR_REJECTED ? SR_API_FAILOVER_REJECTED
                                             : SR_API_FAILOVER_UNAVAILABLE,
                 err.text);
}

static void free_step(struct api_worker *worker)
{
    struct step_worker *task = sr_container(worker, struct step_worker, worker);
    sr_shared_unref(task->own.membership);
    sr_buf_close(&task->request);
    sr_buf_close(&task->client);
    sr_free(task);
}

static void start_step(struct sr_api *api, struct sr_call *call, enum sr_failover_method method,
                       const ProtobufCMessage *request)
{
    static const struct api_worker_kind kind = {
        .stream = {.poll = poll_step, .free = api_worker_cancel},
        .name = "sr-failover",
        .run = run_step,
        .free = free_step};
    if (!is_operator(api, call)) {
        sr_call_fail_api(call, SR_API_FAILOVER_DENIED);
        return;
    }
    struct step_worker *task = sr_zalloc(sizeof(*task));
    task->env = api->env;
    task->method = method;
    task->revocation_id = call->revocation_id;
    copy_key_fingerprint(call, task->key_fingerprint);
    sr_message_append(&task->request, request);
    sr_buf_append(&task->client, call->client.data, call->client.size);
    (void)snprintf(task->actor, sizeof(task->actor), "%s", call->actor);
    begin_status(api, &task->header, task->heartbeat, &task->own);
    if (!api_worker_start(api, &task->worker, call, &kind)) {
        free_step(&task->worker);
    }
}

static void handle_detach(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_step(api, call, SR_FAILOVER_DETACH, message);
}

static void handle_decide(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_step(api, call, SR_FAILOVER_DECIDE, message);
}

static void handle_promote(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_step(api, call, SR_FAILOVER_PROMOTE, message);
}

static void handle_attach(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_step(api, call, SR_FAILOVER_ATTACH, message);
}

/* A quarantined node has a diverged state, so it takes no part. */
static const struct api_method methods[] = {
    {SR_METHOD_FAILOVER_STATUS, handle_status, .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {SR_METHOD_FAILOVER_READ_BACKUPS, handle_read_backups,
     .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {SR_METHOD_FAILOVER_DETACH, handle_detach, .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {SR_METHOD_FAILOVER_DECIDE, handle_decide, .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {SR_METHOD_FAILOVER_PROMOTE, handle_promote, .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {SR_METHOD_FAILOVER_ATTACH, handle_attach, .flags = OPEN | ON_LEARNER | BEFORE_PROMOTION},
    {0},
};

const struct api_service api_failover_service = {.methods = methods};
