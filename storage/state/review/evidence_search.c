/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the evidence of an erasure, for Review.DescribeErasure. From feature level 2 on, the
 * register has it. For an earlier erasure, this searches the audit log:
 *
 * 1. Note the state of the subject, and then the head of the log, which thus has its entries.
 * 2. Find the decisions about the subject, with the index.
 * 3. Discard them unless they belong to the erasure that the state has.
 * 4. Find the reports of the key holders. They name no subject, and a cluster can have millions,
 *    so this reads only those between the erasure and its completion.
 * 5. If the state has forgotten the erasure, look for one later put, which shows that the person
 *    has returned. No other step reads the subject's accesses, of which there can be millions.
 *
 * If the state of the subject changes meanwhile, the search starts over.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 8.
 */
#include "proto/erasure_delay.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/erasure/certificate.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/state/backup/backups.h"
#include "storage/state/review/audit_query.h"
#include "storage/state/review/evidence.h"

enum phase { PHASE_DECISIONS, PHASE_REPORTS, PHASE_PUTS, PHASE_DONE };

/* The index always adds the entries that show gaps. */
static const char *const operations[PHASE_DONE] = {
    [PHASE_DECISIONS] = "erasure,policy.hold",
    [PHASE_REPORTS] = "erasure.member,erasure.target,erasure.wiped,erasure.complete",
    [PHASE_PUTS] = "put,txn,blob",
};

struct search {
    bool has_started;
    uint64_t state, erased_epoch, head; /* from step 1 */
    uint64_t phase;                     /* enum phase */
    uint64_t after;                     /* the entries up to this one have been searched */
    struct sr_evidence evidence;
};

static void search_close(struct search *search)
{
    sr_evidence_close(&search->evidence);
}

/* ---- The position ---- */

static void code_decision(struct sr_review_codec *codec, struct sr_evidence_decision *decision)
{
    sr_review_code_number(codec, &decision->entry);
    sr_review_code_number(codec, &decision->time_ms);
    sr_review_code_bytes(codec, &decision->author);
    sr_review_code_bytes(codec, &decision->reason);
}

static void code_locations(struct sr_review_codec *codec, struct sr_evidence_erasure *erasure)
{
    sr_review_code_number(codec, &erasure->location_count);
    if (erasure->location_count > SR_EVIDENCE_LOCATIONS_MAX) {
        erasure->location_count = 0;
        codec->in.failed = true;
    }
    for (size_t i = 0; i < erasure->location_count; i++) {
        struct sr_evidence_location *location = &erasure->locations[i];
        sr_review_code_number(codec, &location->id);
        sr_review_code_flag(codec, &location->is_former);
        sr_review_code_flag(codec, &location->is_destroyed);
        sr_review_code_number(codec, &location->destroyed_ms);
        sr_review_code_bytes(codec, &location->name);
        sr_review_code_bytes(codec, &location->note);
    }
}

static void code_position(struct sr_review_codec *codec, void *fields)
{
    struct search *search = fields;
    struct sr_evidence *evidence = &search->evidence;
    struct sr_evidence_erasure *last = &evidence->last;
    uint64_t *const numbers[] = {
        &search->state,         &search->erased_epoch, &search->head,
        &search->after,         &evidence->gap_entry,  &evidence->takeover_entry,
        &evidence->takeover_ms, &last->records,        &last->entry,
        &last->time_ms,         &last->revision,       &last->number,
        &last->key_epoch,       &last->completed_ms,   &search->phase};
    bool *const flags[] = {&search->has_started,     &evidence->is_canceled_by_hold,
                           &last->was_retained,      &last->was_retention_unknown,
                           &last->has_earlier,       &last->is_rewritten,
                           &last->has_all_locations, &last->has_gap,
                           &evidence->has_unreadable};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        sr_review_code_number(codec, numbers[i]);
    }
    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
        sr_review_code_flag(codec, flags[i]);
    }
    code_decision(codec, &evidence->request);
    code_decision(codec, &evidence->canceled);
    sr_review_code_number(codec, &evidence->cancellation.number);
    sr_review_code_number(codec, &evidence->cancellation.time_ms);
    code_decision(codec, &last->request);
    code_decision(codec, &last->destruction);
    code_locations(codec, last);
}

/* ---- Searching ---- */

static void add_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct search *search = arg;
    if (entry->number <= search->after) {
        return;
    }
    search->after = entry->number;
    SR_AUTO(sr_audit_event_close) struct sr_audit_event event;
    sr_audit_event_decode(entry, &event);
    if (search->phase == PHASE_DECISIONS) {
        sr_evidence_add_decision(&search->evidence, &event);
    } else if (search->phase == PHASE_REPORTS) {
        sr_evidence_add_report(&search->evidence.last, &event);
    } else {
        sr_evidence_add_put(&search->evidence, &event);
    }
}

static int advance(struct search *search, struct sr_view *view, struct sr_review_page *page,
                   struct sr_err *err)
{
    Strongroom__V1__AuditFilter filter = STRONGROOM__V1__AUDIT_FILTER__INIT;
    if (search->phase != PHASE_REPORTS) {
        filter.record = sr_binary_from(search->evidence.subject);
        filter.is_prefix = true;
    }
    filter.operations = sr_binary_from(sr_bytes_of(operations[search->phase]));
    const struct sr_audit_step_request request = {
        .filters = {(Strongroom__V1__AuditFilter *[]){&filter}, 1}, .position = search->after};
    SR_AUTO(sr_audit_step_close) struct sr_audit_step step = {0};
    SR_TRY(sr_review_step(page, view, &request, add_entry, search, &step, err));
    if (step.result == SR_AUDIT_STEP_UNREADABLE || step.result == SR_AUDIT_STEP_EXPIRED) {
        search->after = step.position;
        search->evidence.has_unreadable |= step.result == SR_AUDIT_STEP_UNREADABLE;
        search->evidence.last.has_gap |= search->phase == PHASE_REPORTS;
        if (search->evidence.gap_entry < step.position) {
            search->evidence.gap_entry = step.position;
        }
    }
    return SR_OK;
}

/* Step 3. If the last erasure is in a gap of the log, the decisions are those of an earlier one. */
static void match_state(struct search *search, const Strongroom__ErasureState *state)
{
    struct sr_evidence_erasure *last = &search->evidence.last;
    if (search->state < STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__DESTROYING) {
        return;
    }
    if (last->key_epoch != 0 ? last->key_epoch != search->erased_epoch
                             : search->evidence.gap_entry >= last->entry) {
        sr_evidence_erasure_clear(last);
        last->entry = search->evidence.gap_entry;
    }
    for (size_t i = 0; i < state->n_pending; i++) {
        if (state->pending[i]->key_epoch == search->erased_epoch) {
            last->number = state->pending[i]->number;
        }
    }
}

static bool is_phase_done(const struct search *search)
{
    const struct sr_evidence_erasure *last = &search->evidence.last;
    if (search->after >= search->head) {
        return true;
    }
    if (search->phase == PHASE_REPORTS) {
        return last->number == 0 || last->completed_ms != 0;
    }
    return search->phase == PHASE_PUTS &&
           (search->erased_epoch != 0 || last->time_ms == 0 || last->is_rewritten);
}

static void finish_phases(struct search *search, const Strongroom__ErasureState *state)
{
    while (search->phase != PHASE_DONE && is_phase_done(search)) {
        if (search->phase == PHASE_DECISIONS) {
            match_state(search, state);
        }
        search->phase++;
        search->after = search->evidence.last.entry;
    }
}

static int search_log(const struct sr_review_subject *subject, struct sr_view *view,
                      struct sr_review_page *page, struct sr_err *err)
{
    SR_AUTO(search_close) struct search search = {.evidence = {.subject = subject->name}};
    struct sr_review_position position = {code_position, &search, subject->name};
    SR_TRY(sr_review_load(page, subject->page_token, position, err));
    uint32_t erased_epoch =
        sr_subject_info_of(sr_store_subjects(page->store), subject->name).erased;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(page->store);
    uint64_t head = sr_store_audit_span(page->store).head.number;
    if (search.head > head || search.after > head || search.phase > PHASE_DONE) {
        return sr_reject(err, SR_API_PAGE_TOKEN);
    }
    if (erased_epoch > state->key_epoch) { /* the log does not have its entry yet */
        return sr_err_set(err, SR_LIMIT, "an erasure of the subject is being applied");
    }
    if (!search.has_started || search.state != subject->erasure->state ||
        search.erased_epoch != erased_epoch) {
        search_close(&search);
        search = (struct search){.has_started = true,
                                 .state = subject->erasure->state,
                                 .erased_epoch = erased_epoch,
                                 .head = head,
                                 .evidence = {.subject = subject->name}};
    }
    if (search.phase == PHASE_DONE) {
        sr_evidence_certify(&search.evidence, subject, page);
        return SR_OK;
    }
    SR_TRY(advance(&search, view, page, err));
    finish_phases(&search, state);
    Strongroom__V1__DescribeErasureResponse response =
        STRONGROOM__V1__DESCRIBE_ERASURE_RESPONSE__INIT;
    response.next_page_token = sr_review_save(page, position);
    if (!page->must_end) {
        return SR_AGAIN;
    }
    sr_message_append(&page->body, &response.base);
    return SR_OK;
}

/* Adds the certificate to the packed response in @body. Concatenated messages are one message. */
static int add_certificate(struct sr_store *store, struct sr_buf *body, struct sr_err *err)
{
    if (sr_store_catalog_epoch(store) == 0) {
        return SR_OK; /* the leader creates the key within seconds of the first subject pattern */
    }
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf certificate = {0};
    SR_TRY(sr_store_backup_secret(store, &secret, err));
    SR_TRY(sr_erasure_certificate_sign(sr_buf_bytes(body), secret, &certificate, err));
    Strongroom__V1__DescribeErasureResponse rest = STRONGROOM__V1__DESCRIBE_ERASURE_RESPONSE__INIT;
    rest.certificate = sr_binary_from(sr_buf_bytes(&certificate));
    sr_message_append(body, &rest.base);
    return SR_OK;
}

int sr_review_describe_erasure(const struct sr_review_subject *subject, struct sr_view *view,
                               struct sr_review_page *page, struct sr_err *err)
{
    const Strongroom__ErasureRecord *record = subject->erasure->record;
    if (record == NULL ||
        subject->erasure->state < STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__DESTROYING ||
        record->state == STRONGROOM__ERASURE_RECORD__STATE__CANCELED ||
        record->state == STRONGROOM__ERASURE_RECORD__STATE__EXPIRED) {
        return search_log(subject, view, page, err);
    }
    SR_AUTO(sr_evidence_close) struct sr_evidence evidence = {.subject = subject->name};
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(page->store);
    sr_evidence_from_record(&evidence, record);
    evidence.last.number = sr_erasure_number_of(state, subject->name);
    sr_evidence_certify(&evidence, subject, page);
    /* Only evidence from the register may be signed. That of a search passes through page tokens,
     * in which a client could state anything. */
    bool is_complete =
        record->end != NULL &&
        subject->erasure->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__COMPLETE;
    return is_complete ? add_certificate(page->store, &page->body, err) : SR_OK;
}
