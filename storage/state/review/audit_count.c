/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the matching entries of the audit log by time and caller, or their reads by subject, for
 * Review.CountAudit.
 *
 * It also finds the gaps of the log, so that a count of 0 is not mistaken for proof. Those follow
 * from the changes of the policy in their order. So this search runs oldest first, and always
 * continues to the newest entry. The rows of the page are its counts, sorted for a binary search.
 */
#include "base/duration.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/audit/coverage.h"
#include "storage/state/audit/audit.h"
#include "storage/state/review/audit_query.h"
#include "storage/state/subject/erasure.h"

struct count {
    struct sr_review_page *page;
    struct sr_view *view;
    struct sr_audit_patterns patterns;
    bool is_by_subject;
    uint64_t interval_ms;
    /* The rest is the position. */
    uint64_t after;      /* the entries up to this one have been searched */
    uint64_t highest_ms; /* of those */
    struct sr_audit_coverage coverage;
};

static void code_position(struct sr_review_codec *codec, void *fields)
{
    struct count *count = fields;
    struct sr_audit_coverage *coverage = &count->coverage;
    sr_review_code_number(codec, &count->after);
    sr_review_code_number(codec, &count->highest_ms);
    sr_review_code_number(codec, &coverage->first_ms);
    sr_review_code_number(codec, &coverage->last_ms);
    sr_review_code_number(codec, &coverage->policy_ms);
    sr_review_code_number(codec, &coverage->auth_ms);
    for (size_t i = 0; i < SR_AUDIT_GAP_COUNT; i++) {
        sr_review_code_number(codec, &coverage->gaps[i].count);
        sr_review_code_number(codec, &coverage->gaps[i].from_ms);
        sr_review_code_number(codec, &coverage->gaps[i].until_ms);
        sr_review_code_number(codec, &coverage->gaps[i].first_until_ms);
        sr_review_code_number(codec, &coverage->gaps[i].last_from_ms);
    }
}

static bool is_full(const struct sr_review_page *page)
{
    return page->row_bytes >= SR_PAGE_BYTES;
}

/* ---- An entry ---- */

static int compare_rows(const Strongroom__V1__AuditCount *a, const Strongroom__V1__AuditCount *b)
{
    int order = (a->start_ms > b->start_ms) - (a->start_ms < b->start_ms);
    order = order != 0 ? order : strcmp(a->user, b->user);
    order =
        order != 0 ? order : sr_bytes_compare(sr_bytes_from(a->subject), sr_bytes_from(b->subject));
    return order != 0 ? order
                      : sr_bytes_compare(sr_bytes_from(a->range_end), sr_bytes_from(b->range_end));
}

/* Returns the row with the time, the user, and the subject of @wanted, and adds it if it is new. */
static Strongroom__V1__AuditCount *row_of(struct sr_review_page *page,
                                          const Strongroom__V1__AuditCount *wanted)
{
    Strongroom__V1__AuditCount **rows = (void *)page->rows.data;
    size_t size = page->rows.size / sizeof(void *);
    size_t low = 0;
    for (size_t high = size; low < high;) {
        size_t middle = (low + high) / 2;
        Strongroom__V1__AuditCount *row = rows[middle];
        int order = compare_rows(row, wanted);
        if (order == 0) {
            return row;
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    (void)sr_buf_extend(&page->rows, sizeof(void *));
    rows = (void *)page->rows.data;
    memmove(rows + low + 1, rows + low, (size - low) * sizeof(void *));
    rows[low] = sr_message_copy(&wanted->base);
    page->row_bytes +=
        sizeof(*wanted) + strlen(wanted->user) + wanted->subject.len + wanted->range_end.len;
    return rows[low];
}

static bool is_wide_read(const struct count *count, struct sr_bytes keys)
{
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    struct sr_bytes first = {0};
    bool is_wide = false;
    while (!is_wide && sr_audit_keys_next(&reader, &key)) {
        if (key.use != SR_AUDIT_READ && key.use != SR_AUDIT_COMPARE) {
            continue;
        }
        struct sr_bytes subject = sr_audit_subject_of(count->patterns, key.begin);
        first = first.size > 0 ? first : subject;
        is_wide = sr_audit_key_spans_subjects(count->patterns, &key) ||
                  (subject.size > 0 && !sr_bytes_equal(subject, first));
    }
    return is_wide;
}

static void add_match(struct count *count, const struct sr_audit_entry *entry)
{
    SR_AUTO(sr_review_texts_close) struct sr_buf texts = {0};
    struct sr_bytes user = entry->fields[SR_AUDIT_USER];
    Strongroom__V1__AuditCount wanted = STRONGROOM__V1__AUDIT_COUNT__INIT;
    wanted.start_ms = entry->time_ms - entry->time_ms % count->interval_ms;
    wanted.user = sr_review_text(&texts, user.size > 0 ? user : entry->fields[SR_AUDIT_ACTOR]);
    Strongroom__V1__AuditCount *row = row_of(count->page, &wanted);
    row->entries++;
    if (sr_audit_entry_is_denial(entry)) {
        row->denials++;
        return;
    }
    const char *key = count->coverage.query->key;
    const struct sr_audit_query reads = {.key = key, .is_prefix = true, .reads = true};
    const struct sr_audit_query writes = {.key = key, .is_prefix = true, .writes = true};
    if (sr_audit_query_matches(&reads, entry)) {
        row->reads++;
        row->wide_reads += is_wide_read(count, entry->fields[SR_AUDIT_KEYS]);
    }
    row->writes += sr_audit_query_matches(&writes, entry);
}

/* Counts that @entry has read @key, if that concerns a subject. */
static void add_read(struct count *count, const struct sr_audit_entry *entry,
                     const struct sr_audit_key *key)
{
    Strongroom__V1__AuditCount wanted = STRONGROOM__V1__AUDIT_COUNT__INIT;
    bool spans = sr_audit_key_spans_subjects(count->patterns, key);
    wanted.subject =
        sr_binary_from(spans ? key->begin : sr_audit_subject_of(count->patterns, key->begin));
    wanted.range_end = sr_binary_from(spans ? key->end : (struct sr_bytes){0});
    if (!spans && wanted.subject.len == 0) {
        return;
    }
    Strongroom__V1__AuditCount *row = row_of(count->page, &wanted);
    if (row->last_entry == entry->number) { /* it has several keys of this subject */
        return;
    }
    bool is_possible = spans || entry->time_ms < count->coverage.query->since_ms;
    row->reads += !is_possible;
    row->possible_reads += is_possible;
    row->first_ms =
        row->first_ms != 0 && row->first_ms < entry->time_ms ? row->first_ms : entry->time_ms;
    row->last_ms = row->last_ms > entry->time_ms ? row->last_ms : entry->time_ms;
    row->last_entry = entry->number;
}

static void add_reads(struct count *count, const struct sr_audit_entry *entry)
{
    struct sr_bytes keys = entry->fields[SR_AUDIT_KEYS];
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    const char *prefix = count->coverage.query->key;
    struct sr_audit_key key;
    for (size_t at = 0; sr_audit_keys_next(&reader, &key); at = reader.offset) {
        struct sr_bytes one = {keys.data + at, reader.offset - at};
        if ((key.use == SR_AUDIT_READ || key.use == SR_AUDIT_COMPARE) &&
            (prefix == NULL || sr_audit_keys_match(one, sr_bytes_of(prefix), true))) {
            add_read(count, entry, &key);
        }
    }
}

static void add_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct count *count = arg;
    struct sr_audit_coverage *coverage = &count->coverage;
    if (entry->number <= count->after || is_full(count->page)) {
        return;
    }
    count->after = entry->number;
    sr_audit_coverage_add_entry(coverage, entry);
    /* The index may have excluded matches by their wrong times, so this is a gap even if this entry
     * does not match. */
    if (sr_audit_query_is_disordered(coverage->query, entry->time_ms, count->highest_ms)) {
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_MISDATED, entry->time_ms,
                                  count->highest_ms);
    }
    count->highest_ms = entry->time_ms > count->highest_ms ? entry->time_ms : count->highest_ms;
    if (!sr_audit_query_matches(coverage->query, entry)) {
        return;
    }
    if (!count->is_by_subject) {
        add_match(count, entry);
    } else if (!sr_audit_entry_is_denial(entry)) {
        add_reads(count, entry);
    }
}

/* ---- A batch ---- */

static int advance(struct count *count, struct sr_audit_filters filters, struct sr_err *err)
{
    const struct sr_audit_step_request request = {.filters = filters, .position = count->after};
    SR_AUTO(sr_audit_step_close) struct sr_audit_step step = {0};
    SR_TRY(sr_review_step(count->page, count->view, &request, add_entry, count, &step, err));
    if (step.result == SR_AUDIT_STEP_UNREADABLE) {
        sr_audit_coverage_skip(&count->coverage, SR_AUDIT_GAP_MOVED);
        count->after = step.position;
    } else if (step.result == SR_AUDIT_STEP_EXPIRED) {
        sr_audit_coverage_skip(&count->coverage, SR_AUDIT_GAP_EXPIRED);
        count->coverage.first_ms = 0; /* the log now begins with the next entry */
        count->after = step.position;
    }
    return SR_OK;
}

static uint32_t percent_done(const struct count *count, uint64_t head)
{
    uint64_t start = sr_store_audit_moved(count->page->store).base.number;
    return count->after > start ? (uint32_t)(100 * (count->after - start) / (head - start)) : 0;
}

static void append_gaps(struct count *count)
{
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(count->page->store);
    sr_audit_coverage_add_policy(&count->coverage, state->policy);
    char texts[SR_AUDIT_GAP_COUNT][SR_AUDIT_GAP_CHARS];
    char *gaps[SR_AUDIT_GAP_COUNT];
    Strongroom__V1__CountAuditResponse part = STRONGROOM__V1__COUNT_AUDIT_RESPONSE__INIT;
    /* The later kinds of gaps are about denials, which have read nothing. */
    enum sr_audit_gap end =
        count->is_by_subject ? SR_AUDIT_GAP_COUNTED : SR_AUDIT_GAP_UNAUTHENTICATED;
    for (enum sr_audit_gap gap = 0; gap < end; gap++) {
        if (sr_audit_coverage_text(&count->coverage, gap, texts[gap]) != NULL) {
            gaps[part.n_gaps++] = texts[gap];
        }
    }
    part.gaps = gaps;
    part.first_ms = count->coverage.first_ms;
    sr_message_append(&count->page->body, &part.base);
}

int sr_review_count_audit(const Strongroom__V1__CountAuditRequest *request, struct sr_view *view,
                          struct sr_review_page *page, struct sr_err *err)
{
    SR_AUTO(sr_review_query_close) struct sr_review_query query = {0};
    SR_TRY(sr_review_query_open(request->query, &query, err));
    sr_buf_append_u8(&query.scope, request->hourly != 0);
    sr_buf_append_u8(&query.scope, request->by_subject != 0);
    SR_SHARED const Strongroom__ErasureState *erasure = sr_store_erasure(page->store);
    char *patterns[SR_SUBJECT_PATTERNS_MAX];
    for (size_t i = 0; i < erasure->n_patterns; i++) {
        patterns[i] = erasure->patterns[i]->text;
    }
    struct count count = {.page = page,
                          .view = view,
                          .patterns = {patterns, erasure->n_patterns},
                          .is_by_subject = request->by_subject,
                          .interval_ms = request->hourly ? SR_DAY_MS / 24 : SR_DAY_MS,
                          .coverage = {.query = &query.conditions}};
    struct sr_review_position position = {code_position, &count, sr_buf_bytes(&query.scope)};
    SR_TRY(sr_review_load(page, request->page_token, position, err));
    uint64_t head = sr_review_head(view);
    if (count.after > head) {
        return sr_reject(err, SR_API_PAGE_TOKEN);
    }
    SR_TRY(advance(&count, query.filters, err));
    Strongroom__V1__CountAuditResponse response = STRONGROOM__V1__COUNT_AUDIT_RESPONSE__INIT;
    response.percent = 100;
    if (count.after < head) {
        response.next_page_token = sr_review_save(page, position);
        if (!page->must_end && !is_full(page)) {
            return SR_AGAIN;
        }
        response.percent = percent_done(&count, head);
    }
    response.counts = (void *)page->rows.data;
    response.n_counts = page->rows.size / sizeof(void *);
    response.examined = page->examined;
    sr_message_append(&page->body, &response.base);
    if (response.next_page_token.len == 0) {
        append_gaps(&count);
    }
    return SR_OK;
}
