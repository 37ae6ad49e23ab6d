/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads an export in pages of History/Export, all at one revision. A page is a separate call, so
 * the library repeats it on another node if one fails, and only two pages are in memory: the node
 * reads the next one while the command writes the current one.
 *
 * A receiver that applies the lines in order must end up without any hidden or erased subject. That
 * takes up to four passes through the range:
 *
 * 1. With --since, name the subjects that were erased before the export began. They come first,
 *    because such a subject may have new records, which the receiver must keep.
 * 2. Write the records and the deletions. Name each subject that a page omits, and skip its other
 *    keys even if its erasure is canceled, so that the receiver never keeps a part of a person.
 * 3. Name the subjects that were hidden or erased after the second pass had written them.
 * 4. Name the remaining subjects that were erased after the revision. The third pass finds subjects
 *    by their versions, which a purge may have removed.
 *
 * Only the second reads values.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/kv/export.h"
#include "cli/kv/records.h"
#include "cli/kv/subject_set.h"
#include "cli/rpc/hints.h"
#include "proto/blob.h"
#include "proto/history.pb-c.h"
#include "proto/message.h"

/* Far more than the largest page needs when it is unpacked. */
#define PAGE_MEMORY_MAX ((size_t)64 * 1024 * 1024)
/* Omitted subjects are remembered up to this size, so that the last passes do not name them again.
 * Beyond it they are named twice, which is harmless. */
#define NAMED_BYTES_MAX  ((json_int_t)1024 * 1024)
#define REPORT_PERIOD_MS 1000
/* A resume point takes three syncs, which is longer than a page takes. */
#define RESUME_PERIOD_MS 1000
#define AHEAD_CALL_ID    1

#define VALUES           STRONGROOM__V1__EXPORT_REQUEST__CONTENT__VALUES
#define KEYS             STRONGROOM__V1__EXPORT_REQUEST__CONTENT__KEYS
#define SUBJECTS         STRONGROOM__V1__EXPORT_REQUEST__CONTENT__SUBJECTS
#define ERASURES         STRONGROOM__V1__EXPORT_REQUEST__CONTENT__ERASURES
#define LATER_ERASURES   STRONGROOM__V1__EXPORT_REQUEST__CONTENT__LATER_ERASURES

#define FULL_EXPORT_HINT                                                                           \
    "the deletions since then are unknown: replace the receiver's records with an export without " \
    "--since"
#define RESTART_HINT "this export cannot be completed: discard its output, and start a new one"

struct page {
    struct sr_arena arena;
    const Strongroom__V1__ExportResponse *response;
};

/* The next page of a pass, which is requested before the current one is written. */
struct page_ahead {
    bool is_in_flight;
    struct page page; /* without a response: there is none, or the call has failed */
};

static void page_close(struct page *page)
{
    sr_arena_close(&page->arena);
}

static struct strongroom_bytes text_from(ProtobufCBinaryData data)
{
    return (struct strongroom_bytes){data.len > 0 ? (const char *)data.data : "", data.len};
}

static void set_buf(struct sr_buf *buf, struct strongroom_bytes bytes)
{
    sr_buf_clear(buf);
    sr_buf_append(buf, bytes.data, bytes.size);
}

static bool starts_with(struct strongroom_bytes key, struct strongroom_bytes prefix)
{
    return prefix.size > 0 && key.size >= prefix.size &&
           memcmp(key.data, prefix.data, prefix.size) == 0;
}

/* ---- Calls ---- */

/* Returns the request for the next page of the current pass. */
static Strongroom__V1__ExportRequest next_request(const struct range_export *export,
                                                  Strongroom__V1__ExportRequest__Content content,
                                                  int64_t limit)
{
    Strongroom__V1__ExportRequest request = STRONGROOM__V1__EXPORT_REQUEST__INIT;
    request.key = sr_binary_from(sr_buf_bytes(&export->begin));
    request.range_end = sr_binary_from(sr_buf_bytes(&export->end));
    request.pattern = sr_unconst(export->pattern);
    request.revision = export->state.revision;
    request.since_revision = export->state.since_revision;
    request.after = sr_binary_from(sr_buf_bytes(&export->state.after));
    request.limit = limit;
    request.content = content;
    request.serializable = (export->ctx->options.flags & STRONGROOM_STALE) != 0;
    return request;
}

/* Prints the failure that is the last result, with what it means for this export. */
static int fail(const struct range_export *export)
{
    const struct command_context *ctx = export->ctx;
    const struct strongroom_result *result = ctx->result;
    bool has_begun = export->out != NULL;
    if (sr_api_error_of_name(result->reason) == SR_API_SINCE_COMPACTED) {
        return output_failed_call(ctx->command, result, FULL_EXPORT_HINT);
    }
    if (has_begun &&
        (result->code == STRONGROOM_COMPACTED || result->code == STRONGROOM_REPLACED)) {
        return output_failed_call(ctx->command, result, RESTART_HINT);
    }
    if (has_begun && ctx->file != NULL) {
        char hint[320];
        snprintf(hint, sizeof(hint), "%s. Then run the same command with --resume",
                 hint_for(result));
        return output_failed_call(ctx->command, result, hint);
    }
    return command_fail(ctx);
}

/* Makes the call, or with options.done, starts it. False: the last result is its failure. */
static bool call_with(struct range_export *export, Strongroom__V1__ExportRequest request,
                      struct strongroom_options options)
{
    struct command_context *ctx = export->ctx;
    options.flags = STRONGROOM_REPEATABLE | (ctx->options.flags & STRONGROOM_STALE);
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_message_append(&packed, &request.base);
    return strongroom_call(ctx->client, sr_method(SR_METHOD_HISTORY_EXPORT)->path, text_of(&packed),
                           &options, command_result(ctx)) == STRONGROOM_OK;
}

static bool call(struct range_export *export, Strongroom__V1__ExportRequest request)
{
    return call_with(export, request, (struct strongroom_options){0});
}

/* Unpacks @result into the zeroed @page, which has no response if that fails. */
static void unpack_result(const struct strongroom_result *result, struct page *page,
                          struct sr_err *err)
{
    sr_arena_init(&page->arena, PAGE_MEMORY_MAX);
    page->response = (const Strongroom__V1__ExportResponse *)sr_message_unpack(
        &strongroom__v1__export_response__descriptor, &page->arena,
        (const uint8_t *)result->packed.data, result->packed.size, err);
}

/* Checks @page. Unless it was read ahead, it is zeroed, and gets the last result. */
static int unpack(struct range_export *export, struct page *page)
{
    struct command_context *ctx = export->ctx;
    const struct export_state *state = &export->state;
    struct sr_err err = {0};
    if (page->response == NULL) {
        unpack_result(ctx->result, page, &err);
    }
    if (page->response == NULL || page->response->header == NULL) {
        (void)output_failure(
            ctx->command, EXIT_FAILED, "check that the command and the nodes have the same version",
            "invalid response: %s", page->response == NULL ? err.text : "it has no header");
        return EXIT_FAILED;
    }
    /* The node still serves retained history after a compaction. But that removes erased subjects,
     * which no later page could name. */
    int64_t compacted = page->response->compact_revision;
    if (export->out != NULL && compacted > state->revision && compacted > state->compact_revision) {
        return output_failure(ctx->command, EXIT_FAILED, RESTART_HINT,
                              "revision %lld has been compacted during the export",
                              state->revision);
    }
    return EXIT_DONE;
}

static int read_page(struct range_export *export, Strongroom__V1__ExportRequest request,
                     struct page *page)
{
    if (!call(export, request)) {
        int code = fail(export);
        return code != EXIT_DONE ? code : EXIT_FAILED;
    }
    return unpack(export, page);
}

/* A failure is ignored, and the page is then requested again. The call may only have timed out
 * while the command waited for a slow receiver. */
static void on_page_ahead(void *arg, const struct strongroom_result *result)
{
    struct page_ahead *ahead = arg;
    ahead->is_in_flight = false;
    if (result->code == STRONGROOM_OK) {
        unpack_result(result, &ahead->page, NULL);
    }
}

/* Starts the call for the page that follows @page, which @request has returned. It never starts
 * the next pass, which must find the erasures up to the moment when this one is written. */
static void read_ahead(struct range_export *export, Strongroom__V1__ExportRequest request,
                       const struct page *page, struct page_ahead *ahead)
{
    const struct strongroom_options options = {
        .done = on_page_ahead, .arg = ahead, .cancel_id = AHEAD_CALL_ID};
    request.after = page->response->next_after;
    if (request.after.len > 0 && call_with(export, request, options)) {
        ahead->is_in_flight = true;
        strongroom_dispatch(export->ctx->client);
    }
}

/* Waits for the call of @ahead, if there is one. Moves its page, if it has one, to the zeroed @ret.
 */
static void take_page_ahead(struct range_export *export, struct page_ahead *ahead, struct page *ret)
{
    while (ahead->is_in_flight) {
        command_poll(export->ctx, -1, -1);
    }
    if (ahead->page.response != NULL) {
        *ret = ahead->page;
    } else {
        page_close(&ahead->page);
    }
    ahead->page = (struct page){0};
}

/* ---- Items ---- */

static struct strongroom_record record_of(const Mvccpb__KeyValue *kv)
{
    return (struct strongroom_record){.key = text_from(kv->key),
                                      .value = text_from(kv->value),
                                      .create_revision = kv->create_revision,
                                      .mod_revision = kv->mod_revision,
                                      .version = kv->version,
                                      .lease = kv->lease};
}

/* Handles @item if it names a subject, and returns whether it does. */
static bool handle_subject(struct range_export *export, const Strongroom__V1__ExportItem *item)
{
    struct export_state *state = &export->state;
    bool is_erased = item->item_case == STRONGROOM__V1__EXPORT_ITEM__ITEM_ERASED;
    if (!is_erased && item->item_case != STRONGROOM__V1__EXPORT_ITEM__ITEM_HIDDEN) {
        return false;
    }
    struct strongroom_bytes subject =
        text_from(is_erased ? item->erased->subject : item->hidden->subject);
    bool is_for_first_pass = state->pass == PASS_ERASED ||
                             (state->pass != PASS_LATER_ERASURES && state->since_revision > 0 &&
                              is_erased && item->erased->epoch <= state->epoch);
    if (is_for_first_pass != (state->pass == PASS_ERASED) ||
        starts_with(subject, text_of(&state->last_subject))) {
        return true;
    }
    set_buf(&state->last_subject, subject);
    if (is_for_first_pass) {
        export_write_erased(export, subject);
    } else if (!subject_set_covers(state->named, subject)) {
        export_write_omitted(export, subject, is_erased ? "erased" : "hidden",
                             state->pass >= PASS_RECHECK ||
                                 starts_with(text_of(&state->last_key), subject));
        if (state->named_bytes < NAMED_BYTES_MAX) {
            subject_set_add(state->named, subject);
            state->named_bytes += (json_int_t)subject.size + 16;
        }
    }
    return true;
}

/* Handles a blob that could not be read. A blob takes its own calls, so its subject may have been
 * hidden since the page. Only another page can distinguish that from a fault. */
static int handle_failed_blob(struct range_export *export, const struct strongroom_record *record)
{
    struct command_context *ctx = export->ctx;
    const struct strongroom_result *failure = SR_TAKE(ctx->result);
    SR_AUTO(page_close) struct page page = {0};
    Strongroom__V1__ExportRequest request = next_request(export, SUBJECTS, 0);
    request.key = (ProtobufCBinaryData){record->key.size, sr_unconst(record->key.data)};
    request.range_end = request.after = (ProtobufCBinaryData){0};
    /* The erasure of an earlier record with this key would not explain the failure. */
    request.since_revision = 0;
    int code = read_page(export, request, &page);
    *command_result(ctx) = failure;
    if (code != EXIT_DONE ||
        (page.response->n_items > 0 && handle_subject(export, page.response->items[0]))) {
        return code;
    }
    if (!records_is_unreadable(failure)) {
        return fail(export);
    }
    export_write_unreadable(export, record, failure);
    return EXIT_DONE;
}

static int save_resume_point(struct range_export *export)
{
    return export->save_resume_point != NULL ? export->save_resume_point(export) : EXIT_DONE;
}

static int handle_record(struct range_export *export, const struct strongroom_record *record,
                         const Etcdserverpb__Origin *origin)
{
    set_buf(&export->state.last_key, record->key);
    if (!strongroom_value_is_blob(record->value)) {
        export_write_record(export, record, origin);
        return EXIT_DONE;
    }
    off_t start = export->save_resume_point != NULL ? ftello(export->rest) : 0;
    if (!export_write_blob(export, record)) {
        return handle_failed_blob(export, record);
    }
    /* A page of large blobs can take hours, which an interruption must not lose. */
    set_buf(&export->state.after, record->key);
    return export->save_resume_point != NULL &&
                   ftello(export->rest) - start >= (off_t)SR_BLOB_CHUNK_BYTES
               ? save_resume_point(export)
               : EXIT_DONE;
}

/* Handles the items of @page, and advances past it. If @failure is not NULL, the page has no
 * values, because they could not be read for that reason. */
static int handle_page(struct range_export *export, const Strongroom__V1__ExportResponse *page,
                       const struct strongroom_result *failure)
{
    struct export_state *state = &export->state;
    for (size_t i = 0; i < page->n_items; i++) {
        const Strongroom__V1__ExportItem *item = page->items[i];
        if (handle_subject(export, item)) {
            continue;
        }
        bool is_deletion = item->item_case == STRONGROOM__V1__EXPORT_ITEM__ITEM_DELETION;
        if (!is_deletion && item->item_case != STRONGROOM__V1__EXPORT_ITEM__ITEM_RECORD) {
            return output_failure(export->ctx->command, EXIT_FAILED,
                                  "use the command of the nodes' version",
                                  "the response has an unknown item");
        }
        struct strongroom_record record = record_of(is_deletion ? item->deletion : item->record);
        int code = EXIT_DONE;
        if (starts_with(record.key, text_of(&state->last_subject))) {
            continue;
        }
        if (is_deletion) {
            export_write_deletion(export, &record);
        } else if (failure != NULL) {
            export_write_unreadable(export, &record, failure);
        } else {
            code = handle_record(export, &record, item->origin);
        }
        if (code != EXIT_DONE) {
            return code;
        }
    }
    set_buf(&state->after, text_from(page->next_after));
    if (page->next_after.len == 0) {
        state->pass++;
        sr_buf_clear(&state->last_subject);
    }
    return EXIT_DONE;
}

/* ---- Passes ---- */

/* Exports the next page, which has at most *@limit records (0: no limit).
 *
 * One unreadable value fails its entire page. The limit then becomes 1 until that record is
 * reached, and a page without values supplies its key. */
static int export_page(struct range_export *export, int64_t *limit, struct page_ahead *ahead)
{
    struct command_context *ctx = export->ctx;
    SR_AUTO(page_close) struct page page = {0};
    bool has_values = export->state.pass == PASS_RECORDS;
    static const Strongroom__V1__ExportRequest__Content contents[] = {[PASS_ERASED] = ERASURES,
                                                                      [PASS_RECORDS] = VALUES,
                                                                      [PASS_RECHECK] = SUBJECTS,
                                                                      [PASS_LATER_ERASURES] =
                                                                          LATER_ERASURES};
    const Strongroom__V1__ExportRequest request =
        next_request(export, contents[export->state.pass], *limit);
    take_page_ahead(export, ahead, &page);
    if (page.response != NULL || call(export, request)) {
        int code = unpack(export, &page);
        if (code == EXIT_DONE && *limit == 0) {
            read_ahead(export, request, &page, ahead);
        }
        return code == EXIT_DONE ? handle_page(export, page.response, NULL) : code;
    }
    if (!has_values || !records_is_unreadable(ctx->result)) {
        return fail(export);
    }
    *limit = *limit == 0 ? 1 : 0;
    if (*limit == 1) {
        return EXIT_DONE;
    }
    const struct strongroom_result *failure = SR_TAKE(ctx->result);
    int code = read_page(export, next_request(export, KEYS, 1), &page);
    code = code == EXIT_DONE ? handle_page(export, page.response, failure) : code;
    strongroom_result_free(failure);
    return code;
}

static bool shows_progress_bar(const struct range_export *export)
{
    return isatty(STDERR_FILENO) && (export->out != stdout || !output_is_terminal());
}

/* Counts the records for the progress, if one call can. A failure only leaves the total unknown. */
static void count_records(struct range_export *export)
{
    struct command_context *ctx = export->ctx;
    const struct strongroom_options options = {.flags = STRONGROOM_COUNT_ONLY |
                                                        (ctx->options.flags & STRONGROOM_STALE),
                                               .end = text_of(&export->end),
                                               .revision = export->state.revision};
    if ((shows_progress_bar(export) || option_is_set(ctx, "--progress")) && *export->pattern == 0 &&
        export->state.since_revision == 0 &&
        strongroom_get(ctx->client, text_of(&export->begin), &options, command_result(ctx)) ==
            STRONGROOM_OK) {
        export->progress.total = ctx->result->count;
    }
}

static void show_progress(struct range_export *export)
{
    const struct export_state *state = &export->state;
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (!option_is_set(export->ctx, "--progress")) {
        if (shows_progress_bar(export)) {
            progress_add(&export->progress, state->records - export->progress.done);
        }
    } else if (export->reported_ms == 0 || now_ms - export->reported_ms >= REPORT_PERIOD_MS) {
        char total[32] = "";
        if (export->progress.total > 0) {
            snprintf(total, sizeof(total), " of %" PRId64, export->progress.total);
        }
        fprintf(stderr, "revision %lld: %lld%s records%s\n", state->revision, state->records, total,
                state->pass == PASS_RECORDS ? "" : "; checking for erasures");
        export->reported_ms = now_ms;
    }
}

static bool has_write_error(const struct range_export *export)
{
    return ferror(export->out) || (export->rest != NULL && ferror(export->rest));
}

/* Passes on what a page of @pass has written, and saves the resume point if that is due. */
static int finish_page(struct range_export *export, json_int_t pass, uint64_t *due_ms)
{
    (void)fflush(export->out);
    /* The last two passes have no resume points, so that a resumed export repeats them. It would
     * otherwise miss the erasures during the interruption. */
    if (export->save_resume_point == NULL || pass >= PASS_RECHECK) {
        return EXIT_DONE;
    }
    if (export->state.pass == pass && sr_clock_monotonic_ms() < *due_ms) {
        /* The disk writes meanwhile, so that the next sync has little to wait for. */
        (void)sync_file_range(fileno(export->out), 0, 0, SYNC_FILE_RANGE_WRITE);
        return EXIT_DONE;
    }
    *due_ms = sr_clock_monotonic_ms() + RESUME_PERIOD_MS;
    return save_resume_point(export);
}

int export_run(struct range_export *export)
{
    struct export_state *state = &export->state;
    struct page_ahead ahead = {0};
    int64_t limit = 0;
    uint64_t due_ms = 0;
    int code = EXIT_DONE;
    count_records(export);
    while (code == EXIT_DONE && state->pass != PASS_DONE && !has_write_error(export)) {
        json_int_t pass = state->pass;
        show_progress(export);
        code = export_page(export, &limit, &ahead);
        code = code == EXIT_DONE ? finish_page(export, pass, &due_ms) : code;
    }
    /* After a failure, a call can still point to `ahead`. */
    SR_AUTO(page_close) struct page unused = {0};
    (void)strongroom_cancel(export->ctx->client, AHEAD_CALL_ID);
    take_page_ahead(export, &ahead, &unused);
    progress_clear();
    if (code == EXIT_DONE && state->pass == PASS_DONE && export->rest != NULL) {
        output_object_to(export->rest, export_summary(export));
    }
    return code == EXIT_DONE ? save_resume_point(export) : code;
}

/* ---- Starting ---- */

static int resolve_since(struct range_export *export)
{
    struct command_context *ctx = export->ctx;
    const char *text = option_text(ctx, "--since", NULL);
    int64_t revision = 0;
    uint64_t time_ms = 0;
    if (text != NULL && !text_to_number(text, 1, INT64_MAX, &revision)) {
        if (!sr_rfc3339_parse_bound(text, false, &time_ms)) {
            return command_usage(ctx, "--since: must be a revision, a date, or a time with a zone, "
                                      "such as 2026-11-23T14:00:00Z");
        }
        Strongroom__V1__RevisionAtRequest request = STRONGROOM__V1__REVISION_AT_REQUEST__INIT;
        request.time_ms = time_ms;
        const Strongroom__V1__RevisionAtResponse *found =
            command_call(ctx, SR_METHOD_HISTORY_REVISION_AT, REMOTE_READ, &request.base);
        if (found->may_precede_takeover) {
            return output_failure(
                ctx->command, EXIT_FAILED, FULL_EXPORT_HINT,
                "--since: that time precedes a takeover, or the first write after it");
        }
        revision = found->revision;
    }
    export->state.since_revision = revision;
    return EXIT_DONE;
}

int export_begin(struct range_export *export)
{
    struct export_state *state = &export->state;
    SR_AUTO(page_close) struct page page = {0};
    int code = resolve_since(export);
    if (code != EXIT_DONE) {
        return code;
    }
    (void)command_client(export->ctx);
    state->revision = export->ctx->options.revision;
    code = read_page(export, next_request(export, KEYS, 1), &page);
    if (code != EXIT_DONE) {
        return code;
    }
    state->cluster_id = (json_int_t)page.response->header->cluster_id;
    state->revision = state->revision > 0 ? state->revision : page.response->header->revision;
    state->compact_revision = page.response->compact_revision;
    state->epoch = page.response->epoch;
    state->pass = state->since_revision > 0 ? PASS_ERASED : PASS_RECORDS;
    return EXIT_DONE;
}

int export_resume(struct range_export *export)
{
    struct command_context *ctx = export->ctx;
    struct strongroom *client = command_client(ctx);
    if (strongroom_get_status(client, NULL, command_result(ctx)) != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    /* Another cluster can have the same revision with other records. From here on, the library
     * rejects a change of the cluster. */
    uint64_t began_in = (uint64_t) export->state.cluster_id;
    return ctx->result->status->cluster_id == began_in
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED,
                                "check the endpoints. After a takeover, discard the output, and "
                                "start a new export",
                                "the export began in cluster %016" PRIx64
                                ", but this is cluster %016" PRIx64 ", which has another history",
                                began_in, ctx->result->status->cluster_id);
}
