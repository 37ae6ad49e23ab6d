/* SPDX-License-Identifier: Apache-2.0
 *
 * Passes a step of a search to the database or to the source of the moved entries.
 */
#include "storage/state/audit/audit_step.h"

#include "storage/mvcc/audit/audit_index.h"
#include "storage/state/audit/audit.h"

static int step_in_database(struct sr_view *view, const struct sr_audit_step_request *request,
                            struct sr_audit_step *ret, struct sr_err *err)
{
    switch (request->direction) {
    case SR_AUDIT_FORWARD:
        return sr_audit_search_step(view, request->filters, &ret->position, &ret->blocks, err);
    case SR_AUDIT_FORWARD_FOR_CLIENT:
        return sr_audit_search(view, request->filters, &ret->position, request->until, &ret->blocks,
                               err);
    default:
        return sr_audit_search_backward(view, request->filters, &ret->position, &ret->blocks, err);
    }
}

int sr_audit_take_step(struct sr_store *store, struct sr_view *view, struct sr_moved_source *moved,
                       const struct sr_audit_step_request *request, struct sr_audit_step *ret,
                       struct sr_err *err)
{
    SR_AUTO(sr_audit_cursor_close) struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    bool is_backward = request->direction == SR_AUDIT_BACKWARD;
    uint64_t base = cursor.span.base.number;
    ret->position = request->position;
    if (is_backward ? request->position > base : request->position >= base) {
        return step_in_database(view, request, ret, err);
    }
    /* The audit state is at least as new as the view, so it accounts for all that the view lacks.
     */
    struct sr_audit_span span = sr_store_audit_moved(store);
    if (is_backward ? request->position <= span.base.number
                    : request->position < span.base.number) {
        ret->result = SR_AUDIT_STEP_EXPIRED;
        ret->position = is_backward ? 0 : span.base.number;
    } else if (moved != NULL) {
        moved->step(moved, request, ret);
    } else {
        ret->result = SR_AUDIT_STEP_UNREADABLE;
        ret->position = is_backward ? span.base.number : base;
        ret->is_outage = true;
        (void)sr_err_set(&ret->cause, SR_NOT_FOUND, "this node has no backup target");
    }
    return SR_OK;
}
