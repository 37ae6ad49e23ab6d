/* SPDX-License-Identifier: Apache-2.0
 *
 * Follows what spans several audit entries, for the compliance report.
 *
 * The entries of the period alone can mislead. An emergency access or an erasure may have begun
 * earlier, and the policy that the report shows may have been set later. So this file gets the
 * entries of REPORT_HISTORY_OPERATIONS from REPORT_HISTORY_DAYS before the period to the present,
 * oldest first.
 *
 * It keeps only what is unfinished: the requesters of erasures, the confirmers of actions that
 * wait, open emergency accesses, and the requests that a hold has canceled. A node limits their
 * number. Beyond that limit, the history stops, and the report treats the log as unread.
 */
#include "node/report/report.h"
#include "storage/erasure/subject_table.h"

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
        .later_releases = report_new_names(report),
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

static bool is_in_period(const struct report *report, const struct sr_audit_event *event)
{
    const struct sr_audit_query *query = &report->query;
    return event->entry->time_ms >= query->since_ms &&
           (query->until_ms == 0 || event->entry->time_ms <= query->until_ms);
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
    /* A subject need not be UTF-8, and the checking function would drop it. */
    json_object_setn_new_nocheck(map, key_text(key), key.size, value);
}

static void map_remove(json_t *map, struct sr_bytes key)
{
    json_object_deln(map, key_text(key), key.size);
}

/* ---- The policy ---- */

static void add_difference(struct report *report, const struct sr_audit_event *event,
                           const struct sr_audit_difference *difference)
{
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        if (!sr_audit_difference_is_in(difference, paths[i].path)) {
            continue;
        }
        struct report_changes *changes = &report->history.changes[paths[i].setting];
        changes->last_ms = event->entry->time_ms;
        changes->follows_removal |= report->history.has_removal;
        report_add_actors(event, changes->actors);
        /* A new pattern needs a review too, but it takes nothing away. */
        if (difference->weakens && !difference->is_addition && is_in_period(report, event)) {
            report_add_name(changes->weakenings, sr_bytes_of(difference->text));
        }
    }
}

/* The first change since the start of the period shows the value at that start. */
static void follow_grace_period(struct report *report, const struct sr_audit_event *event,
                                const struct sr_audit_difference *difference)
{
    struct report_history *history = &report->history;
    if (!sr_audit_difference_is_in(difference, "erasure.grace_period:")) {
        return;
    }
    history->lacked_grace_period |= (difference->was_zero && !history->has_changed_grace_period) ||
                                    (difference->is_zero && is_in_period(report, event));
    history->has_changed_grace_period = true;
}

static void follow_policy(struct report *report, const struct sr_audit_event *event)
{
    SR_AUTO(sr_audit_values_close) struct sr_audit_values values = sr_audit_values_of(event);
    struct sr_audit_difference difference;
    while (sr_audit_next_difference(&values, &difference)) {
        add_difference(report, event, &difference);
        follow_grace_period(report, event, &difference);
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
 * That also finds one whose first entry was not found. */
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

static void end_emergencies(struct report_history *history, const struct sr_audit_event *event)
{
    SR_AUTO(sr_audit_values_close) struct sr_audit_values values = sr_audit_values_of(event);
    struct sr_bytes administrator;
    while (sr_audit_next_administrator(&values, &administrator)) {
        count_emergency(history, administrator, event->subject, -1);
    }
}

/* ---- Erasures and purges ---- */

/* A repeated request or confirmation changes nothing, so the first one stays. */
static void remember_actors(json_t *map, struct sr_bytes key, const struct sr_audit_event *event)
{
    if (map_get(map, key) == NULL) {
        json_t *names = json_object();
        report_add_actors(event, names);
        map_set(map, key, names);
    }
}

void report_add_earlier_actors(const struct report *report, const struct sr_audit_event *event,
                               json_t *names)
{
    json_t *earlier = NULL;
    if (event->type == SR_AUDIT_EVENT_ERASURE_CONFIRMATION) {
        /* The request can be older than the history, which would take a repetition for it. */
        const char *requester = report_registered_requester(report, event);
        if (requester != NULL) {
            report_add_name(names, sr_bytes_of(requester));
            return;
        }
        earlier = map_get(report->history.requesters, event->subject);
    } else if (event->type == SR_AUDIT_EVENT_ACTION_FINISH && event->action.size > 0) {
        earlier = map_get(report->history.confirmers, event->action);
    } else {
        return;
    }
    if (earlier == NULL) {
        report_add_name(names, sr_bytes_of(REPORT_UNKNOWN_ACTOR));
    }
    for (void *at = json_object_iter(earlier); at != NULL;
         at = json_object_iter_next(earlier, at)) {
        report_add_name(names, sr_bytes_of(json_object_iter_key(at)));
    }
}

static void follow_action(struct report_history *history, const struct sr_audit_event *event)
{
    if (event->action.size == 0) {
        return;
    }
    if (sr_audit_event_has(event, SR_AUDIT_MARK_AWAITS)) {
        remember_actors(history->confirmers, event->action, event);
    } else if (event->type == SR_AUDIT_EVENT_ACTION_FINISH ||
               event->type == SR_AUDIT_EVENT_ACTION_DROP) {
        map_remove(history->confirmers, event->action);
    }
}

static void follow_cancellation(struct report_history *history, const struct sr_audit_event *event)
{
    if (sr_audit_follow_cancellation(&history->cancellation, event)) {
        map_set(history->canceled_by_holds, event->subject, json_null());
    }
}

static void follow_erasure(struct report *report, const struct sr_audit_event *event)
{
    struct report_history *history = &report->history;
    struct sr_bytes subject = event->subject;
    /* Any later step shows that the request has been made again, or has been decided. */
    map_remove(history->canceled_by_holds, subject);
    if (event->type == SR_AUDIT_EVENT_ERASURE_REQUEST) {
        remember_actors(history->requesters, subject, event);
        return;
    }
    map_remove(history->requesters, subject);
    if (event->type != SR_AUDIT_EVENT_ERASURE_CANCELLATION) {
        return;
    }
    if (is_in_period(report, event)) {
        report_add_name(history->canceled, subject);
    }
    follow_cancellation(history, event);
}

/* Whether @event requests, carries out, or ends the request for an erasure. */
static bool is_erasure(const struct sr_audit_event *event)
{
    switch (event->type) {
    case SR_AUDIT_EVENT_ERASURE_REQUEST:
    case SR_AUDIT_EVENT_ERASURE_IMMEDIATE:
    case SR_AUDIT_EVENT_ERASURE_CANCELLATION:
    case SR_AUDIT_EVENT_ERASURE_CONFIRMATION:
    case SR_AUDIT_EVENT_ERASURE_DESTRUCTION:
    case SR_AUDIT_EVENT_ERASURE_EXPIRY:
        return true;
    default:
        return false;
    }
}

static void add_removal(struct report_history *history, const struct sr_audit_event *event)
{
    history->has_removal = true;
    if (sr_audit_event_has(event, SR_AUDIT_MARK_RETAINED_UNTIL) ||
        sr_audit_event_has(event, SR_AUDIT_MARK_OWN_DATE)) {
        return; /* whether it was early is known, and its subject had versions */
    }
    if (!is_erasure(event)) {
        if (!sr_audit_event_has(event,
                                SR_AUDIT_MARK_RETENTION_UNKNOWN)) { /* which has its own finding */
            report_add_name(history->unmarked_purges, event->subject);
        }
    } else if (sr_audit_event_has(event, SR_AUDIT_MARK_RECORDS) && event->records == 0) {
        report_add_name(history->empty_erasures, event->subject);
    }
}

/* A release needs a hold, so each step of one shows that the hold still existed. */
static void follow_release(struct report *report, const struct sr_audit_event *event)
{
    uint8_t id[SR_SUBJECT_ID_BYTES];
    if (sr_audit_event_has(event, SR_AUDIT_MARK_RELEASE_HOLD) && !is_in_period(report, event)) {
        report_subject_id(event->subject, id);
        map_set(report->history.later_releases, (struct sr_bytes){id, sizeof(id)}, json_null());
    }
}

static bool exceeds_limit(const struct report *report)
{
    const struct report_history *history = &report->history;
    size_t count = json_object_size(history->requesters) + json_object_size(history->confirmers) +
                   json_object_size(history->canceled_by_holds) +
                   json_object_size(history->open_emergencies) +
                   json_object_size(history->later_releases);
    return report->unfinished_max > 0 && count > report->unfinished_max;
}

/* A request for a held subject has the outcome SUBJECT_HELD, but enters the register. */
static bool has_effect(const struct sr_audit_event *event)
{
    return event->is_applied || (event->type == SR_AUDIT_EVENT_ERASURE_REQUEST &&
                                 sr_audit_event_has(event, SR_AUDIT_MARK_AWAITS));
}

void report_follow_event(struct report *report, const struct sr_audit_event *event)
{
    struct report_history *history = &report->history;
    history->is_incomplete |= exceeds_limit(report);
    /* The index also returns other operations, which happen to share a block with a match. They are
     * ignored, so that the result does not depend on the boundaries of blocks. */
    if (history->is_incomplete || !has_effect(event) ||
        !sr_audit_operations_match(REPORT_HISTORY_OPERATIONS,
                                   event->entry->fields[SR_AUDIT_OPERATION])) {
        return;
    }
    if (is_erasure(event)) {
        follow_erasure(report, event);
    } else if (event->type == SR_AUDIT_EVENT_HOLD) {
        follow_cancellation(history, event);
    } else {
        follow_action(history, event);
    }
    /* What follows is about the period, or the time since. A change of the policy after the period
     * counts too, because the report shows the current policy. */
    if (event->entry->time_ms < report->query.since_ms) {
        return;
    }
    follow_release(report, event);
    if (is_in_period(report, event) && sr_audit_event_removes_records(event)) {
        add_removal(history, event);
    } else if (sr_audit_event_sets_policy(event)) {
        follow_policy(report, event);
    } else if (event->type == SR_AUDIT_EVENT_EMERGENCY_OPENING) {
        count_emergency(history, event->entry->fields[SR_AUDIT_ACTOR], event->subject, 1);
    } else if (event->type == SR_AUDIT_EVENT_EMERGENCY_END) {
        end_emergencies(history, event);
    }
}
