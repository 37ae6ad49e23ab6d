/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends one request for each subject, so that each is authorized and audited on its own. The
 * requests of a batch run concurrently and share commits. Those that fail are repeated one by one.
 */
#include "client/cli/erasure/erase_list.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "client/cli/util/progress.h"
#include "client/cli/util/text.h"
#include "proto/erasure.pb-c.h"
#include "proto/message.h"

#define FILE_BYTES_MAX ((size_t)1 << 30)
#define BATCH_SUBJECTS 32

struct item {
    struct erase_list *list;
    Strongroom__V1__EraseRequest request;
    bool is_running;
    bool is_done;
};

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

void erase_list_close(struct erase_list *list)
{
    sr_buf_close(&list->text);
    sr_free(list->subjects);
}

/* Counts the outcome of @item: a @response, or else the text of an @error. */
static void count(struct item *item, const Strongroom__V1__EraseResponse *response,
                  const char *error)
{
    struct erase_list *list = item->list;
    if (response == NULL) {
        item->is_done =
            error != NULL && strstr(error, sr_api_error_text(SR_API_SUBJECT_NOT_HIDDEN) +
                                               strlen("strongroom: ")) != NULL;
        list->skipped += item->is_done;
        return;
    }
    const Strongroom__ErasureEntry *entry = response->erasure;
    uint64_t records = entry != NULL              ? entry->records
                       : response->hidden != NULL ? response->hidden->records
                                                  : 0;
    item->is_done = true;
    list->changed++;
    list->hidden += entry == NULL;
    list->empty += records == 0;
    list->records += records;
    list->key_epoch = response->key_epoch > list->key_epoch ? response->key_epoch : list->key_epoch;
    if (entry != NULL && entry->number > list->last_erasure) {
        list->last_erasure = entry->number;
    }
}

static void on_response(void *arg, const struct strongroom_result *result)
{
    struct item *item = arg;
    Strongroom__V1__EraseResponse *response =
        result->code != STRONGROOM_OK
            ? NULL
            : strongroom__v1__erase_response__unpack(NULL, result->packed.size,
                                                     (const uint8_t *)result->packed.data);
    item->is_running = false;
    count(item, response, result->message);
    sr_message_free(response);
}

static void send_together(struct command_context *ctx, const char *method, struct item *items,
                          size_t size)
{
    struct strongroom *client = command_client(ctx);
    for (size_t i = 0; i < size; i++) {
        struct strongroom_options options = {.done = on_response, .arg = &items[i]};
        SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
        sr_message_append(&packed, &items[i].request.base);
        items[i].is_running = true;
        if (strongroom_call(client, method, text_of(&packed), &options, command_result(ctx)) !=
            STRONGROOM_OK) {
            items[i].is_running = false;
        }
    }
    strongroom_dispatch(client);
    for (size_t i = 0; i < size; i++) {
        while (items[i].is_running) {
            command_poll(ctx, -1, -1);
        }
    }
}

static bool send_alone(struct command_context *ctx, const char *method, struct item *item)
{
    sr_arena_reset(&ctx->remote.arena);
    const void *response =
        sr_remote_call(&ctx->remote, method, REMOTE_IDEMPOTENT, &item->request.base,
                       &strongroom__v1__erase_response__descriptor, NULL, &ctx->err);
    count(item, response, ctx->err.text);
    return item->is_done;
}

int erase_list_send(struct erase_list *list, struct command_context *ctx, const char *method,
                    char *reason)
{
    for (size_t first = 0; first < list->count; first += BATCH_SUBJECTS) {
        struct item items[BATCH_SUBJECTS];
        size_t size = list->count - first < BATCH_SUBJECTS ? list->count - first : BATCH_SUBJECTS;
        for (size_t i = 0; i < size; i++) {
            items[i] = (struct item){.list = list, .request = STRONGROOM__V1__ERASE_REQUEST__INIT};
            items[i].request.subject = sr_binary_from(sr_bytes_of(list->subjects[first + i]));
            items[i].request.reason = reason;
        }
        progress_show("%zu of %zu subjects", first, list->count);
        send_together(ctx, method, items, size);
        for (size_t i = 0; i < size; i++) {
            if (!items[i].is_done && !send_alone(ctx, method, &items[i])) {
                output_warning("stopped at %s, after %zu of %zu subjects. Fix the cause, and run "
                               "the command again",
                               list->subjects[first + i], list->changed + list->skipped,
                               list->count);
                return sr_remote_fail(&ctx->remote, &ctx->err);
            }
        }
    }
    return EXIT_DONE;
}
