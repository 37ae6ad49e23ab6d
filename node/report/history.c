/* SPDX-License-Identifier: Apache-2.0
 *
 * Follows what spans several audit entries, for the compliance report.
 *
 * The entries of the period alone can mislead. An emergency access or an erasure may have begun
 * earlier, and the policy that the report shows may have been set later. So this file gets the
 * entries of REPORT_HISTORY_OPERATIONS from the whole log, oldest first.
 */
#include <string.h>

#include "node/report/report.h"
#include "storage/audit/detail.h"

static const struct {
    const char *path; /* or its start */
    enum report_setting setting;
} paths[] = {
    {"audit.read_prefixes", REPORT_SETTING_PROTECTION},
    {"erasure.subjects", REPORT_SETTING_PROTECTION},
    {"auth.issuers", REPORT_SETTING_ISSUERS},
    {"storage.retention", REPORT_SETTING_RETENTION},
    {"cluster.administrators", REPORT_SETTING_REVIEW},
    {"cluster.public_keys", REPORT_SETTING_REVIEW},
    {"erasure.grace_period", REPORT_SETTING_REVIEW},
};

void report_reset_history(struct report *report)
{
    report->history = (struct report_history){
        .requesters = report_new_names(report),
        .confirmers = report_new_names(report),
        .open_emergencies = report_new_names(report),
        .earlier_emergencies = report_new_names(report),
        .canceled = report_new_names(report),
        .canceled_by_holds = report_new_names(report),
        .empty_erasures = report_new_names(report),
        .unmarked_purges = report_new_names(report),
    };
    for (size_t i = 0; i < SR_ATTESTED_COUNT; i++) {
        report->history.attesters[i] = report_new_names(report);
    }
    for (size_t i = 0; i < REPORT_SETTING_COUNT; i++) {
        report->history.changes[i].actors = report_new_names(report);
        report->history.changes[i].weakenings = report_new_names(report);
    }
}

static bool is_in_period(const struct report *report, const struct sr_audit_entry *entry)
{
    const struct sr_audit_query *query = &report->query;
    return entry->time_ms >= query->since_ms &&
           (query->until_ms == 0 || entry->time_ms <= query->until_ms);
}

/* ---- Maps, whose keys are any bytes ---- */

static const char *key_text(struct sr_bytes key)
{
    return key.size > 0 ? (const char *)key.data : "";
}

static json_t *map_get(const json_t *map, struct sr_bytes key)
{
    return json_object_getn(map, key_text(key), key.size);
}

/* Takes ownership of @value. */
static void map_set(json_t *map, struct sr_bytes key, json_t *value)
{
    json_object_setn_new_nocheck(map, key_text(key), key.size, value);
}

static void map_remove(json_t *map, struct sr_bytes key)
{
    json_object_deln(map, key_text(key), key.size);
}

/* ---- The policy ---- */

/* @difference is "PATH: OLD -> NEW", where an absent value is "none". */
static void add_difference(struct report *report, const struct sr_audit_entry *entry,
                           const char *difference, bool weakens)
{
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        if (strncmp(difference, paths[i].path, strlen(paths[i].path)) != 0) {
            continue;
        }
        struct report_changes *changes = &report->history.changes[paths[i].setting];
        changes->last_ms = entry->time_ms;
        changes->follows_removal |= report->history.has_removal;
        report_entry_add_actors(entry, changes->actors);
        /* A new pattern needs a review too, but it takes nothing away. */
        const char *added = ": none -> ";
        const char *values = difference + strcspn(difference, ":");
        if (weakens && strncmp(values, added, strlen(added)) != 0 && is_in_period(report, entry)) {
            report_add_name(changes->weakenings, sr_bytes_of(difference));
        }
    }
}

/* The first change since the start of the period shows the value at that start. */
static void follow_grace_period(struct report *report, const struct sr_audit_entry *entry,
                                const char *difference)
{
    static const char path[] = "erasure.grace_period: ";
    struct report_history *history = &report->history;
    if (strncmp(difference, path, strlen(path)) != 0) {
        return;
    }
    const char *values = difference + strlen(path);
    bool was_zero = strncmp(values, "0 ", 2) == 0;
    bool is_zero = strstr(values, "-> 0") != NULL;
    history->lacked_grace_period |= (was_zero && !history->has_changed_grace_period) ||
                                    (is_zero && is_in_period(report, entry));
    history->has_changed_grace_period = true;
}

static void follow_policy(struct report *report, const struct sr_audit_entry *entry)
{
    struct sr_bytes rest = entry->fields[SR_AUDIT_DETAIL];
    struct sr_bytes name;
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    while (sr_audit_detail_next(&rest, &name, &value)) {
        bool weakens = sr_bytes_equal(name, sr_bytes_of("weakens"));
        if (weakens || sr_bytes_equal(name, sr_bytes_of("changes"))) {
            sr_buf_append_u8(&value, 0);
            add_difference(report, entry, (const char *)value.data, weakens);
            follow_grace_period(report, entry, (const char *)value.data);
        }
    }
}

void report_summarize_changes(struct report *report, enum report_setting setting, const char *what)
{
    const struct report_changes *changes = &report->history.changes[setting];
    if (report->log_err.status == SR_OK && changes->last_ms != 0) {
        report_conclude(report, "%s were different before %s, and were changed by %s.", what,
                        report_date(report, changes->last_ms),
                        report_names(report, changes->actors));
    }
}

/* ---- Emergency access ---- */

struct sr_bytes report_name_emergency(struct sr_bytes administrator, struct sr_bytes subject,
                                      struct sr_buf *out)
{
    sr_buf_append(out, subject.data, subject.size);
    sr_buf_append_text(out, " by ");
    sr_buf_append(out, administrator.data, administrator.size);
    return sr_buf_bytes(out);
}

/* Counts from the start of the period, so an access that ends without having begun was open then.
 * That also finds one whose first entry has been moved to the backup targets. */
static void count_emergency(struct report_history *history, struct sr_bytes administrator,
                            struct sr_bytes subject, int change)
{
    SR_AUTO(sr_buf_close) struct sr_buf buffer = {0};
    struct sr_bytes name = report_name_emergency(administrator, subject, &buffer);
    json_int_t count = json_integer_value(map_get(history->open_emergencies, name)) + change;
    if (count < 0) {
        report_add_name(history->earlier_emergencies, name);
    } else if (count == 0) {
        map_remove(history->open_emergencies, name);
    } else {
        map_set(history->open_emergencies, name, json_integer(count));
    }
}

static void end_emergencies(struct report_history *history, const struct sr_audit_entry *entry)
{
    struct sr_bytes rest = entry->fields[SR_AUDIT_DETAIL];
    struct sr_bytes name;
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    while (sr_audit_detail_next(&rest, &name, &value)) {
        if (sr_bytes_equal(name, sr_bytes_of("administrator"))) {
            count_emergency(history, sr_buf_bytes(&value), report_entry_subject(entry), -1);
        }
    }
}

/* ---- Erasures and purges ---- */

/* A repeated request or confirmation changes nothing, so the first one stays. */
static void remember_actors(json_t *map, struct sr_bytes key, const struct sr_audit_entry *entry)
{
    if (map_get(map, key) == NULL) {
        json_t *names = json_object();
        report_entry_add_actors(entry, names);
        map_set(map, key, names);
    }
}

void report_add_earlier_actors(const struct report *report, const struct sr_audit_entry *entry,
                               json_t *names)
{
    SR_AUTO(sr_buf_close) struct sr_buf action = {0};
    json_t *earlier = NULL;
    if (report_entry_is(entry, "erasure.confirm")) {
        earlier = map_get(report->history.requesters, report_entry_subject(entry));
    } else if (report_entry_is(entry, "pending.finish") &&
               sr_audit_detail_find(entry->fields[SR_AUDIT_DETAIL], "action", &action)) {
        earlier = map_get(report->history.confirmers, sr_buf_bytes(&action));
    } else {
        return;
    }
    if (earlier == NULL) {
        report_add_name(names, sr_bytes_of("an identity whose entry is not on the members"));
    }
    for (void *at = json_object_iter(earlier); at != NULL;
         at = json_object_iter_next(earlier, at)) {
        report_add_name(names, sr_bytes_of(json_object_iter_key(at)));
    }
}

static void follow_action(struct report_history *history, const struct sr_audit_entry *entry)
{
    SR_AUTO(sr_buf_close) struct sr_buf action = {0};
    if (!sr_audit_detail_find(entry->fields[SR_AUDIT_DETAIL], "action", &action)) {
        return;
    }
    if (report_entry_has(entry, "awaits")) {
        remember_actors(history->confirmers, sr_buf_bytes(&action), entry);
    } else if (report_entry_is(entry, "pending.finish,pending.cancel,pending.timeout")) {
        map_remove(history->confirmers, sr_buf_bytes(&action));
    }
}

static void follow_cancellation(struct report_history *history, const struct sr_audit_entry *entry)
{
    if (sr_audit_follow_cancellation(&history->cancellation, entry)) {
        map_set(history->canceled_by_holds, report_entry_subject(entry), json_null());
    }
}

static void follow_erasure(struct report *report, const struct sr_audit_entry *entry)
{
    struct report_history *history = &report->history;
    struct sr_bytes subject = report_entry_subject(entry);
    map_remove(history->canceled_by_holds, subject);
    if (report_entry_is(entry, "erasure.erase") && !report_entry_removes_records(entry)) {
        remember_actors(history->requesters, subject, entry);
        return;
    }
    map_remove(history->requesters, subject);
    if (!report_entry_is(entry, "erasure.cancel")) {
        return;
    }
    if (is_in_period(report, entry)) {
        report_add_name(history->canceled, subject);
    }
    follow_cancellation(history, entry);
}

static void add_removal(struct report_history *history, const struct sr_audit_entry *entry)
{
    SR_AUTO(sr_buf_close) struct sr_buf records = {0};
    history->has_removal = true;
    if (report_entry_has(entry, "retained_until") || report_entry_has(entry, "own_date")) {
        return; /* whether it was early is known, and its subject had versions */
    }
    if (!report_entry_is(entry, "erasure")) {
        if (!report_entry_has(entry, "retention_unknown")) { /* which has its own finding */
            report_add_name(history->unmarked_purges, report_entry_subject(entry));
        }
    } else if (sr_audit_detail_find(entry->fields[SR_AUDIT_DETAIL], "records", &records) &&
               sr_bytes_equal(sr_buf_bytes(&records), sr_bytes_of("0"))) {
        report_add_name(history->empty_erasures, report_entry_subject(entry));
    }
}

static bool exceeds_limit(const struct report *report)
{
    const struct report_history *history = &report->history;
    size_t count = json_object_size(history->requesters) + json_object_size(history->confirmers) +
                   json_object_size(history->canceled_by_holds) +
                   json_object_size(history->open_emergencies);
    return report->unfinished_max > 0 && count > report->unfinished_max;
}

void report_follow_entry(struct report *report, const struct sr_audit_entry *entry)
{
    struct report_history *history = &report->history;
    history->is_incomplete |= exceeds_limit(report);
    if (history->is_incomplete || !report_entry_is(entry, REPORT_HISTORY_OPERATIONS) ||
        !sr_bytes_equal(entry->fields[SR_AUDIT_OUTCOME], sr_bytes_of("ok"))) {
        return;
    }
    if (report_entry_is(
            entry, "erasure.erase,erasure.cancel,erasure.confirm,erasure.destroy,erasure.expire")) {
        follow_erasure(report, entry);
    } else if (report_entry_is(entry, "policy.hold")) {
        follow_cancellation(history, entry);
    } else {
        follow_action(history, entry);
    }
    if (entry->time_ms < report->query.since_ms) {
        return;
    }
    if (is_in_period(report, entry) && report_entry_removes_records(entry)) {
        add_removal(history, entry);
    } else if (report_entry_is(entry, REPORT_POLICY_OPERATIONS)) {
        follow_policy(report, entry);
    } else if (report_entry_is(entry, "policy.open_emergency")) {
        count_emergency(history, entry->fields[SR_AUDIT_ACTOR], report_entry_subject(entry), 1);
    } else if (report_entry_is(entry, "policy.close_emergency,policy.expire_emergency")) {
        end_emergencies(history, entry);
    }
}
