/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the evidence of a subject's last erasure. The register has that from feature level 2 on.
 * An earlier erasure has no row there, and is reconstructed from the audit log (decision 0401):
 *
 *    erasure.erase                    a request; without a grace period, also the only step
 *    erasure.cancel                   withdraws the request, also on behalf of a legal hold
 *    erasure.confirm, destroy         a step that deletes records; later ones are `continued`
 *    erasure.member, target, wiped    a key holder no longer has the keys up to a number
 *    erasure.complete                 none has them; it names the subject unless the list was full
 *
 * The number of such an erasure comes from its completion, and the key holders from their reports.
 */
#include "storage/state/review/evidence.h"

#include "storage/state/review/audit_query.h"

static void decision_clear(struct sr_evidence_decision *decision)
{
    sr_buf_wipe(&decision->author);
    sr_buf_wipe(&decision->reason);
    *decision = (struct sr_evidence_decision){0};
}

void sr_evidence_erasure_clear(struct sr_evidence_erasure *erasure)
{
    decision_clear(&erasure->request);
    decision_clear(&erasure->destruction);
    for (size_t i = 0; i < erasure->location_count; i++) {
        sr_buf_close(&erasure->locations[i].name);
        sr_buf_close(&erasure->locations[i].note);
    }
    memset(erasure, 0, sizeof(*erasure));
}

void sr_evidence_close(struct sr_evidence *evidence)
{
    decision_clear(&evidence->request);
    decision_clear(&evidence->canceled);
    sr_evidence_erasure_clear(&evidence->last);
}

struct sr_evidence_location *sr_evidence_location(struct sr_evidence_erasure *erasure, uint64_t id,
                                                  struct sr_bytes name, bool is_former)
{
    for (size_t i = 0; i < erasure->location_count; i++) {
        struct sr_evidence_location *known = &erasure->locations[i];
        if (known->id == id && (id != 0 || sr_bytes_equal(sr_buf_bytes(&known->name), name))) {
            return known;
        }
    }
    if (erasure->location_count == SR_EVIDENCE_LOCATIONS_MAX) {
        erasure->has_all_locations = false;
        return NULL;
    }
    struct sr_evidence_location *added = &erasure->locations[erasure->location_count++];
    *added = (struct sr_evidence_location){.id = id, .is_former = is_former};
    sr_buf_append(&added->name, name.data, name.size);
    return added;
}

/* ---- The register ---- */

static void copy_step(struct sr_evidence_decision *decision, const Strongroom__ErasureStep *step)
{
    if (step != NULL) {
        decision->time_ms = step->time_ms;
        sr_buf_append_text(&decision->author, step->author);
        sr_buf_append_text(&decision->reason, step->reason);
    }
}

void sr_evidence_from_record(struct sr_evidence *evidence, const Strongroom__ErasureRecord *record)
{
    struct sr_evidence_erasure *last = &evidence->last;
    bool is_retained = record->retained_until_ms > record->erased_ms;
    copy_step(&last->request, record->request);
    copy_step(&last->destruction, record->destruction);
    last->is_from_register = true;
    last->records = record->records;
    last->completed_ms = record->end != NULL ? record->end->time_ms : 0;
    last->was_retained = record->own_date == STRONGROOM__RETAIN_UNTIL__DATE_AHEAD ||
                         (is_retained && !record->retention_unknown);
    last->was_retention_unknown = is_retained && record->retention_unknown;
    last->has_all_locations = record->erased_ms != 0;
    for (size_t i = 0; i < record->n_holders; i++) {
        const Strongroom__ErasureHolder *holder = record->holders[i];
        bool is_former = strcmp(holder->kind, "former") == 0;
        struct sr_evidence_location *location =
            sr_evidence_location(last, holder->id, sr_bytes_of(holder->name), is_former);
        /* While the erasure is incomplete, the present state overrides this for all that it lists.
         * A holder that it no longer lists was wiped. */
        if (location != NULL) {
            location->is_destroyed = true;
            location->destroyed_ms = last->completed_ms;
            sr_buf_append_text(&location->note,
                               is_former ? "it went out of use; it had destroyed the key, or an "
                                           "administrator has stated that it was wiped"
                                         : "");
        }
    }
}

/* ---- Events ---- */

static bool borders_gap(const struct sr_audit_event *event)
{
    return event->type == SR_AUDIT_EVENT_TAKEOVER ||
           (event->type == SR_AUDIT_EVENT_AUDIT_POLICY && event->is_enabled != event->was_enabled);
}

static bool uses_subject(const struct sr_audit_entry *entry, enum sr_audit_use use,
                         struct sr_bytes subject)
{
    struct sr_bytes keys = entry->fields[SR_AUDIT_KEYS];
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&reader, &key)) {
        if (key.use == use && sr_audit_key_is_within(&key, subject)) {
            return true;
        }
    }
    return false;
}

/* ---- Decisions ---- */

static void set_decision(struct sr_evidence_decision *decision, const struct sr_audit_event *event)
{
    decision_clear(decision);
    decision->entry = event->entry->number;
    decision->time_ms = event->entry->time_ms;
    sr_buf_append(&decision->author, event->requester.data, event->requester.size);
    sr_buf_append(&decision->reason, event->reason.data, event->reason.size);
}

static void begin_erasure(struct sr_evidence_erasure *erasure)
{
    bool has_earlier = erasure->time_ms != 0;
    sr_evidence_erasure_clear(erasure);
    erasure->has_earlier = has_earlier;
}

static void add_first_step(struct sr_evidence *evidence, const struct sr_audit_event *event)
{
    struct sr_evidence_erasure *last = &evidence->last;
    begin_erasure(last);
    last->request = SR_TAKE(evidence->request);
    last->entry = last->request.entry;
    set_decision(&last->destruction, event);
    /* The other entries name the requester, who must not pass for a second approver. */
    if (event->type != SR_AUDIT_EVENT_ERASURE_CONFIRMATION) {
        sr_buf_clear(&last->destruction.author);
    }
    if (event->type == SR_AUDIT_EVENT_ERASURE_IMMEDIATE) {
        sr_buf_clear(&last->destruction.reason);
        sr_buf_append_text(&last->destruction.reason, "the policy had no grace period");
    }
}

static void add_step(struct sr_evidence *evidence, const struct sr_audit_event *event)
{
    struct sr_evidence_erasure *last = &evidence->last;
    if (!sr_audit_event_has(event, SR_AUDIT_MARK_CONTINUED)) {
        add_first_step(evidence, event);
    } else if (last->number != 0) { /* the log lacks the first step of this later erasure */
        begin_erasure(last);
    }
    decision_clear(&evidence->request);
    last->has_gap |= last->entry != 0 && evidence->gap_entry >= last->entry;
    last->entry = event->entry->number;
    last->time_ms = event->entry->time_ms;
    last->revision = event->entry->revision;
    last->records += event->records;
    last->was_retained |= sr_audit_event_has(event, SR_AUDIT_MARK_RETAINED_UNTIL);
    last->was_retention_unknown |= sr_audit_event_has(event, SR_AUDIT_MARK_RETENTION_UNKNOWN);
    last->number = event->step_number;
}

static void add_request(struct sr_evidence *evidence, const struct sr_audit_event *event)
{
    bool hides = event->type == SR_AUDIT_EVENT_ERASURE_REQUEST;
    /* A request for a hidden subject changes nothing. */
    if (hides && evidence->request.entry > evidence->gap_entry) {
        return;
    }
    evidence->is_canceled_by_hold = false;
    set_decision(&evidence->request, event);
    if (!hides) {
        add_step(evidence, event);
    }
}

/* An earlier erasure can complete after the last has begun. */
static void add_completion(struct sr_evidence *evidence, const struct sr_audit_event *event)
{
    struct sr_evidence_erasure *last = &evidence->last;
    if (event->completion.revision > last->revision) { /* the log does not have its last step */
        begin_erasure(last);
        last->entry = evidence->gap_entry;
        last->revision = event->completion.revision;
        last->time_ms = event->completion.time_ms;
    }
    if (event->completion.revision == last->revision) {
        last->number = event->completion.number;
        last->key_epoch = event->completion.key_epoch;
    }
}

void sr_evidence_add_decision(struct sr_evidence *evidence, const struct sr_audit_event *event)
{
    if (event->is_denial) {
        return;
    }
    if (event->type == SR_AUDIT_EVENT_TAKEOVER) {
        evidence->takeover_entry = event->entry->number;
        evidence->takeover_ms = event->entry->time_ms;
    }
    if (borders_gap(event)) {
        evidence->gap_entry = event->entry->number;
        return;
    }
    if (!uses_subject(event->entry, SR_AUDIT_ABOUT, evidence->subject)) {
        return;
    }
    switch (event->type) {
    case SR_AUDIT_EVENT_ERASURE_REQUEST:
    case SR_AUDIT_EVENT_ERASURE_IMMEDIATE:
        add_request(evidence, event);
        break;
    case SR_AUDIT_EVENT_ERASURE_CANCELLATION:
        decision_clear(&evidence->canceled);
        evidence->canceled = SR_TAKE(evidence->request);
        evidence->is_canceled_by_hold =
            sr_audit_follow_cancellation(&evidence->cancellation, event);
        break;
    case SR_AUDIT_EVENT_HOLD:
        evidence->is_canceled_by_hold |=
            sr_audit_follow_cancellation(&evidence->cancellation, event);
        break;
    case SR_AUDIT_EVENT_ERASURE_CONFIRMATION:
    case SR_AUDIT_EVENT_ERASURE_DESTRUCTION:
        add_step(evidence, event);
        break;
    case SR_AUDIT_EVENT_ERASURE_COMPLETION:
        add_completion(evidence, event);
        break;
    default:
        break;
    }
}

void sr_evidence_add_put(struct sr_evidence *evidence, const struct sr_audit_event *event)
{
    evidence->last.is_rewritten |= !event->is_denial && !borders_gap(event) &&
                                   uses_subject(event->entry, SR_AUDIT_PUT, evidence->subject);
}

/* ---- Reports ---- */

static void describe_wipe(const struct sr_audit_event *event, struct sr_buf *note)
{
    struct sr_bytes user = event->entry->fields[SR_AUDIT_USER];
    struct sr_bytes author = user.size > 0 ? user : event->entry->fields[SR_AUDIT_ACTOR];
    sr_buf_append(note, author.data, author.size);
    sr_buf_append_text(note, " has stated that it was wiped: ");
    sr_buf_append(note, event->reason.data, event->reason.size);
}

void sr_evidence_add_report(struct sr_evidence_erasure *erasure, const struct sr_audit_event *event)
{
    const struct sr_audit_entry *entry = event->entry;
    if (erasure->completed_ms != 0 || event->is_denial) {
        return;
    }
    erasure->has_gap |= borders_gap(event); /* the first reports may be in it */
    if (event->type == SR_AUDIT_EVENT_ERASURE_COMPLETION &&
        event->completion.number >= erasure->number) {
        erasure->completed_ms = entry->time_ms;
    }
    bool is_wipe = event->type == SR_AUDIT_EVENT_WIPE;
    bool is_member =
        event->type == SR_AUDIT_EVENT_MEMBER_REPORT && event->holder.destroyed >= erasure->number;
    /* Until a target has confirmed the destruction, a member could upload the key again. */
    bool is_target =
        event->type == SR_AUDIT_EVENT_TARGET_REPORT && event->holder.confirmed >= erasure->number;
    if (!is_wipe && !is_member && !is_target) {
        return;
    }
    struct sr_evidence_location *location = sr_evidence_location(
        erasure, event->holder.id, is_member ? entry->fields[SR_AUDIT_ACTOR] : event->holder.name,
        is_wipe);
    if (location != NULL && !location->is_destroyed) {
        location->is_destroyed = true;
        location->destroyed_ms = entry->time_ms;
        if (is_wipe) {
            describe_wipe(event, &location->note);
        }
    }
}
