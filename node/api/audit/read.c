/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Audit.Read, which returns one step of a search. The node selects blocks with its indexes,
 * and the client verifies and searches them. A step runs on a read thread. One among the moved
 * entries also waits for the thread that reads the targets.
 */
#include "base/clock.h"
#include "node/api/audit/audit.h"
#include "node/api/audit/moved.h"
#include "node/api/auth/auth.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/state/audit/audit_step.h"

/* Filters are hashed for each index page. */
#define REQUEST_BYTES_MAX ((size_t)2 * SR_KEY_BYTES_MAX + 8192)

struct audit_read {
    uint64_t deadline_ms;
    uint64_t after, last;          /* the entries that the response covers */
    struct sr_moved_source *moved; /* the loop's; may be NULL */
    int status;                    /* of the step */
    struct sr_err *err;            /* why that has failed; NULL: it has not */
    struct sr_buf body;
};

void api_audit_fail_read(struct sr_call *call, int status, const struct sr_err *err)
{
    if (status == SR_NOT_FOUND) {
        sr_call_fail_api(call, SR_API_MEMBERSHIP_UNKNOWN); /* the CLI retries this */
        return;
    }
    sr_call_fail(call,
                 status == SR_REJECTED  ? SR_API_AUDIT_PRUNED
                 : status == SR_INVALID ? SR_API_AUDIT_OUT_OF_RANGE
                 : status == SR_LIMIT   ? SR_API_READ_FAILED
                                        : SR_API_AUDIT_UNREADABLE,
                 err->text);
}

static void pack_response(const struct sr_audit_step *step, struct sr_buf *out)
{
    Strongroom__V1__AuditReadResponse response = STRONGROOM__V1__AUDIT_READ_RESPONSE__INIT;
    Strongroom__V1__AuditGap gap = STRONGROOM__V1__AUDIT_GAP__INIT;
    gap.last_entry = step->position;
    gap.cause = sr_unconst(step->cause.text);
    gap.is_outage = step->is_outage;
    gap.is_corrupt = !step->is_outage && step->cause.status == SR_CORRUPT;
    response.blocks = sr_binary_from(sr_buf_bytes(&step->blocks));
    response.in_progress = step->result == SR_AUDIT_STEP_IN_PROGRESS;
    response.gap = step->result == SR_AUDIT_STEP_UNREADABLE ? &gap : NULL;
    sr_message_append(out, &response.base);
}

/* SR_REJECTED: the entries have expired, or were moved and are not requested. SR_INVALID: the log
 * ends earlier. */
static int take_step(struct sr_view *view, struct sr_moved_source *moved,
                     const Strongroom__V1__AuditReadRequest *message, struct sr_audit_step *ret,
                     struct sr_err *err)
{
    struct sr_store *store = sr_view_store(view);
    const struct sr_audit_step_request request = {.direction = SR_AUDIT_FORWARD_FOR_CLIENT,
                                                  .filters = {message->filters, message->n_filters},
                                                  .position = message->after,
                                                  .until = message->until};
    SR_TRY(sr_store_fail_if_corrupt(
        store, sr_audit_take_step(store, view, moved, &request, ret, err), err));
    if (ret->result == SR_AUDIT_STEP_EXPIRED ||
        (ret->result == SR_AUDIT_STEP_UNREADABLE && !message->with_moved)) {
        return sr_err_set(err, SR_REJECTED, "the audit log was pruned in the meantime");
    }
    if (ret->blocks.size == 0 && ret->position < message->after) {
        return sr_err_set(err, SR_INVALID, "the audit log ends before this entry");
    }
    return SR_OK;
}

/* ---- The call ---- */

static struct audit_read *read_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct audit_read);
}

static int authorize_read(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                          struct api_batch *batch)
{
    SR_TRY(api_authorize_admin_batch(api, pending, view, batch));
    const Strongroom__V1__AuditReadRequest *request = batch->input;
    read_of(pending)->moved = request->with_moved ? api_moved_source(api) : NULL;
    return SR_OK;
}

static int step_read(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct audit_read *read = read_of(pending);
    SR_AUTO(sr_audit_step_close) struct sr_audit_step step = {0};
    read->status = take_step(view, read->moved, batch->input, &step, &batch->err);
    if (read->status != SR_OK) { /* this method has errors of its own, which finish_read sends */
        read->err = sr_alloc(sizeof(*read->err));
        *read->err = batch->err;
        return SR_OK;
    }
    batch->is_waiting =
        step.result == SR_AUDIT_STEP_IN_PROGRESS && sr_clock_monotonic_ms() < read->deadline_ms;
    if (batch->is_waiting) {
        return SR_AGAIN;
    }
    pack_response(&step, &read->body);
    read->last = step.position;
    batch->held_bytes = read->body.size;
    return SR_OK;
}

static void finish_read(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    struct audit_read *read = read_of(pending);
    if (read->err != NULL) {
        SR_AUTO_PTR(sr_free) struct sr_err *err = SR_TAKE(read->err);
        int status = read->status;
        api_audit_fail_read(api_pending_drop(api, pending), status, err);
        return;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf body = SR_TAKE(read->body);
    api_audit_note_read(api, pending->call, read->after, read->last);
    api_reply_with(api, api_pending_drop(api, pending), sr_store_revision(api->env->store), term,
                   &body);
}

static void reset_read(struct api_pending *pending)
{
    sr_buf_wipe(&read_of(pending)->body);
    sr_free(SR_TAKE(read_of(pending)->err));
}

void api_audit_read(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = authorize_read,
                                               .step = step_read,
                                               .finish = finish_read,
                                               .reset = reset_read};
    const Strongroom__V1__AuditReadRequest *request = (const void *)message;
    if (request->n_filters > SR_AUDIT_FILTERS_MAX ||
        protobuf_c_message_get_packed_size(message) > REQUEST_BYTES_MAX) {
        sr_call_fail_api(call, SR_API_REQUEST_TOO_LARGE);
        return;
    }
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *read_of(pending) = (struct audit_read){
            .deadline_ms = sr_clock_monotonic_ms() + API_MOVED_WAIT_MS, .after = request->after};
        pending->read_size = API_READ_BULK;
        api_schedule_read(api, pending);
    }
}
