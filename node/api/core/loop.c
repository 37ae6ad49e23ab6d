/* SPDX-License-Identifier: Apache-2.0
 *
 * What a service does when mail or a tick wakes its loop. Answers in the mail find their calls by
 * sequence. Then reads and watches get their turn.
 */
#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/core/internal.h"
#include "node/api/maintenance/node.h"

static void handle_result(struct sr_api *api, struct sr_result *result)
{
    struct api_pending *pending = api_pending_find(api, result->sequence);
    if (pending == NULL) {
        return; /* the call has ended: its client is gone, or its time was up */
    }
    if (pending->has_result) {
        return; /* a member that leads and lies can commit a command with any sequence */
    }
    if (result->is_local != (pending->kind == API_PENDING_PASSWORD)) {
        return; /* likewise: it must not say that a password is right */
    }
    pending->has_result = true;
    if (pending->resume != NULL) {
        api_pending_resume(api, pending, result);
    } else if (pending->kind == API_PENDING_WRITE) {
        api_write_on_result(api, pending, result);
    } else if (pending->kind == API_PENDING_CHANGE) {
        api_change_on_result(api, pending, result);
    } else if (pending->kind == API_PENDING_PROBE) {
        api_address_on_result(api, pending, result);
    } else {
        api_read_on_result(api, pending, result);
    }
}

void api_on_msg(void *arg, struct sr_msg *list)
{
    struct sr_api *api = arg;
    while (list != NULL) {
        struct sr_msg *msg = list;
        list = list->next;
        if (msg == &api->wakeup) {
            api->wakeup_posted = false;
            continue;
        }
        if (api_watches_on_msg(api, msg)) {
            continue;
        }
        struct sr_result *result = sr_container(msg, struct sr_result, msg);
        handle_result(api, result);
        sr_result_free(result);
    }
    api_subrequests_poll(api);
    api_reads_poll(api);
    api_watches_poll(api);
}

void api_on_tick(void *arg, uint64_t now_ns)
{
    struct sr_api *api = arg;
    api_refresh_env(api);
    if (api_store_failed(api)) {
        api_pending_fail_all(api, SR_API_STORE_FAILED);
        api_streams_fail_all(api, SR_API_STORE_FAILED);
        api_streams_tick(api, now_ns);
        return;
    }
    api_members_view_tick(api);
    api_leader_transfers_check(api);
    api_changes_check(api, now_ns);
    api_pending_expire(api, now_ns);
    api_streams_tick(api, now_ns);
    api_workers_reap(api, false);
    api_sessions_tick(api, now_ns);
    api_audit_tick(api, now_ns);
    api->responses_full = false;
    api_reads_poll(api);
    api_watches_poll(api);
}
