/* SPDX-License-Identifier: Apache-2.0
 *
 * What a service does when mail or a tick wakes its loop. Answers in the mail find their calls by
 * sequence. Then reads and watches get their turn.
 */
#include "node/api/audit.h"
#include "node/api/auth.h"
#include "node/api/internal.h"
#include "node/api/v1_node.h"

static void take_answer(struct sr_service *service, struct sr_answer *answer)
{
    struct service_pending *pending = service_pending_find(service, answer->sequence);
    if (pending == NULL) {
        return; /* the call has ended: its client is gone, or its time was up */
    }
    if (pending->is_answered) {
        return; /* a member that leads and lies can commit a command with any sequence */
    }
    if (answer->is_local != (pending->kind == SERVICE_HASH)) {
        return; /* likewise: it must not say that a password is right */
    }
    pending->is_answered = true;
    if (pending->then != NULL) {
        service_pending_go_on(service, pending, answer);
    } else if (pending->kind == SERVICE_WRITE) {
        service_write_answered(service, pending, answer);
    } else if (pending->kind == SERVICE_CHANGE) {
        service_change_answered(service, pending, answer);
    } else if (pending->kind == SERVICE_PROBE) {
        service_address_answered(service, pending, answer);
    } else {
        service_read_answered(service, pending, answer);
    }
}

void service_on_mail(void *arg, struct sr_mail *list)
{
    struct sr_service *service = arg;
    while (list != NULL) {
        struct sr_mail *mail = list;
        list = list->next;
        if (mail == &service->go_on) {
            service->go_on_posted = false;
            continue;
        }
        if (service_watches_mail(service, mail)) {
            continue;
        }
        struct sr_answer *answer = sr_container(mail, struct sr_answer, mail);
        take_answer(service, answer);
        sr_answer_free(answer);
    }
    service_errands_turn(service);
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
    service_jobs_reap(service, false);
    service_users_tick(service, now_ns);
    service_audit_tick(service, now_ns);
    service->lacks_room = false;
    service_read_turn(service);
    service_watches_turn(service);
}
