/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Audit. A node selects blocks with its index; the client verifies and searches them.
 */
#include "base/clock.h"
#include "node/api/audit/response.h"
#include "node/api/auth/auth.h"
#include "node/backup/scheduler.h"
#include "storage/mvcc/audit/audit_index.h"

/* Filters are hashed for each index page. */
#define READ_REQUEST_BYTES_MAX ((size_t)2 * SR_KEY_BYTES_MAX + 8192)

static void reply_or_fail(struct sr_api *api, struct sr_call *call, int status,
                          const struct sr_err *err, const ProtobufCMessage *response)
{
    if (status == SR_OK) {
        api_reply(api, call, sr_store_revision(api->env->store), response);
    } else if (status == SR_NOT_FOUND) {
        sr_call_fail_api(call, SR_API_MEMBERSHIP_UNKNOWN); /* the CLI retries this */
    } else {
        sr_call_fail(call,
                     status == SR_REJECTED  ? SR_API_AUDIT_PRUNED
                     : status == SR_INVALID ? SR_API_AUDIT_OUT_OF_RANGE
                     : status == SR_LIMIT   ? SR_API_READ_FAILED
                                            : SR_API_AUDIT_UNREADABLE,
                     err->text);
    }
}

struct target_checks {
    Strongroom__V1__AuditTargetCheck all[SR_BACKUP_TARGETS_MAX];
    Strongroom__V1__AuditTargetCheck *pointers[SR_BACKUP_TARGETS_MAX];
};

/* Returns the number of targets. */
static size_t list_checks(const struct sr_api_env *env, struct target_checks *out)
{
    struct sr_backup_scheduler_view view = {0};
    if (env->backup_status != NULL) {
        env->backup_status(env->arg, &view);
    }
    for (unsigned i = 0; i < view.count; i++) {
        const struct sr_segment_metrics *metrics = view.targets[i].segments;
        Strongroom__V1__AuditTargetCheck *check = out->pointers[i] = &out->all[i];
        strongroom__v1__audit_target_check__init(check);
        check->target = sr_unconst(view.targets[i].name);
        check->checked_ms = (uint64_t)sr_gauge_read(&metrics->checked_ms);
        check->missing = (uint64_t)sr_gauge_read(&metrics->missing);
        check->failed = sr_gauge_read(&metrics->failed) != 0;
    }
    return view.count;
}

static void handle_audit_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__AuditStatusResponse response = STRONGROOM__V1__AUDIT_STATUS_RESPONSE__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf checkpoint = {0};
    struct target_checks checks;
    struct sr_err err = {0};
    (void)message;

    response.n_targets = list_checks(api->env, &checks);
    response.targets = checks.pointers;
    response.policy = api_audit_state(api)->policy;
    int status = sr_audit_sign_checkpoint(api->env->store, sr_clock_wall_ms(), &checkpoint, &err);
    response.checkpoint = (ProtobufCBinaryData){checkpoint.size, checkpoint.data};
    reply_or_fail(api, call, status, &err, &response.base);
}

static int read_blocks(struct sr_api *api, struct sr_call *call,
                       const Strongroom__V1__AuditReadRequest *request, struct sr_buf *blocks,
                       struct sr_err *err)
{
    struct sr_store *store = api->env->store;
    struct sr_audit_filters filters = {request->filters, request->n_filters};
    uint64_t last = request->after;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    SR_TRY(sr_store_fail_if_corrupt(
        store, sr_audit_search(view, filters, &last, request->until, blocks, err), err));
    if (blocks->size == 0 && last < request->after) {
        return sr_err_set(err, SR_INVALID, "the audit log ends before this entry");
    }
    if (!sr_call_reserve(call, blocks->size)) {
        return sr_err_set(err, SR_LIMIT, "too many responses are waiting to be sent");
    }
    api_audit_note_read(api, call, request->after, last);
    return SR_OK;
}

static void handle_audit_read(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__AuditReadResponse response = STRONGROOM__V1__AUDIT_READ_RESPONSE__INIT;
    const Strongroom__V1__AuditReadRequest *request = (const void *)message;
    SR_AUTO(sr_buf_wipe) struct sr_buf blocks = {0};
    struct sr_err err = {0};
    if (request->n_filters > SR_AUDIT_FILTERS_MAX ||
        protobuf_c_message_get_packed_size(message) > READ_REQUEST_BYTES_MAX) {
        sr_call_fail_api(call, SR_API_REQUEST_TOO_LARGE);
        return;
    }
    int status = read_blocks(api, call, request, &blocks, &err);
    response.blocks = (ProtobufCBinaryData){blocks.size, blocks.data};
    reply_or_fail(api, call, status, &err, &response.base);
}

static void *open_audit(struct sr_api *api)
{
    (void)api;
    struct api_audit *audit = sr_zalloc(sizeof(*audit));
    sr_list_init(&audit->responses);
    sr_list_init(&audit->stalled_responses);
    return audit;
}

static void close_audit(void *state)
{
    struct api_audit *audit = state;
    api_audited_responses_close(audit);
    sr_shared_unref(audit->state);
    sr_audit_description_close(&audit->description);
    for (size_t i = 0; i < API_AUDIT_READERS; i++) {
        sr_buf_close(&audit->readers[i].name);
    }
    sr_free(audit);
}

static void tick_audit(struct sr_api *api, uint64_t now_ns)
{
    api_audit_tick(api, now_ns);
    api_audited_responses_poll(api);
}

static void drain_audit(struct sr_api *api)
{
    api_audit_tick(api, UINT64_MAX);
}

static const struct api_method methods[] = {
    {SR_METHOD_AUDIT_STATUS, handle_audit_status,
     .flags = ON_ANY | ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {SR_METHOD_AUDIT_READ, handle_audit_read,
     .flags = ON_ANY | ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {0},
};

const struct api_service api_audit_service = {.methods = methods,
                                              .open = open_audit,
                                              .close = close_audit,
                                              .tick = tick_audit,
                                              .wake = api_audited_responses_poll,
                                              .drain = drain_audit};
