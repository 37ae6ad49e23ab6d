/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the people behind an audit event, for the compliance report.
 *
 * The caller of an entry is not always who has decided it. The leader carries out what people have
 * requested and approved, and a voter's configuration can take the place of a second person. The
 * report counts these names to show that two people were involved, so it omits the leader, and
 * marks a configuration as such.
 */
#include <string.h>

#include "node/report/report.h"
#include "proto/author.h"

/* Starts the name of an actor that is a voter's configuration, and no person. */
#define CONFIGURATION_OF "the configuration of "

/* Whether the caller of @event is the leader, which has decided nothing. */
static bool is_automatic(const struct sr_audit_event *event)
{
    return event->type == SR_AUDIT_EVENT_ACTION_FINISH ||
           event->type == SR_AUDIT_EVENT_ACTION_BY_TIME ||
           event->type == SR_AUDIT_EVENT_ERASURE_DESTRUCTION ||
           sr_audit_event_has(event, SR_AUDIT_MARK_UNCONFIRMED);
}

void report_add_actors(const struct sr_audit_event *event, json_t *names)
{
    const struct sr_audit_entry *entry = event->entry;
    struct sr_bytes user = entry->fields[SR_AUDIT_USER];
    struct sr_bytes certificate = entry->fields[SR_AUDIT_ACTOR];
    if (event->requester.size > 0) {
        report_add_name(names, event->requester);
    }
    if (event->approver.size > 0) {
        report_add_name(names, event->approver);
        return; /* the caller is the leader */
    }
    if (is_automatic(event)) {
        return;
    }
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    if (sr_audit_event_has(event, SR_AUDIT_MARK_CONFIRMED_BY)) {
        sr_buf_append_text(&name, CONFIGURATION_OF);
    }
    sr_buf_append(&name, user.data, user.size);
    if (certificate.size > 0 && !sr_bytes_equal(user, certificate)) {
        sr_buf_append_text(&name, user.size > 0 ? SR_AUTHOR_VIA : "");
        sr_buf_append(&name, certificate.data, certificate.size);
    }
    /* A client with a rejected token and no certificate has only an address. */
    bool is_client = entry->fields[SR_AUDIT_ADDRESS].size > 0;
    if (name.size == 0) {
        sr_buf_append_text(&name, is_client ? "an unidentified client" : "the cluster");
    }
    report_add_name(names, sr_buf_bytes(&name));
}

size_t report_count_people(json_t *names)
{
    size_t count = 0;
    for (void *at = json_object_iter(names); at != NULL; at = json_object_iter_next(names, at)) {
        const char *name = json_object_iter_key(at);
        count += strncmp(name, CONFIGURATION_OF, strlen(CONFIGURATION_OF)) != 0 &&
                 strcmp(name, REPORT_UNKNOWN_ACTOR) != 0;
    }
    return count;
}
