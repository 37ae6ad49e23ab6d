/* SPDX-License-Identifier: Apache-2.0
 *
 * What a service does when mail or a tick wakes its loop. Answers in the mail find their calls by
 * sequence. Then reads and watches get their turn.
 */
#include "node/api/audit.h"
#include "node/api/auth.h"
#include "node/api/internal.h"
#include "node/api/v1_node.h"

static void handle_result(struct sr_service *service, struct sr_result *result)
{
    struct service_pending *pending = service_pending_find(service, result->sequence);
    if (pending == NULL) {
        return; /* the call has ended: its client is gone, or its time was up */
    }
    if (pending->has_result) {
        return; /* a member that leads and lies can commit a command with any sequence */
    }
    if (result->is_local != (pending->kind == SERVICE_HASH)) {
        return; /* likewise: it must not say that a password is right */
    }
    pending->has_result = true;
    if (pending->then != NULL) {
        service_pending_go_on(service, pending, result);
    } else if (pending->kind == SERVICE_WRITE) {
        api_write_on_result(service, pending, result);
    } else if (pending->kind == SERVICE_CHANGE) {
        api_change_on_result(service, pending, result);
    } else if (pending->kind == SERVICE_PROBE) {
        api_address_on_result(service, pending, result);
    } else {
        api_read_on_result(service, pending, result);
    }
}

void api_on_msg(void *arg, struct sr_msg *list)
{
    struct sr_service *service = arg;
    while (list != NULL) {
        struct sr_msg *msg = list;
        list = list->next;
        if (msg == &service->go_on) {
            service->go_on_posted = false;
            continue;
        }
        if (api_watches_on_msg(service, msg)) {
            continue;
        }
        struct sr_result *result = sr_container(msg, struct sr_result, msg);
        handle_result(service, result);
        sr_result_free(result);
    }
    api_subrequests_poll(service);
    service_read_turn(service);
    service_watches_turn(service);
}

void service_on_tick(void *arg, uint64_t now_ns)
{
    struct sr_service *service = arg;
    service_follow_reloads(service);
    if (service_store_failed(service)) {
        service_pending_fail_all(service, SR_API_STORE_FAILED);
        service_streams_fail_all(service, SR_API_STORE_FAILED);
        service_streams_tick(service, now_ns);
        return;
    }
    service_members_view_tick(service);
    service_moves_check(service);
    service_changes_check(service, now_ns);
    service_pending_expire(service, now_ns);
    service_streams_tick(service, now_ns);
    api_workers_reap(service, false);
    service_users_tick(service, now_ns);
    service_audit_tick(service, now_ns);
    service->responses_full = false;
    service_read_turn(service);
    service_watches_turn(service);
}
