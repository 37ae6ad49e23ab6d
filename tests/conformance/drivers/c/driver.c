/* SPDX-License-Identifier: Apache-2.0
 *
 * The conformance driver of libstrongroom. ../../README.md has the protocol.
 *
 * Each call blocks a thread of its own; the driver for Python covers the asynchronous form. Tasks
 * are never freed, because later operations refer to their clients and request IDs.
 */
#include <ctype.h>
#include <err.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <strongroom.h>

#include "load.h"

#define PIECE_BYTES 300000 /* of a blob; not a divisor of a chunk */
#define VALUES_MAX  4      /* of a lookup */

struct task {
    struct task *earlier;
    json_int_t id;
    json_t *op;
    struct strongroom *client;
    struct strongroom_bytes key, subject, value; /* from the operation */
    struct strongroom_caller caller;
    struct strongroom_options options;
    const struct strongroom_result *result; /* of the last call */
    const struct strongroom_result *next;   /* of the running call */
    struct strongroom_request_id request_id;
    pthread_t thread;
    bool has_thread;              /* until its client is closed */
    _Atomic json_int_t takeovers; /* of an `open`: how many its client has followed */
};

/* The last result is freed only after the next call, because it may own an argument of that. */
static bool take_result(struct task *task, enum strongroom_code code)
{
    strongroom_result_free(task->result);
    task->result = task->next;
    return code == STRONGROOM_OK;
}

/* Calls a function of the library with the task's options. Is true if that has succeeded. */
#define CALL(task, function, ...)                                                                  \
    take_result(task, strongroom_##function(__VA_ARGS__, &(task)->options, &(task)->next))

/* ---- Conversions ---- */

static bool is(const json_t *op, const char *name)
{
    return strcmp(text_of(op, "op"), name) == 0;
}

static struct strongroom_bytes bytes_of(const json_t *object, const char *name)
{
    return strongroom_text(text_of(object, name) != NULL ? text_of(object, name) : "");
}

/* Decodes a field from base64. @object owns the result. */
static struct strongroom_bytes decoded(json_t *object, const char *name)
{
    struct strongroom_bytes text = bytes_of(object, name);
    unsigned char *data = calloc(1, text.size + 1);
    size_t size = (size_t)EVP_DecodeBlock(data, (const unsigned char *)text.data, (int)text.size);
    size -= text.size - strcspn(text.data, "="); /* OpenSSL counts the padding */
    json_object_set_new(object, name, json_stringn_nocheck((char *)data, size));
    free(data);
    return (struct strongroom_bytes){text_of(object, name), size};
}

static json_t *base64(struct strongroom_bytes bytes)
{
    unsigned char *text = malloc(bytes.size / 3 * 4 + 5);
    EVP_EncodeBlock(text, (const unsigned char *)bytes.data, (int)bytes.size);
    json_t *string = json_string((char *)text);
    free(text);
    return string;
}

static json_t *string(struct strongroom_bytes bytes)
{
    return json_stringn(bytes.size > 0 ? bytes.data : "", bytes.size);
}

static json_t *record_json(const struct strongroom_record *record)
{
    return json_pack("{sososIsIsI}", "key", string(record->key), "value", base64(record->value),
                     "create_revision", (json_int_t)record->create_revision, "mod_revision",
                     (json_int_t)record->mod_revision, "version", (json_int_t)record->version);
}

static void append_records(json_t *list, const struct strongroom_record *records, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        json_array_append_new(list, record_json(&records[i]));
    }
}

static json_t *error_json(const struct strongroom_result *result)
{
    char kind[32] = "";
    const char *name =
        result->code == STRONGROOM_CANCELLED ? "canceled" : strongroom_code_name(result->code);
    for (size_t i = 0; name[i] != 0 && i < sizeof(kind) - 1; i++) {
        kind[i] = (char)tolower(name[i]);
    }
    json_t *details = json_object();
    for (size_t i = 0; i < result->detail_count; i++) {
        json_object_set_new(details, result->details[i].name,
                            json_string(result->details[i].value));
    }
    return json_pack("{sssssssoss}", "kind", kind, "reason", result->reason, "outcome",
                     strongroom_outcome_name(result->outcome), "details", details, "message",
                     result->message);
}

/* ---- Calls. Each returns its result, or NULL if task->result is an error. ---- */

/* Returns @body if the last call returned @code. Otherwise frees it. */
static json_t *if_code(const struct task *task, enum strongroom_code code, json_t *body)
{
    if (task->result->code != code) {
        json_decref(body);
        return NULL;
    }
    return body;
}

/* Returns the simple fields of the last result. The protocol permits those that do not apply. */
static json_t *summary(const struct task *task)
{
    static const char *const states[] = {"none", "hidden", "destroying", "complete"};
    const struct strongroom_result *result = task->result;
    struct strongroom_erasure erasure =
        result->erasure != NULL ? *result->erasure : (struct strongroom_erasure){0};
    return if_code(task, STRONGROOM_OK,
                   json_pack("{sIsIsbsssb}", "revision", (json_int_t)result->revision, "deleted",
                             (json_int_t)result->count, "pending", result->number != 0, "state",
                             states[erasure.state], "held", erasure.is_held));
}

static json_t *run_get(struct task *task)
{
    task->options.revision = number_of(task->op, "revision");
    if (CALL(task, get, task->client, task->key)) {
        return json_pack("{so}", "record", record_json(task->result->records));
    }
    return if_code(task, STRONGROOM_NOT_FOUND, json_pack("{sn}", "record"));
}

static void add_steps(struct strongroom_txn *txn, const json_t *steps)
{
    for (size_t i = 0; i < json_array_size(steps); i++) {
        json_t *step = json_array_get(steps, i);
        if (is(step, "put")) {
            strongroom_txn_put(txn, bytes_of(step, "key"), decoded(step, "value"), NULL);
        } else if (is(step, "get")) {
            strongroom_txn_get(txn, bytes_of(step, "key"), NULL);
        } else {
            strongroom_txn_delete(txn, bytes_of(step, "key"), NULL);
        }
    }
}

static json_t *run_txn(struct task *task)
{
    struct strongroom_txn *txn = strongroom_txn_new();
    const json_t *tests = json_object_get(task->op, "if");
    for (size_t i = 0; i < json_array_size(tests); i++) {
        json_t *test = json_array_get(tests, i);
        if (text_of(test, "value") != NULL) {
            strongroom_txn_if_value(txn, bytes_of(test, "key"), STRONGROOM_EQUAL,
                                    decoded(test, "value"));
        } else {
            strongroom_txn_if(txn, STRONGROOM_MOD_REVISION_OF, bytes_of(test, "key"),
                              STRONGROOM_EQUAL, number_of(test, "mod_revision"));
        }
    }
    add_steps(txn, json_object_get(task->op, "then"));
    strongroom_txn_else(txn);
    add_steps(txn, json_object_get(task->op, "else"));
    CALL(task, commit, task->client, txn);
    strongroom_txn_free(txn);
    const struct strongroom_result *result = task->result;
    json_t *records = json_array();
    for (size_t i = 0; i < result->response_count; i++) {
        append_records(records, result->responses[i].records, result->responses[i].record_count);
    }
    return if_code(task, STRONGROOM_OK,
                   json_pack("{sbsIso}", "succeeded", result->succeeded, "revision",
                             (json_int_t)result->revision, "records", records));
}

static json_t *run_list(struct task *task)
{
    struct strongroom_stream *stream;
    json_t *records = json_array();
    task->options.flags = STRONGROOM_PREFIX;
    if (CALL(task, range, task->client, bytes_of(task->op, "prefix"), &stream)) {
        task->options.flags = 0;
        while (CALL(task, next, stream)) {
            append_records(records, task->result->records, task->result->record_count);
        }
    }
    strongroom_stream_close(stream);
    return if_code(task, STRONGROOM_END, json_pack("{so}", "records", records));
}

static json_t *run_find(struct task *task)
{
    const char *values[VALUES_MAX];
    const json_t *given = json_object_get(task->op, "values");
    struct strongroom_query query = {.index = text_of(task->op, "index"), .values = values};
    for (size_t i = 0; i < json_array_size(given) && i < VALUES_MAX; i++) {
        values[query.value_count++] = json_string_value(json_array_get(given, i));
    }
    json_t *records = json_array();
    for (bool more = true; more && CALL(task, find, task->client, &query);
         more = task->result->more) {
        append_records(records, task->result->records, task->result->record_count);
        query.page_token = task->result->page_token;
    }
    return if_code(task, STRONGROOM_OK, json_pack("{so}", "records", records));
}

static json_t *run_history(struct task *task)
{
    struct strongroom_bytes token = {0};
    json_t *changes = json_array();
    for (bool more = true; more && CALL(task, history, task->client, task->key, NULL, token);
         more = task->result->more) {
        for (size_t i = 0; i < task->result->change_count; i++) {
            const struct strongroom_change *change = &task->result->changes[i];
            json_t *fields =
                json_pack("{sbssssss}", "deleted", change->is_delete, "author", change->author,
                          "on_behalf_of", change->on_behalf_of, "purpose", change->purpose);
            json_object_update_new(fields, record_json(&change->record));
            json_array_append_new(changes, fields);
        }
        token = task->result->page_token;
    }
    return if_code(task, STRONGROOM_OK, json_pack("{so}", "changes", changes));
}

static json_t *run_changes(struct task *task)
{
    static const char *const types[] = {"", "put", "delete", "hide", "restore", "erase", "purge"};
    if (!CALL(task, changes, task->client, bytes_of(task->op, "keys"),
              decoded(task->op, "position"))) {
        return NULL;
    }
    const struct strongroom_feed_page *page = task->result->feed;
    json_t *changes = json_array();
    for (size_t i = 0; i < page->change_count; i++) {
        const struct strongroom_feed_change *change = &page->changes[i];
        json_t *value =
            base64(change->version != NULL ? change->version->record.value : strongroom_text(""));
        json_array_append_new(changes,
                              json_pack("{sssIsososo}", "type", types[change->type], "revision",
                                        (json_int_t)change->revision, "key", string(change->key),
                                        "subject", string(change->subject), "value", value));
    }
    return json_pack("{sososb}", "changes", changes, "position", base64(page->position), "more",
                     task->result->more);
}

static FILE *open_file(const struct task *task, const char *mode)
{
    FILE *file = fopen(text_of(task->op, "path"), mode);
    if (file == NULL) {
        err(1, "%s", text_of(task->op, "path"));
    }
    return file;
}

static json_t *run_put_blob(struct task *task)
{
    struct strongroom_blob *blob;
    struct strongroom_upload upload = {.media_type = text_of(task->op, "media_type")};
    char buffer[PIECE_BYTES];
    struct strongroom_bytes piece = {buffer, 0};
    FILE *file = open_file(task, "rb");
    bool is_ok = CALL(task, blob_create, task->client, task->key, &upload, &blob);
    while (is_ok && (piece.size = fread(buffer, 1, sizeof(buffer), file)) > 0) {
        is_ok = CALL(task, blob_write, blob, piece);
    }
    if (is_ok) {
        CALL(task, blob_commit, blob);
    }
    fclose(file);
    strongroom_blob_close(blob);
    return summary(task);
}

static json_t *run_get_blob(struct task *task)
{
    struct strongroom_blob *blob;
    json_t *info = NULL;
    FILE *file = open_file(task, "wb");
    if (CALL(task, blob_open, task->client, task->key, &blob)) {
        info = json_pack("{sIss}", "size", (json_int_t)task->result->blob->size, "media_type",
                         task->result->blob->media_type);
        while (CALL(task, blob_read, blob, ftell(file), PIECE_BYTES) &&
               task->result->data.size > 0) {
            fwrite(task->result->data.data, 1, task->result->data.size, file);
        }
    }
    fclose(file);
    strongroom_blob_close(blob);
    return if_code(task, STRONGROOM_OK, info);
}

static void call_for_load(void *arg, size_t number, const char *key)
{
    (void)number;
    const struct task *task = arg;
    const struct strongroom_result *result;
    if (strcmp(text_of(task->op, "call"), "get") == 0) {
        strongroom_get(task->client, strongroom_text(key), &task->options, &result);
    } else {
        strongroom_put(task->client, strongroom_text(key), task->value, &task->options, &result);
    }
    if (result->code != STRONGROOM_OK) {
        errx(1, "%s", result->message);
    }
    strongroom_result_free(result);
}

static json_t *run_load(struct task *task)
{
    return load_measure(task->op, call_for_load, task);
}

/* The operations that are one call with a simple result. */
static json_t *run_simple(struct task *task)
{
    const json_t *op = task->op;
    const char *reason = text_of(op, "reason");
    if (is(op, "put")) {
        CALL(task, put, task->client, task->key, task->value);
    } else if (is(op, "delete")) {
        task->options.flags = json_is_true(json_object_get(op, "prefix")) ? STRONGROOM_PREFIX : 0;
        CALL(task, delete, task->client, task->key);
    } else if (is(op, "erase")) {
        CALL(task, erase, task->client, task->subject, reason);
    } else if (is(op, "cancel_erasure")) {
        CALL(task, erase_cancel, task->client, task->subject, reason);
    } else if (is(op, "erasure")) {
        CALL(task, erase_query, task->client, task->subject);
    } else if (is(op, "hold")) {
        CALL(task, hold, task->client, task->subject, text_of(op, "case"), reason);
    } else if (is(op, "release_hold")) {
        CALL(task, hold_release, task->client, task->subject, text_of(op, "case"), reason);
    } else {
        errx(1, "unknown operation: %s", text_of(op, "op"));
    }
    return summary(task);
}

/* ---- Tasks ---- */

static void finish(struct task *task, json_t *result)
{
    json_t *error = NULL;
    if (result == NULL) {
        task->request_id = task->result->request_id;
        error = error_json(task->result);
    }
    strongroom_result_free(task->result);
    operation_respond(task->op, result != NULL ? "result" : "error",
                      result != NULL ? result : error);
}

static void *run(void *arg)
{
    static const struct {
        const char *name;
        json_t *(*run)(struct task *task);
    } calls[] = {{"get", run_get},           {"txn", run_txn},           {"list", run_list},
                 {"find", run_find},         {"history", run_history},   {"changes", run_changes},
                 {"put_blob", run_put_blob}, {"get_blob", run_get_blob}, {"load", run_load},
                 {NULL, run_simple}};
    struct task *task = arg;
    size_t i = 0;
    while (calls[i].name != NULL && !is(task->op, calls[i].name)) {
        i++;
    }
    finish(task, calls[i].run(task));
    return NULL;
}

static struct task *earlier_task(struct task *task, json_int_t id)
{
    while (task->id != id) {
        task = task->earlier;
    }
    return task;
}

static void count_takeover(void *opener, const struct strongroom_result *result)
{
    (void)result;
    ((struct task *)opener)->takeovers++;
}

static void open_client(struct task *task)
{
    const json_t *op = task->op;
    const json_t *urls = json_object_get(op, "endpoints");
    char endpoints[1024] = "";
    for (size_t i = 0; i < json_array_size(urls); i++) {
        size_t used = strlen(endpoints);
        snprintf(endpoints + used, sizeof(endpoints) - used, "%s%s", i > 0 ? "," : "",
                 json_string_value(json_array_get(urls, i)));
    }
    bool no_follow = json_is_true(json_object_get(op, "no_follow"));
    struct strongroom_config config = {.endpoints = endpoints,
                                       .ca = text_of(op, "ca"),
                                       .certificate = text_of(op, "certificate"),
                                       .private_key = text_of(op, "private_key"),
                                       .user = text_of(op, "user"),
                                       .password = text_of(op, "password"),
                                       .only_endpoints =
                                           !json_is_true(json_object_get(op, "discover")),
                                       .no_follow = no_follow,
                                       .on_promoted = no_follow ? NULL : count_takeover,
                                       .on_promoted_arg = task};
    strongroom_open(&config, &task->client, &task->result);
    finish(task, summary(task));
}

static void start_call(struct task *task)
{
    json_t *op = task->op;
    task->key = bytes_of(op, "key");
    task->subject = bytes_of(op, "subject");
    task->value = decoded(op, "value");
    task->caller = (struct strongroom_caller){.on_behalf_of = text_of(op, "on_behalf_of"),
                                              .purpose = text_of(op, "purpose")};
    task->options = (struct strongroom_options){.timeout_ms = (uint32_t)number_of(op, "timeout_ms"),
                                                .caller = &task->caller,
                                                .cancel_id = (uint64_t)task->id};
    if (number_of(op, "repeat") != 0) {
        task->options.repeat = &earlier_task(task, number_of(op, "repeat"))->request_id;
    }
    task->has_thread = true;
    if (pthread_create(&task->thread, NULL, run, task) != 0) {
        errx(1, "cannot start a thread");
    }
}

/* No other thread may use a client that is being closed. */
static void close_client(struct task *task)
{
    strongroom_shutdown(task->client);
    for (struct task *call = task->earlier; call != NULL; call = call->earlier) {
        if (call->has_thread && call->client == task->client) {
            pthread_join(call->thread, NULL);
            call->has_thread = false;
        }
    }
    strongroom_close(task->client);
    finish(task, json_object());
}

int main(void)
{
    json_t *openers = json_object(); /* by the name of a client: the ID of its `open` */
    struct task *last = NULL;
    for (json_t *op; (op = operation_read()) != NULL;) {
        struct task *task = malloc(sizeof(*task));
        *task = (struct task){.earlier = last, .id = number_of(op, "id"), .op = op};
        last = task;
        if (is(op, "open")) {
            json_object_set_new(openers, text_of(op, "client"), json_integer(task->id));
            open_client(task);
        } else if (is(op, "cancel")) {
            const struct task *target = earlier_task(task, number_of(op, "target"));
            strongroom_cancel(target->client, (uint64_t)target->id);
            finish(task, json_object());
        } else {
            const struct task *opener =
                earlier_task(task, number_of(openers, text_of(op, "client")));
            task->client = opener->client;
            if (is(op, "takeovers")) {
                finish(task, json_pack("{sI}", "count", (json_int_t)opener->takeovers));
            } else if (is(op, "close")) {
                close_client(task);
            } else {
                start_call(task);
            }
        }
    }
    return 0;
}
