/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the methods of strongroom.v1.Audit, serves its status, and owns the state of the auditing
 * on one client loop.
 */
#include "base/clock.h"
#include "node/api/audit/moved.h"
#include "node/api/audit/response.h"
#include "node/api/auth/auth.h"
#include "node/backup/scheduler.h"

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
    response.reads_moved = true;
    response.policy = api_audit_state(api)->policy;
    int status = sr_audit_sign_checkpoint(api->env->store, sr_clock_wall_ms(), &checkpoint, &err);
    response.checkpoint = (ProtobufCBinaryData){checkpoint.size, checkpoint.data};
    if (status == SR_OK) {
        api_reply(api, call, sr_store_revision(api->env->store), &response.base);
    } else {
        api_audit_fail_read(call, status, &err);
    }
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

static void wake_audit(struct sr_api *api)
{
    api_audited_responses_poll(api);
    api_moved_wake(api);
}

static void drain_audit(struct sr_api *api)
{
    api_audit_tick(api, UINT64_MAX);
}

static const struct api_method methods[] = {
    {SR_METHOD_AUDIT_STATUS, handle_audit_status,
     .flags = ON_ANY | ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {SR_METHOD_AUDIT_READ, api_audit_read,
     .flags = ON_ANY | ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {0},
};

const struct api_service api_audit_service = {.methods = methods,
                                              .open = open_audit,
                                              .close = close_audit,
                                              .tick = tick_audit,
                                              .wake = wake_audit,
                                              .drain = drain_audit,
                                              .join = api_moved_join};
