/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends one request for each subject, so that each is authorized and audited on its own. The
 * requests of a batch run concurrently and share commits. Those that fail are repeated one by one.
 *
 * All subjects are queried first. That checks the permissions before any change, and gives the
 * order in which each page of keys is replaced only once.
 */
#include "cli/erasure/erase_list.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/rfc3339.h"
#include "cli/erasure/erase_print.h"
#include "cli/erasure/erase_record.h"
#include "cli/util/progress.h"
#include "cli/util/text.h"
#include "proto/erasure.pb-c.h"
#include "proto/message.h"

#define FILE_BYTES_MAX ((size_t)1 << 30)
#define BATCH_SUBJECTS 32

struct item {
    struct pass *pass;
    char *subject;
    uint32_t page;
    bool is_running;
    bool is_done;
};

/* Calls one method for all subjects. */
struct pass {
    struct erase_list *list;
    struct command_context *ctx;
    enum sr_method_id method;
    const char *reason; /* unused in a query */
    FILE *review;       /* as for erase_list_query */
};

static bool is_query(const struct pass *pass)
{
    return pass->method == SR_METHOD_ERASURE_QUERY;
}

static int compare_subjects(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

int erase_list_read(struct erase_list *list, const char *path, struct sr_err *err)
{
    SR_TRY(strcmp(path, "-") == 0 ? sr_file_read_fd(STDIN_FILENO, FILE_BYTES_MAX, &list->text, err)
                                  : sr_file_read(path, FILE_BYTES_MAX, &list->text, err));
    sr_buf_append_u8(&list->text, 0);
    char *rest = (char *)list->text.data;
    if (strlen(rest) != list->text.size - 1 || rest[strspn(rest, "\r\n")] == 0) {
        return sr_err_set(err, SR_INVALID, "%s must be text with one subject on each line", path);
    }
    size_t lines = 0;
    list->subjects = sr_calloc(list->text.size / 2, sizeof(*list->subjects));
    for (char *line = strtok_r(rest, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        list->subjects[lines++] = line;
    }
    qsort(list->subjects, lines, sizeof(*list->subjects), compare_subjects);
    for (size_t i = 0; i < lines; i++) {
        if (i == 0 || strcmp(list->subjects[i], list->subjects[list->count - 1]) != 0) {
            list->subjects[list->count++] = list->subjects[i];
        }
    }
    return SR_OK;
}

static void add_due(struct erase_list *list, const Strongroom__V1__DueSubject *due)
{
    struct strongroom_bytes subject = {(const char *)due->subject.data, due->subject.len};
    SR_AUTO(sr_buf_close) struct sr_buf shown = {0};
    char time[SR_RFC3339_CHARS];
    (void)sr_rfc3339_text(due->last_write_ms, time);
    (void)text_escape(subject, false, &shown);
    bool has_date = due->retain_until[0] != 0;
    json_t *result = json_pack("{ss ss*}", "last_write", time, "retain_until",
                               has_date ? due->retain_until : NULL);
    output_result(text_to_json(result, "subject", subject), "%.*s\t%s%s%s\n", (int)shown.size,
                  shown.data, time, has_date ? "\tretained until " : "", due->retain_until);
    if (subject.size == 0 || memchr(subject.data, 0, subject.size) != NULL) {
        output_warning("this command cannot erase a subject with a NUL byte: use a library");
        return;
    }
    sr_buf_append(&list->text, subject.data, subject.size);
    sr_buf_append_u8(&list->text, 0);
    list->count++;
}

void erase_list_fetch_due(struct erase_list *list, struct command_context *ctx)
{
    Strongroom__V1__ListDueRequest request = STRONGROOM__V1__LIST_DUE_REQUEST__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    do {
        request.page_token = sr_binary_from(sr_buf_bytes(&token));
        const Strongroom__V1__ListDueResponse *page =
            command_call(ctx, SR_METHOD_ERASURE_LIST_DUE, REMOTE_READ, &request.base);
        if (list->revision == 0 && page->header != NULL) {
            list->revision = page->header->revision;
        }
        for (size_t i = 0; i < page->n_subjects; i++) {
            add_due(list, page->subjects[i]);
        }
        sr_buf_clear(&token);
        sr_buf_append(&token, page->next_page_token.data, page->next_page_token.len);
        sr_arena_reset(&ctx->remote.arena);
    } while (token.size > 0);
    list->subjects = sr_calloc(list->count + 1, sizeof(*list->subjects));
    for (size_t i = 0, at = 0; i < list->count; i++) {
        list->subjects[i] = (char *)list->text.data + at;
        at += strlen(list->subjects[i]) + 1;
    }
}

void erase_list_set(struct erase_list *list, char *subject)
{
    list->subjects = sr_calloc(1, sizeof(*list->subjects));
    list->subjects[0] = subject;
    list->count = 1;
}

void erase_list_close(struct erase_list *list)
{
    sr_buf_close(&list->text);
    sr_buf_close(&list->in_steps);
    sr_free(list->subjects);
}

static void count(struct erase_list *list, const char *subject,
                  const Strongroom__V1__EraseResponse *response)
{
    const Strongroom__ErasureEntry *entry = response->erasure;
    uint64_t records = entry != NULL              ? entry->records
                       : response->hidden != NULL ? response->hidden->records
                                                  : 0;
    uint64_t retained_until_ms = entry != NULL              ? entry->retained_until_ms
                                 : response->hidden != NULL ? response->hidden->retained_until_ms
                                                            : 0;
    Strongroom__RetainUntil own_date = entry != NULL ? entry->own_date
                                       : response->hidden != NULL
                                           ? response->hidden->own_date
                                           : STRONGROOM__RETAIN_UNTIL__NO_DATE;
    bool is_unknown = entry != NULL
                          ? entry->retention_unknown
                          : response->hidden != NULL && response->hidden->retention_unknown;
    bool is_ahead =
        retained_until_ms > sr_clock_wall_ms() || own_date == STRONGROOM__RETAIN_UNTIL__DATE_AHEAD;
    list->changed++;
    list->retained += is_ahead && !is_unknown;
    list->maybe_retained += is_ahead && is_unknown;
    if (erase_is_in_steps(response)) {
        sr_buf_append(&list->in_steps, (const void *)&subject, sizeof(subject));
    } else {
        list->hidden += entry == NULL;
    }
    list->empty += records == 0;
    list->records += records;
    if (entry != NULL && entry->number > list->last_erasure) {
        list->last_erasure = entry->number;
        list->last_subject = subject;
    }
}

static void note_state(struct item *item, const Strongroom__V1__ErasureQueryResponse *found)
{
    struct erase_list *list = item->pass->list;
    item->page = found->page;
    list->visible += found->state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__NONE;
    list->erased += found->state > STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__HIDDEN;
    list->may_read_status = found->may_read_status;
    if (found->legacy_revision > list->legacy_revision) {
        list->legacy_revision = found->legacy_revision;
    }
    if (found->request != NULL && found->request->revision > list->last_request) {
        list->last_request = found->request->revision;
    }
    if (found->request != NULL && item->pass->review != NULL) {
        progress_clear();
        erase_print_review(item->pass->review, found->request);
    }
    if (erase_is_undecided(found->record)) {
        list->last_request = found->record->revision > list->last_request ? found->record->revision
                                                                          : list->last_request;
        if (item->pass->review != NULL) {
            progress_clear();
            erase_record_review(item->pass->review, found->record);
        }
    }
}

/* Leaves @item out, warns with @why, and adds it to @counter. */
static void omit(struct item *item, const char *why, size_t *counter)
{
    SR_AUTO(sr_buf_close) struct sr_buf shown = {0};
    (void)text_escape(strongroom_text(item->subject), false, &shown);
    progress_clear();
    output_warning("%.*s %s", (int)shown.size, shown.data, why);
    (*counter)++;
    item->is_done = true;
}

/* Takes the outcome of @item: a @response, or else an @error. */
static void finish(struct item *item, const void *response, enum sr_api_error error)
{
    /* These stay true when the command is repeated, or are true of a new subject each time.
     * Stopping here would keep every run from the later subjects. */
    if (response == NULL && error == SR_API_SUBJECT_TOO_LARGE) {
        omit(item, "has too many records to check", &item->pass->list->too_large);
        return;
    }
    if (response == NULL && error == SR_API_SUBJECT_HELD) {
        omit(item,
             item->pass->method == SR_METHOD_ERASURE_ERASE
                 ? "is under a legal hold: `strongroom pending list` shows the suspended requests"
                 : "is under a legal hold",
             &item->pass->list->blocked);
        return;
    }
    if (response == NULL && error == SR_API_SUBJECT_CHANGED &&
        item->pass->method != SR_METHOD_ERASURE_ERASE) {
        omit(item, "has changed since it was listed", &item->pass->list->blocked);
        return;
    }
    if (response == NULL && error == SR_API_ERASURE_PENDING) {
        item->pass->list->undecided++;
        item->is_done = true;
        return;
    }
    item->is_done = response != NULL || error == SR_API_SUBJECT_NOT_HIDDEN;
    if (response == NULL) {
        item->pass->list->skipped += item->is_done;
    } else if (is_query(item->pass)) {
        note_state(item, response);
    } else {
        count(item->pass->list, item->subject, response);
    }
}

union request {
    Strongroom__V1__ErasureQueryRequest query;
    Strongroom__V1__EraseRequest change;
};

/* Builds the request for @item in @storage, and returns it. */
static const ProtobufCMessage *request_of(const struct item *item, union request *storage)
{
    const struct pass *pass = item->pass;
    ProtobufCBinaryData subject = sr_binary_from(sr_bytes_of(item->subject));
    if (is_query(pass)) {
        strongroom__v1__erasure_query_request__init(&storage->query);
        storage->query.subject = subject;
        return &storage->query.base;
    }
    strongroom__v1__erase_request__init(&storage->change);
    storage->change.subject = subject;
    storage->change.reason = sr_unconst(pass->reason);
    storage->change.unchanged_since = pass->list->revision;
    storage->change.reference =
        sr_unconst(pass->list->reference != NULL ? pass->list->reference : "");
    return &storage->change.base;
}

static void on_response(void *arg, const struct strongroom_result *result)
{
    struct item *item = arg;
    const void *response = NULL;
    if (result->code == STRONGROOM_OK) {
        response = sr_message_unpack(
            sr_method(item->pass->method)->response, &item->pass->ctx->remote.arena,
            (const uint8_t *)result->packed.data, result->packed.size, NULL);
    }
    item->is_running = false;
    finish(item, response, sr_api_error_of_name(result->reason));
}

static void send_together(struct pass *pass, struct item *items, size_t size)
{
    struct strongroom *client = command_client(pass->ctx);
    for (size_t i = 0; i < size; i++) {
        items[i] = (struct item){pass, items[i].subject, .is_running = true};
        struct strongroom_options options = {.done = on_response, .arg = &items[i]};
        union request storage;
        const ProtobufCMessage *request = request_of(&items[i], &storage);
        sr_check(request->descriptor == sr_method(pass->method)->request);
        SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
        sr_message_append(&packed, request);
        if (strongroom_call(client, sr_method(pass->method)->path, text_of(&packed), &options,
                            command_result(pass->ctx)) != STRONGROOM_OK) {
            items[i].is_running = false;
        }
    }
    strongroom_dispatch(client);
    for (size_t i = 0; i < size; i++) {
        while (items[i].is_running) {
            command_poll(pass->ctx, -1, -1);
        }
    }
}

static bool send_alone(const struct pass *pass, struct item *item)
{
    struct command_context *ctx = pass->ctx;
    union request storage;
    const void *response =
        sr_remote_call(&ctx->remote, pass->method, is_query(pass) ? REMOTE_READ : REMOTE_IDEMPOTENT,
                       request_of(item, &storage), NULL, &ctx->err);
    finish(item, response, sr_remote_error(&ctx->remote));
    return item->is_done;
}

/* Prints the failure of the call for @subject, and returns the exit code. */
static int fail_at(const struct pass *pass, const char *subject)
{
    const struct erase_list *list = pass->list;
    struct command_context *ctx = pass->ctx;
    if (sr_remote_error(&ctx->remote) == SR_API_NOT_A_SUBJECT) {
        return output_failure(
            ctx->command, EXIT_USAGE,
            "`strongroom erase status` prints the patterns. A subject ends with a slash",
            "no pattern matches the subject %s", subject);
    }
    if (list->count > 1) {
        output_warning(
            "stopped at %s, after %zu of %zu subjects. Fix the cause, and run the command again",
            subject, list->changed + list->skipped + list->undecided, list->count);
    }
    return sr_remote_fail(&ctx->remote, &ctx->err);
}

static int send_all(struct pass *pass, struct item *items)
{
    const struct erase_list *list = pass->list;
    for (size_t i = 0; i < list->count; i++) {
        if (list->count > 1 && i % BATCH_SUBJECTS == 0) {
            size_t left = list->count - i;
            progress_show("%s %zu of %zu subjects", is_query(pass) ? "checked" : "changed", i,
                          list->count);
            sr_arena_reset(&pass->ctx->remote.arena);
            send_together(pass, &items[i], left < BATCH_SUBJECTS ? left : BATCH_SUBJECTS);
        }
        if (!items[i].is_done && !send_alone(pass, &items[i])) {
            return fail_at(pass, items[i].subject);
        }
    }
    progress_clear();
    return EXIT_DONE;
}

static int compare_items(const void *one, const void *other)
{
    const struct item *a = one;
    const struct item *b = other;
    return a->page != b->page ? (a->page > b->page) - (a->page < b->page)
                              : strcmp(a->subject, b->subject);
}

/* Returns an item for each subject. The caller frees them. */
static struct item *items_of(struct pass *pass)
{
    struct item *items = sr_calloc(pass->list->count, sizeof(*items));
    for (size_t i = 0; i < pass->list->count; i++) {
        items[i] = (struct item){.pass = pass, .subject = pass->list->subjects[i]};
    }
    return items;
}

int erase_list_query(struct erase_list *list, struct command_context *ctx, FILE *review)
{
    struct pass query = {
        .list = list, .ctx = ctx, .method = SR_METHOD_ERASURE_QUERY, .review = review};
    SR_AUTO_PTR(sr_free) struct item *items = items_of(&query);
    int code = send_all(&query, items);
    qsort(items, list->count, sizeof(*items), compare_items);
    for (size_t i = 0; i < list->count; i++) {
        list->subjects[i] = items[i].subject;
    }
    return code;
}

int erase_list_send(struct erase_list *list, struct command_context *ctx, enum sr_method_id method,
                    const char *reason)
{
    struct pass change = {.list = list, .ctx = ctx, .method = method, .reason = reason};
    SR_AUTO_PTR(sr_free) struct item *items = items_of(&change);
    return send_all(&change, items);
}
