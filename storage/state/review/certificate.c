/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the response of Review.DescribeErasure, which is printed for an inspector.
 *
 * The state decides whether the subject is erased, and the register or the audit log adds who and
 * when. What those lack is left out and stated as a limitation. It is never filled in from the
 * present: today's members need not be those that had the key.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/rfc3339.h"
#include "proto/message.h"
#include "storage/mvcc/index/entries.h"
#include "storage/state/audit/audit.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/review/evidence.h"

#define LIMITATIONS_MAX 27
#define STATE(name)     STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__##name

/* A response with the memory to which it points. */
struct certificate {
    struct sr_store *store;
    const struct sr_review_subject *subject;
    struct sr_evidence *evidence;
    const Strongroom__ErasureState *state;
    Strongroom__V1__DescribeErasureResponse response;
    Strongroom__V1__ErasureDecision request, destruction, canceled;
    Strongroom__V1__ErasureLocation locations[SR_EVIDENCE_LOCATIONS_MAX];
    Strongroom__V1__ErasureLocation *location_list[SR_EVIDENCE_LOCATIONS_MAX];
    char *limitations[LIMITATIONS_MAX];
    struct sr_buf *texts;
    struct certificate *earlier; /* the memory for response.earlier; NULL in that one */
};

__attribute__((format(printf, 2, 3))) static void add_limitation(struct certificate *out,
                                                                 const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    sr_check(out->response.n_limitations < LIMITATIONS_MAX);
    out->limitations[out->response.n_limitations++] = sr_review_text(out->texts, sr_bytes_of(text));
}

/* Returns @ret, or NULL if the log does not have @decision. */
static Strongroom__V1__ErasureDecision *decision_of(struct certificate *out,
                                                    const struct sr_evidence_decision *decision,
                                                    Strongroom__V1__ErasureDecision *ret)
{
    strongroom__v1__erasure_decision__init(ret);
    ret->entry = decision->entry;
    ret->time_ms = decision->time_ms;
    ret->author = sr_review_text(out->texts, sr_buf_bytes(&decision->author));
    ret->reason = sr_review_text(out->texts, sr_buf_bytes(&decision->reason));
    return decision->time_ms != 0 ? ret : NULL;
}

/* ---- Locations ---- */

static void set_progress(struct sr_evidence_location *location, bool is_destroyed,
                         const char *obstacle)
{
    if (location == NULL) {
        return;
    }
    location->is_destroyed = is_destroyed;
    if (!is_destroyed) {
        location->destroyed_ms = 0;
        sr_buf_clear(&location->note);
        sr_buf_append_text(&location->note, obstacle);
    }
}

/* An incomplete erasure waits for the present key holders, whose progress is in the state. */
static void add_present_holders(struct certificate *out)
{
    static const char waits[] = "it has not confirmed the destruction yet";
    const Strongroom__ErasureState *state = out->state;
    struct sr_evidence_erasure *last = &out->evidence->last;
    uint64_t number = last->number != 0 ? last->number : state->erasures;
    struct sr_key_holders holders;
    sr_erasure_holders(out->store, state, &holders);
    for (size_t i = 0; i < holders.count; i++) {
        const struct sr_key_holder *holder = &holders.list[i];
        struct sr_evidence_location *location =
            sr_evidence_location(last, holder->member, sr_bytes_of(holder->name), false);
        if (holder->member != 0) {
            set_progress(location, holder->destroyed >= number, waits);
        } else {
            const Strongroom__ErasureTarget *target = sr_erasure_target(state, holder->name);
            set_progress(location, target->confirmed >= number,
                         target->error[0] != 0 ? target->error : waits);
        }
    }
    for (size_t i = 0; i < state->n_copies; i++) {
        const Strongroom__KeyCopy *copy = state->copies[i];
        if (copy->destroyed < number && !sr_key_holders_have_target(&holders, copy->target)) {
            set_progress(sr_evidence_location(last, copy->id, sr_bytes_of(copy->name), true), false,
                         "it is no longer in use, and no one has recorded that it was wiped");
        }
    }
}

static void add_location(struct certificate *out, const struct sr_evidence_location *location)
{
    Strongroom__V1__ErasureLocation *item = &out->locations[out->response.n_locations];
    out->location_list[out->response.n_locations++] = item;
    strongroom__v1__erasure_location__init(item);
    char unnamed[48]; /* such as a superseded cluster */
    (void)snprintf(unnamed, sizeof(unnamed), "storage with the ID %016" PRIx64, location->id);
    const char *kind = location->id != 0 ? "member" : "target";
    item->kind = sr_unconst(location->is_former ? "former" : kind);
    item->name = sr_review_text(out->texts, location->name.size > 0 ? sr_buf_bytes(&location->name)
                                                                    : sr_bytes_of(unnamed));
    item->note = sr_review_text(out->texts, sr_buf_bytes(&location->note));
    item->is_destroyed = location->is_destroyed;
    item->destroyed_ms = location->destroyed_ms;
    /* Apply completes an erasure only after each key holder has reported or was wiped. */
    if (!location->is_destroyed && out->response.state == STATE(COMPLETE)) {
        item->is_destroyed = true;
        item->destroyed_ms = out->response.completed_ms;
        item->note = sr_unconst("this follows from the completion of the erasure; the audit log "
                                "has no separate confirmation");
    }
}

/* ---- Limitations ---- */

/* Whether a backup from before the erasure can have values without a subject key. This does not
 * depend on the backups that the catalog lists: it forgets those of a removed or moved target, and
 * those that a takeover has not seen, although they still exist. */
static bool may_have_copies(const struct certificate *out)
{
    const struct sr_evidence_erasure *last = &out->evidence->last;
    const Strongroom__V1__ErasureQueryResponse *erasure = out->subject->erasure;
    if (last->is_from_register && erasure->record != NULL && erasure->record->erased_ms != 0) {
        return erasure->record->has_copies;
    }
    return erasure->legacy_revision > 0 && out->state->legacy != NULL;
}

static void state_scope(struct certificate *out)
{
    add_limitation(out,
                   "The names, sizes, and times of the records, and who has used them and why, "
                   "stay in the audit log and in earlier backups until those expire.");
    add_limitation(out, "The erasure does not cover copies outside the cluster, such as exports, "
                        "disk images, and the data of applications. Nor does it cover what other "
                        "records state about this person.");
    add_limitation(out, "The cluster cannot see or destroy the key in copies of a "
                        "backup target, such as replicas of a bucket, the storage provider's own "
                        "backups, and soft-deleted containers or buckets.");
    add_limitation(out, "Traces of the key can stay in the unused disk space of a server until its "
                        "data key is replaced, and in its memory until it restarts.");
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(out->store);
    if (policy->n_indexes > 0 || sr_entries_erased_ms(out->store) != 0) {
        add_limitation(out, "Values that were in a search index can stay in the unused disk space "
                            "of a server until its data key is replaced. That starts automatically "
                            "after an erasure.");
    }
    if (may_have_copies(out)) {
        add_limitation(out, "Backups from before the erasure may have values that were written "
                            "before this person had a key of their own. Those stay readable until "
                            "the backups are deleted, also at a target that is no longer used.");
    }
}

static void explain_missing(struct certificate *out)
{
    struct sr_audit_span moved = sr_store_audit_moved(out->store);
    SR_SHARED const Strongroom__V1__AuditState *audit = sr_store_audit(out->store);
    if (out->evidence->has_unreadable) {
        add_limitation(out,
                       "Older entries of the audit log were moved to the backups, and could not "
                       "be read. An administrator can search them with a recovery key.");
    }
    if (moved.base.number > 0) {
        add_limitation(out, "The oldest entries of the audit log have expired.");
    }
    if (!audit->policy->enabled) {
        add_limitation(out, "The audit log is disabled, so erasures are not recorded in it.");
    }
}

static void state_missing(struct certificate *out)
{
    const Strongroom__V1__DescribeErasureResponse *response = &out->response;
    const struct sr_evidence_erasure *last = &out->evidence->last;
    size_t before = response->n_limitations;
    if (response->request == NULL) {
        add_limitation(out, "The audit log does not show who has requested the erasure, or why.");
    }
    if (response->destruction == NULL) {
        add_limitation(out,
                       "The audit log does not show the decision to delete the records. Their "
                       "number, and whether their retention had expired, are not stated here.");
    }
    if (last->has_gap) {
        add_limitation(out,
                       "The audit log has a gap during this erasure. It may lack decisions and "
                       "records, and the key may have been destroyed earlier than stated.");
    }
    if (!last->has_all_locations) {
        add_limitation(out, "The list of the places that had the key may be incomplete.");
    }
    if (response->state == STATE(COMPLETE) && response->completed_ms == 0) {
        add_limitation(out, "The audit log does not show when the erasure became complete.");
    }
    if (response->n_limitations > before) {
        explain_missing(out);
    }
}

/* States the last takeover if it follows the entry @after. */
static void state_takeover(struct certificate *out, uint64_t after)
{
    char date[SR_RFC3339_CHARS];
    if (out->evidence->takeover_entry > after) {
        add_limitation(out,
                       "On %s, this cluster took over from an earlier one, whose last entries "
                       "may be missing from the audit log.%s",
                       sr_rfc3339_date(out->evidence->takeover_ms, date),
                       out->response.state == STATE(NONE)
                           ? " A request for erasure from that time may have been lost."
                           : "");
    }
}

static void state_circumstances(struct certificate *out)
{
    const struct sr_evidence_erasure *last = &out->evidence->last;
    if (last->was_retained) {
        add_limitation(out, "The records were erased before their retention had expired.");
    } else if (last->was_retention_unknown) {
        add_limitation(out, "It is unknown whether the retention of the records had expired.");
    }
    if (last->destruction.time_ms != 0 && last->records == 0) {
        add_limitation(out, "The subject had no current records when it was erased.");
    }
    if (last->has_earlier) {
        add_limitation(
            out,
            "The subject was erased before. This describes only the last erasure that was found.");
    }
    state_takeover(out, last->request.entry);
}

/* ---- The states ---- */

static void describe_erased(struct certificate *out)
{
    Strongroom__V1__DescribeErasureResponse *response = &out->response;
    const struct sr_evidence_erasure *last = &out->evidence->last;
    response->request = decision_of(out, &last->request, &out->request);
    response->destruction = decision_of(out, &last->destruction, &out->destruction);
    response->records = response->destruction != NULL ? last->records : 0;
    if (response->state == STATE(COMPLETE)) {
        response->completed_ms = last->completed_ms;
    } else {
        add_present_holders(out);
        add_limitation(out, "The erasure is not complete. The records are deleted, but a remaining "
                            "copy of their key could still decrypt them in a backup.");
    }
    if (response->state != STATE(COMPLETE) && !last->is_from_register) {
        add_limitation(out, "File this certificate now, and again when the erasure is complete. "
                            "The later one will lack details if entries of the audit log are moved "
                            "to the backups in the meantime.");
    }
    for (size_t i = 0; i < last->location_count; i++) {
        add_location(out, &last->locations[i]);
    }
    state_circumstances(out);
    if (!last->is_from_register) {
        state_missing(out);
    } else if (!last->has_all_locations) {
        add_limitation(out, "A takeover has lost the details of the deletion. The list of the "
                            "places that had the key may be incomplete.");
    }
    if (response->state != STATE(COMPLETE) && out->subject->erasure->certificate != NULL) {
        add_limitation(out, "The erasure was complete before, but a takeover has started from a "
                            "copy that still had the key.");
    }
    state_scope(out);
}

/* Without this, one write or request would make the evidence of a complete erasure unobtainable.
 * The sentence @change states why that erasure does not describe the present. */
static void describe_earlier(struct certificate *out, const char *change)
{
    if (out->evidence->last.completed_ms == 0) {
        return;
    }
    out->response.earlier = &out->earlier->response;
    out->earlier->response.state = STATE(COMPLETE);
    add_limitation(out->earlier, "%s", change);
    describe_erased(out->earlier);
}

/* The state has the request, so the log adds only its entry. */
static void describe_hidden(struct certificate *out, const Strongroom__HiddenSubject *hidden)
{
    const struct sr_evidence *evidence = out->evidence;
    bool has_begun = hidden->deleted_records > 0;
    const struct sr_evidence_decision *logged =
        has_begun ? &evidence->last.request : &evidence->request;
    strongroom__v1__erasure_decision__init(&out->request);
    const Strongroom__ErasureRecord *record = out->subject->erasure->record;
    out->request.time_ms =
        record != NULL && record->end == NULL ? record->request->time_ms : hidden->time_ms;
    out->request.author = sr_review_text(out->texts, sr_bytes_of(hidden->requester));
    out->request.reason = sr_review_text(out->texts, sr_bytes_of(hidden->reason));
    out->request.entry = logged->time_ms == hidden->time_ms ? logged->entry : 0;
    out->response.request = &out->request;
    out->response.records = hidden->records;
    out->response.due_ms = hidden->due_ms;
    if (has_begun && out->request.entry != 0) {
        out->response.destruction =
            decision_of(out, &evidence->last.destruction, &out->destruction);
    }
    add_limitation(out, "%s",
                   has_begun ? "The records are being deleted. Their key is not destroyed yet."
                             : "The records are only hidden. Nothing is destroyed yet, and "
                               "the erasure can still be canceled.");
    if (hidden->has_more_records) {
        add_limitation(out, "The subject has more records than the number that is stated here.");
    }
    describe_earlier(out, "The subject's erasure has been requested again. This earlier erasure "
                          "does not cover records that were written after it.");
}

/* The state forgets an erased subject once no backup has it. The log then decides, unless the
 * person has returned. Values that are older than their pattern have no key, so a restore could
 * bring those back without a sign in the state. */
static void describe_absent(struct certificate *out)
{
    const struct sr_evidence_erasure *last = &out->evidence->last;
    struct sr_subject_info info =
        sr_subject_info_of(sr_store_subjects(out->store), out->subject->name);
    bool has_returned = info.has_key || last->is_rewritten;
    bool has_later_gap = out->evidence->gap_entry >= last->entry;
    char date[SR_RFC3339_CHARS];
    if (!has_returned && last->completed_ms != 0 &&
        !(has_later_gap && out->subject->erasure->legacy_revision > 0)) {
        out->response.state = STATE(COMPLETE);
        describe_erased(out);
        if (has_later_gap) {
            add_limitation(out, "The audit log has a gap, in which the subject may have been "
                                "written and removed again. It has no records now.");
        }
        return;
    }
    if (last->time_ms != 0) {
        add_limitation(out, "The subject had an earlier erasure on %s, but %s.",
                       sr_rfc3339_date(last->time_ms, date),
                       has_returned
                           ? "it has been written again since"
                           : "the audit log does not prove that it is complete and in effect");
        describe_earlier(out, has_returned ? "The subject has been written again since this "
                                             "erasure, which does not cover the later records."
                                           : "The audit log has a later gap, so it does not prove "
                                             "that this erasure is still in effect.");
    } else if (info.erased != 0) {
        add_limitation(out,
                       "The subject had an earlier erasure, but it has been written again since.");
    } else {
        add_limitation(out, "No erasure of this subject was found. An old one is found only if the "
                            "audit log has recorded it, and still has it.");
        explain_missing(out);
    }
    state_takeover(out, 0);
}

static void describe_canceled(struct certificate *out)
{
    const struct sr_evidence *evidence = out->evidence;
    /* A pending or a later erasure shows another request, even if that is in a gap of the log. */
    if (evidence->is_canceled_by_hold && out->subject->erasure->request == NULL &&
        evidence->last.entry < evidence->cancellation.number) {
        (void)decision_of(out, &evidence->canceled, &out->canceled);
        out->response.canceled_by_hold = &out->canceled;
    }
}

/* A promoted rehearsal has production's name, and signs with its key until it has rotated that. */
static void describe_rehearsal(struct certificate *out)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(out->store);
    if (membership->rehearsal != NULL) {
        add_limitation(out, "This cluster is a rehearsal, so this is no evidence about production. "
                            "An erasure in a rehearsal deletes nothing there.");
    }
}

void sr_evidence_certify(struct sr_evidence *evidence, const struct sr_review_subject *subject,
                         struct sr_review_page *page)
{
    SR_AUTO(sr_review_texts_close) struct sr_buf texts = {0};
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(page->store);
    struct certificate out = {.store = page->store,
                              .subject = subject,
                              .evidence = evidence,
                              .state = state,
                              .texts = &texts,
                              .response = STRONGROOM__V1__DESCRIBE_ERASURE_RESPONSE__INIT};
    out.response.state = subject->erasure->state;
    out.response.cluster = sr_unconst(subject->cluster);
    out.response.time_ms = subject->now_ms;
    out.response.locations = out.location_list;
    out.response.limitations = out.limitations;
    struct certificate earlier = out;
    earlier.response.locations = earlier.location_list;
    earlier.response.limitations = earlier.limitations;
    out.earlier = &earlier;
    describe_rehearsal(&out);
    if (subject->erasure->request != NULL) {
        describe_hidden(&out, subject->erasure->request);
    } else if (out.response.state == STATE(NONE)) {
        describe_absent(&out);
    } else {
        describe_erased(&out);
    }
    describe_canceled(&out);
    out.response.record = subject->erasure->record;
    sr_message_append(&page->body, &out.response.base);
}
