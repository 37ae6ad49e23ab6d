/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists whose records an identity or an end user has read, as a provider must after a breach.
 *
 * A node counts the reads of each subject (Review.CountAudit), and this adds up its pages. Only a
 * search for a prefix can show that all of its reads were audited, so there is one search for each
 * subject pattern. A short list must not pass for a complete one, so any doubt is an exit code.
 */
#include "cli/audit/subjects.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/rfc3339.h"
#include "cli/audit/audit_log.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "cli/util/text.h"
#include "proto/erasure.pb-c.h"
#include "proto/message.h"
#include "proto/review.pb-c.h"
#include "proto/shared.h"

typedef Strongroom__V1__AuditCount Count;

struct listing {
    struct sr_buf rows;  /* pointers to counts, which it owns */
    size_t merged_count; /* of the rows, after the last merge */
    bool has_gap;
};

static size_t row_count(const struct listing *listing)
{
    return listing->rows.size / sizeof(void *);
}

static void listing_close(struct listing *listing)
{
    for (size_t i = 0; i < row_count(listing); i++) {
        sr_message_free(((Count **)listing->rows.data)[i]);
    }
    sr_buf_close(&listing->rows);
}

static int compare_rows(const void *first, const void *second)
{
    const Count *a = *(Count *const *)first;
    const Count *b = *(Count *const *)second;
    int order = sr_bytes_compare(sr_bytes_from(a->subject), sr_bytes_from(b->subject));
    return order != 0 ? order
                      : sr_bytes_compare(sr_bytes_from(a->range_end), sr_bytes_from(b->range_end));
}

/* Sorts the rows, and leaves one for each subject or range. */
static void merge_rows(struct listing *listing)
{
    Count **rows = (Count **)listing->rows.data;
    size_t kept = 0;
    if (rows != NULL) {
        qsort((void *)rows, row_count(listing), sizeof(void *), compare_rows);
    }
    for (size_t i = 0; i < row_count(listing); i++) {
        if (kept == 0 || compare_rows((const void *)&rows[kept - 1], (const void *)&rows[i]) != 0) {
            rows[kept++] = rows[i];
            continue;
        }
        Count *sum = rows[kept - 1];
        sum->reads += rows[i]->reads;
        sum->possible_reads += rows[i]->possible_reads;
        sum->first_ms = rows[i]->first_ms < sum->first_ms ? rows[i]->first_ms : sum->first_ms;
        sum->last_ms = rows[i]->last_ms > sum->last_ms ? rows[i]->last_ms : sum->last_ms;
        sr_message_free(rows[i]);
    }
    listing->rows.size = kept * sizeof(void *);
    listing->merged_count = kept;
}

static void add_page(struct listing *listing, const Strongroom__V1__CountAuditResponse *page)
{
    for (size_t i = 0; i < page->n_counts; i++) {
        void *copy = sr_message_copy(&page->counts[i]->base);
        sr_buf_append(&listing->rows, (const void *)&copy, sizeof(copy));
    }
    /* Each page can repeat the same people, so the memory would otherwise grow with the log. */
    if (row_count(listing) > 2 * listing->merged_count) {
        merge_rows(listing);
    }
    for (size_t i = 0; i < page->n_gaps; i++) {
        output_warning("%s", page->gaps[i]);
        listing->has_gap = true;
    }
}

static void search(struct command_context *ctx, Strongroom__V1__AuditQuery *query,
                   struct listing *listing)
{
    Strongroom__V1__CountAuditRequest request = STRONGROOM__V1__COUNT_AUDIT_REQUEST__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    request.query = query;
    request.by_subject = true;
    do {
        request.page_token = sr_binary_from(sr_buf_bytes(&token));
        sr_arena_reset(&command_remote(ctx)->arena);
        const Strongroom__V1__CountAuditResponse *page =
            command_call(ctx, SR_METHOD_REVIEW_COUNT_AUDIT, REMOTE_READ, &request.base);
        progress_show("searching the audit log: %" PRIu32 "%%", page->percent);
        add_page(listing, page);
        sr_buf_clear(&token);
        sr_buf_append(&token, page->next_page_token.data, page->next_page_token.len);
    } while (token.size > 0);
}

/* Returns what all subjects of the pattern at @index begin with. */
static struct sr_bytes prefix_of(const Strongroom__ErasureState *state, size_t index)
{
    const char *text = state->patterns[index]->text;
    return (struct sr_bytes){(const uint8_t *)text, strcspn(text, "*")};
}

/* Whether the search for another pattern includes that at @index, and so would count it twice. */
static bool is_included(const Strongroom__ErasureState *state, size_t index)
{
    struct sr_bytes own = prefix_of(state, index);
    for (size_t i = 0; i < state->n_patterns; i++) {
        struct sr_bytes other = prefix_of(state, i);
        if ((other.size < own.size || (other.size == own.size && i < index)) &&
            memcmp(other.data, own.data, other.size) == 0) {
            return true;
        }
    }
    return false;
}

static void print_row(const Count *row)
{
    char first[SR_RFC3339_CHARS];
    char last[SR_RFC3339_CHARS];
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    struct strongroom_bytes subject = {(const char *)row->subject.data, row->subject.len};
    struct strongroom_bytes end = {(const char *)row->range_end.data, row->range_end.len};
    json_t *result =
        json_pack("{sI sI ss ss}", "reads", (json_int_t)row->reads, "possible_reads",
                  (json_int_t)row->possible_reads, "first", sr_rfc3339_text(row->first_ms, first),
                  "last", sr_rfc3339_text(row->last_ms, last));
    (void)text_to_json(result, end.size > 0 ? "key" : "subject", subject);
    (void)text_escape(subject, false, &name);
    if (end.size > 0) {
        (void)text_to_json(result, "range_end", end);
        sr_buf_append_text(&name, " .. ");
        (void)text_escape(end, false, &name);
    }
    uint64_t count = row->reads > 0 ? row->reads : row->possible_reads;
    output_result(result, "%.*s\t%" PRIu64 " %sread%s\t%s\t%s\n", (int)name.size, name.data, count,
                  row->reads > 0 ? "" : "possible ", count == 1 ? "" : "s", first, last);
}

static int print_listing(struct command_context *ctx, struct listing *listing)
{
    bool has_range = false;
    merge_rows(listing);
    for (size_t i = 0; i < row_count(listing); i++) {
        const Count *row = ((Count **)listing->rows.data)[i];
        print_row(row);
        has_range |= row->range_end.len > 0;
    }
    if (has_range) {
        output_warning("some entries have only a range, in which any subject may have been read");
    }
    return has_range || listing->has_gap
               ? output_failure(ctx->command, EXIT_UNKNOWN,
                                "see the warnings; --since and --until narrow the search",
                                "other subjects may have been read too")
               : EXIT_DONE;
}

static char *condition_of(const char *text)
{
    return sr_unconst(text != NULL ? text : "");
}

int audit_subjects(struct command_context *ctx)
{
    struct sr_audit_query options;
    if (audit_query_parse(ctx, &options) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (options.user == NULL && options.on_behalf_of == NULL) {
        return command_usage(ctx, "specify --user or --on-behalf-of");
    }
    Strongroom__V1__AuditQuery query = STRONGROOM__V1__AUDIT_QUERY__INIT;
    query.user = condition_of(options.user);
    query.on_behalf_of = condition_of(options.on_behalf_of);
    query.reads = true;
    query.since_ms = options.since_ms;
    query.until_ms = options.until_ms;
    const Strongroom__V1__ErasureStatusResponse *status =
        command_call(ctx, SR_METHOD_ERASURE_STATUS, REMOTE_READ, NULL);
    if (status->state == NULL || status->state->n_patterns == 0) {
        return output_failure(ctx->command, EXIT_FAILED, "use `strongroom audit search --reads`",
                              "the policy defines no subjects");
    }
    SR_SHARED const Strongroom__ErasureState *state = sr_shared_copy(&status->state->base);
    SR_AUTO(listing_close) struct listing listing = {0};
    for (size_t i = 0; i < state->n_patterns; i++) {
        query.subject = sr_binary_from(prefix_of(state, i));
        if (!is_included(state, i)) {
            search(ctx, &query, &listing);
        }
    }
    return print_listing(ctx, &listing);
}
