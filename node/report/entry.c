/* SPDX-License-Identifier: Apache-2.0
 *
 * Interprets one audit entry for the compliance report: what it did, to which subject, and who
 * acted.
 */
#include <string.h>

#include "node/report/report.h"
#include "proto/author.h"
#include "storage/audit/detail.h"
#include "storage/audit/key_list.h"

/* Starts the name of an actor that is a voter's configuration, and no person. */
#define CONFIGURATION_OF "the configuration of "

bool report_entry_is(const struct sr_audit_entry *entry, const char *operations)
{
    return sr_audit_operations_match(operations, entry->fields[SR_AUDIT_OPERATION]);
}

bool report_entry_has(const struct sr_audit_entry *entry, const char *name)
{
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    return sr_audit_detail_find(entry->fields[SR_AUDIT_DETAIL], name, &value);
}

bool report_entry_removes_records(const struct sr_audit_entry *entry)
{
    struct sr_bytes operation = entry->fields[SR_AUDIT_OPERATION];
    /* A large subject is erased in several steps. The first one stands for all of them. */
    if (report_entry_has(entry, "continued")) {
        return false;
    }
    if (sr_audit_operations_match("erasure.erase", operation)) {
        return !report_entry_has(entry, "grace_period_ms") && !report_entry_has(entry, "deferred");
    }
    if (sr_audit_operations_match("erasure", operation)) {
        return sr_audit_operations_match("erasure.confirm,erasure.destroy", operation);
    }
    struct sr_reader keys =
        sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&keys, &key)) {
        if (key.use == SR_AUDIT_DELETE) {
            return true;
        }
    }
    return false;
}

void report_entry_add_actors(const struct sr_audit_entry *entry, json_t *names)
{
    struct sr_bytes user = entry->fields[SR_AUDIT_USER];
    struct sr_bytes certificate = entry->fields[SR_AUDIT_ACTOR];
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    if (sr_audit_detail_find(entry->fields[SR_AUDIT_DETAIL], "requester", &name) && name.size > 0) {
        report_add_name(names, sr_buf_bytes(&name));
    }
    if (sr_audit_detail_find(entry->fields[SR_AUDIT_DETAIL], "approver", &name) && name.size > 0) {
        report_add_name(names, sr_buf_bytes(&name));
        return; /* the caller is the leader */
    }
    if (report_entry_is(entry, "pending.finish,pending.expire,erasure.destroy") ||
        report_entry_has(entry, "unconfirmed")) {
        return; /* the caller is the leader, which has decided nothing */
    }
    sr_buf_clear(&name);
    if (report_entry_has(entry, "confirmed_by")) {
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
        count += strncmp(json_object_iter_key(at), CONFIGURATION_OF, strlen(CONFIGURATION_OF)) != 0;
    }
    return count;
}

struct sr_bytes report_entry_subject(const struct sr_audit_entry *entry)
{
    struct sr_reader keys =
        sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    return sr_audit_keys_next(&keys, &key) ? key.begin : sr_bytes_of("");
}
