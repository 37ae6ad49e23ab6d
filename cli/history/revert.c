/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom revert`, which undoes the writes of a period by writing the earlier
 * versions as new ones (decision 0251).
 *
 * It converts the period to revisions, and lists the history of the prefix from there on, in one
 * pass in key order. revert_plan.c decides about each record, and revert_writer.c writes it.
 *
 * The period must have ended, so every run selects the same writes, and never those of a revert
 * that was interrupted. No state is therefore kept between runs.
 */
#include <inttypes.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/history/revert_writer.h"
#include "cli/util/progress.h"
#include "proto/access_change.h"
#include "proto/message.h"

#define PAGE_VERSIONS_MAX 2000

/* ---- The period ---- */

static int find_revision(struct command_context *ctx, uint64_t time_ms, int64_t *ret)
{
    struct strongroom *client = command_client(ctx);
    if (strongroom_revision_at(client, time_ms, NULL, command_result(ctx)) != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    *ret = ctx->result->revision;
    return EXIT_DONE;
}

/* Converts those of the times that are given. If the period has no write, min_revision ends up
 * above max_revision. */
static int resolve_times(struct command_context *ctx, struct revert_selection *selection)
{
    const char *since = option_text(ctx, "--since", NULL);
    const char *until = option_text(ctx, "--until", NULL);
    uint64_t since_ms = 0;
    uint64_t until_ms = 0;
    if ((since != NULL && !sr_rfc3339_parse_bound(since, false, &since_ms)) ||
        (until != NULL && !sr_rfc3339_parse_bound(until, true, &until_ms))) {
        return command_usage(ctx, "--since and --until must be a date, or a time with a zone, such "
                                  "as 2026-11-23T14:00:00Z");
    }
    if (until != NULL && since_ms > until_ms) {
        return command_usage(ctx, "--since is later than --until");
    }
    if (until_ms > sr_clock_wall_ms()) {
        return command_usage(ctx, "--until is in the future; the period must have ended");
    }
    int code = until != NULL ? find_revision(ctx, until_ms, &selection->max_revision) : EXIT_DONE;
    if (code == EXIT_DONE && since != NULL) {
        int64_t before = 0;
        code = find_revision(ctx, since_ms > 0 ? since_ms - 1 : 0, &before);
        selection->min_revision = before + 1;
    }
    return code;
}

static int parse_selection(struct command_context *ctx, struct revert_selection *ret)
{
    *ret = (struct revert_selection){.min_revision = option_number(ctx, "--min-revision", 0),
                                     .max_revision = option_number(ctx, "--max-revision", 0),
                                     .author = option_text(ctx, "--author", NULL),
                                     .end_user = option_text(ctx, "--end-user", NULL)};
    /* An unset variable in a script must not select other writes than those that were meant. */
    if (command_arg(ctx, 0).size == 0 || (ret->author != NULL && ret->author[0] == 0) ||
        (ret->end_user != NULL && ret->end_user[0] == 0)) {
        return command_usage(ctx, "PREFIX, --author, and --end-user must not be empty");
    }
    if (option_is_set(ctx, "--since") == (ret->min_revision > 0) ||
        option_is_set(ctx, "--until") == (ret->max_revision > 0)) {
        return command_usage(
            ctx, "give either --since or --min-revision, and either --until or --max-revision");
    }
    if (ret->max_revision > 0 && ret->min_revision > ret->max_revision) {
        return command_usage(ctx, "--min-revision exceeds --max-revision");
    }
    return resolve_times(ctx, ret);
}

/* ---- Listing ---- */

struct listing {
    const struct revert_selection *selection;
    struct sr_buf begin, end, token;
    struct sr_buf hidden;        /* the last hidden subject that was listed */
    struct revert_record record; /* the next page may have more of its versions */
    int64_t compact_revision;
    bool is_done;
};

static void listing_close(struct listing *listing)
{
    sr_buf_close(&listing->begin);
    sr_buf_close(&listing->end);
    sr_buf_close(&listing->token);
    sr_buf_close(&listing->hidden);
    revert_record_close(&listing->record);
}

/* Starts a new listing at the unfinished record, whose versions so far may no longer be true. */
static void restart(struct listing *listing)
{
    if (listing->record.key.size > 0) {
        sr_buf_close(&listing->begin);
        listing->begin = SR_TAKE(listing->record.key);
    }
    revert_record_close(&listing->record);
    sr_buf_clear(&listing->token);
}

static void skip_hidden(struct listing *listing, struct revert_writer *writer,
                        const Strongroom__V1__HistoryResponse *page)
{
    for (size_t i = 0; i < page->n_hidden_subjects; i++) {
        struct sr_bytes subject = sr_bytes_from(page->hidden_subjects[i]);
        /* A subject can span pages. */
        if (!sr_bytes_equal(subject, sr_buf_bytes(&listing->hidden))) {
            sr_buf_clear(&listing->hidden);
            sr_buf_append(&listing->hidden, subject.data, subject.size);
            revert_writer_skip_hidden(writer, subject);
        }
    }
}

static int add_page(struct listing *listing, struct revert_writer *writer,
                    const Strongroom__V1__HistoryResponse *page)
{
    for (size_t i = 0; i < page->n_versions; i++) {
        const Strongroom__V1__Version *version = page->versions[i];
        if (!sr_bytes_equal(sr_bytes_from(version->kv->key), sr_buf_bytes(&listing->record.key))) {
            int code = revert_writer_add(writer, &listing->record);
            if (code != EXIT_DONE) {
                return code;
            }
        }
        revert_record_add(&listing->record, listing->selection, version);
    }
    skip_hidden(listing, writer, page);
    listing->compact_revision = page->compact_revision;
    listing->is_done = page->next_page_token.len == 0;
    sr_buf_clear(&listing->token);
    sr_buf_append(&listing->token, page->next_page_token.data, page->next_page_token.len);
    return listing->is_done ? revert_writer_add(writer, &listing->record) : EXIT_DONE;
}

static bool is_complete(const Strongroom__V1__HistoryResponse *page)
{
    for (size_t i = 0; i < page->n_versions; i++) {
        if (page->versions[i]->kv == NULL) {
            return false;
        }
    }
    return page->header != NULL;
}

static int revert_page(struct listing *listing, struct revert_writer *writer)
{
    /* The request has no upper bound, because later versions are the conflicts. */
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    request.key = sr_binary_from(sr_buf_bytes(&listing->begin));
    request.range_end = sr_binary_from(sr_buf_bytes(&listing->end));
    request.page_token = sr_binary_from(sr_buf_bytes(&listing->token));
    request.min_revision = listing->selection->min_revision;
    request.limit = PAGE_VERSIONS_MAX;
    request.with_values = true;
    request.with_previous = true;
    SR_AUTO(sr_arena_close) struct sr_arena arena = {0};
    const Strongroom__V1__HistoryResponse *page =
        revert_call(writer, SR_METHOD_HISTORY_LIST, &request.base, &arena);
    /* An erasure, a purge, or a compaction since the first page invalidates only the token. */
    enum sr_api_error error =
        page == NULL ? sr_api_error_of_name(writer->ctx->result->reason) : SR_API_NONE;
    if (listing->token.size > 0 && (error == SR_API_READ_ERASED || error == SR_API_COMPACTED)) {
        restart(listing);
        return EXIT_DONE;
    }
    if (page == NULL || !is_complete(page)) {
        return revert_fail(writer);
    }
    if (listing->selection->max_revision > page->header->revision) {
        return command_usage(writer->ctx, "--max-revision exceeds the current revision, %" PRId64,
                             page->header->revision);
    }
    return add_page(listing, writer, page);
}

static int revert_prefix(const struct revert_selection *selection, struct revert_writer *writer)
{
    SR_AUTO(listing_close) struct listing listing = {.selection = selection};
    sr_buf_append_text(&listing.begin, writer->ctx->args[0]);
    sr_append_prefix_end(sr_buf_bytes(&listing.begin), &listing.end);
    while (!listing.is_done) {
        progress_show("%s %" PRId64 " records, skipped %" PRId64,
                      writer->is_dry_run ? "found" : "reverted",
                      writer->rewritten + writer->deleted, writer->skipped);
        int code = revert_page(&listing, writer);
        if (code != EXIT_DONE) {
            return code;
        }
    }
    if (listing.compact_revision >= selection->min_revision) {
        output_warning("history without a retention is compacted up to revision %" PRId64
                       ", so such records are not found if they were deleted by then",
                       listing.compact_revision);
    }
    return revert_writer_finish(writer);
}

/* ---- The command ---- */

static void print_summary(const struct revert_selection *selection,
                          const struct revert_writer *writer)
{
    output_result(json_pack("{ss sb sI sI sI sI sI sI}", "type", "summary", "dry_run",
                            writer->is_dry_run, "min_revision", (json_int_t)selection->min_revision,
                            "max_revision", (json_int_t)selection->max_revision, "rewritten",
                            (json_int_t)writer->rewritten, "deleted", (json_int_t)writer->deleted,
                            "unchanged", (json_int_t)writer->unchanged, "skipped",
                            (json_int_t)writer->skipped),
                  "%s%" PRId64 " rewritten, %" PRId64 " deleted, %" PRId64
                  " already as before, %" PRId64 " skipped\n",
                  writer->is_dry_run ? "dry run: " : "", writer->rewritten, writer->deleted,
                  writer->unchanged, writer->skipped);
}

/* Returns the exit code, which is EXIT_DONE only if no faulty write is known to remain. */
static int report_outcome(const struct revert_writer *writer)
{
    const char *command = writer->ctx->command;
    /* A misspelled name or a wrong time zone must not look like a repair. */
    if (!writer->has_selected) {
        int code = output_failure(
            command, EXIT_NOT_FOUND,
            "compare PREFIX, the period, --author, and --end-user with `strongroom history KEY`",
            "no write in the readable history is selected");
        return writer->skipped > 0 ? EXIT_CONFLICT : code;
    }
    if (writer->skipped == 0) {
        return EXIT_DONE;
    }
    char hint[256];
    (void)snprintf(
        hint, sizeof(hint), "examine each with `strongroom history KEY`, and correct it by hand%s",
        writer->has_changed
            ? ". If the later writes are faulty too, revert one period that covers all of them"
            : "");
    return output_failure(command, EXIT_CONFLICT, hint, "%" PRId64 " records cannot be reverted",
                          writer->skipped);
}

static int revert(struct command_context *ctx)
{
    struct revert_selection selection = {0};
    int code = parse_selection(ctx, &selection);
    if (code != EXIT_DONE) {
        return code;
    }
    /* This marks the audit entries of all runs for one period. */
    char id[64];
    (void)snprintf(id, sizeof(id), "revert-%" PRId64 "-%" PRId64, selection.min_revision,
                   selection.max_revision);
    SR_AUTO(revert_writer_close)
    struct revert_writer writer = {
        .ctx = ctx,
        .caller = {.on_behalf_of = ctx->remote.caller.on_behalf_of,
                   .purpose = option_text(ctx, "--purpose", REVERT_PURPOSE),
                   .correlation_id = id,
                   .end_user_token = ctx->remote.caller.end_user_token},
        .is_dry_run = option_is_set(ctx, "--dry-run")};
    code = revert_prefix(&selection, &writer);
    if (code != EXIT_DONE) {
        return code;
    }
    print_summary(&selection, &writer);
    return report_outcome(&writer);
}

const struct command revert_commands[] = {
    COMMAND("revert", "PREFIX", revert, "undo the writes of a period",
            "Writes the versions that the records below PREFIX had before a period as new ones. A "
            "record that was "
            "created in the period is deleted, and a deleted one comes back. The period needs a "
            "start and an end.\n"
            "A record is skipped and listed if it has changed since, or if its earlier version is "
            "unavailable, about to be purged, or rejected. So is a hidden subject. The command "
            "then exits with 4, and otherwise with 3 if it selects no write. It is not atomic: "
            "after an interruption, run it again.",
            OPTIONS(OPTION("--since TIME", "undo the writes from this time or date (in UTC) on"),
                    OPTION("--until TIME", "undo the writes up to this time or date, inclusive"),
                    OPTION("--min-revision N", "undo the writes from this revision on", .min = 1,
                           .max = INT64_MAX),
                    OPTION("--max-revision N", "undo the writes up to this revision, inclusive",
                           .min = 1, .max = INT64_MAX),
                    OPTION("--author NAME", "only the writes of this user or certificate"),
                    OPTION("--end-user NAME", "only the writes on behalf of this end user"),
                    OPTION("--dry-run", "list what would be done, and write nothing")),
            REMOTE_OPTIONS),
    {0}};
