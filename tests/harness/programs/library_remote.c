/* SPDX-License-Identifier: Apache-2.0
 *
 * A libstrongroom client controlled by client.py. Each input line is a call in JSON, and each
 * output line is its result. It holds at most one stream, one lock, and one upload.
 */
#include <jansson.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strongroom.h>

#include "base/check.h"
#include "base/clock.h"

static struct strongroom *client;
static struct strongroom_stream *stream;
static struct strongroom_lock lock;
static struct strongroom_blob *blob;
static json_t *request;
static atomic_int replacements;

static const char *text(const char *name)
{
    return json_string_value(json_object_get(request, name));
}

static struct strongroom_bytes bytes(const char *name)
{
    return strongroom_text(text(name) != NULL ? text(name) : "");
}

static int64_t number(const char *name)
{
    const json_t *value = json_object_get(request, name);
    return json_is_true(value) ? 1 : json_integer_value(value);
}

static bool is(const char *call)
{
    return strcmp(text("call"), call) == 0;
}

static void on_replaced(void *arg, const struct strongroom_result *result)
{
    sr_check(result->code == STRONGROOM_REPLACED);
    atomic_fetch_add((atomic_int *)arg, 1);
}

static void open_client(const struct strongroom_result **ret)
{
    struct strongroom_config config = {
        .endpoints = text("endpoints"),
        .ca = text("ca"),
        .certificate = text("certificate"),
        .private_key = text("private_key"),
        .user = text("user"),
        .password = text("password"),
        .zone = text("zone"),
        .timeout_ms = (uint32_t)number("timeout_ms"),
        .silence_ms = (uint32_t)number("silence_ms"),
        .only_endpoints = number("only_endpoints"),
        .on_replaced = number("follows") ? on_replaced : NULL,
        .on_replaced_arg = &replacements,
        .region = text("region"),
        .on_promoted = number("follows_successor") ? on_replaced : NULL,
        .on_promoted_arg = &replacements,
        .no_follow = number("no_follow"),
    };
    strongroom_open(&config, &client, ret);
}

static void call(const struct strongroom_options *options, const struct strongroom_result **ret)
{
    struct strongroom_bytes key = bytes("key");
    if (is("open")) {
        open_client(ret);
    } else if (is("get")) {
        strongroom_get(client, key, options, ret);
    } else if (is("put")) {
        strongroom_put(client, key, bytes("value"), options, ret);
    } else if (is("delete")) {
        strongroom_delete(client, key, options, ret);
    } else if (is("counter_add")) {
        strongroom_counter_add(client, key, 1, options, ret);
    } else if (is("journal_append")) {
        strongroom_journal_append(client, key, bytes("value"), options, ret);
    } else if (is("range") || is("watch")) {
        strongroom_stream_close(stream);
        (is("range") ? strongroom_range : strongroom_watch)(client, key, &stream, options, ret);
    } else if (is("next")) {
        strongroom_next(stream, options, ret);
    } else if (is("lease_grant")) {
        strongroom_lease_grant(client, number("ttl"), options, ret);
    } else if (is("lease_wait")) {
        strongroom_lease_wait(client, number("id"), options, ret);
    } else if (is("acquire")) {
        if (strongroom_acquire(client, key, number("ttl"), options, ret) == STRONGROOM_OK) {
            lock = *(*ret)->lock;
        }
    } else if (is("release")) {
        strongroom_release(client, &lock, options, ret);
    } else if (is("blob_create")) {
        strongroom_blob_close(blob);
        strongroom_blob_create(client, key,
                               &(struct strongroom_upload){.ttl_seconds = number("ttl")}, &blob,
                               options, ret);
    } else if (is("blob_write")) {
        strongroom_blob_write(blob, bytes("value"), options, ret);
    } else if (is("blob_commit")) {
        strongroom_blob_commit(blob, options, ret);
    } else if (is("members")) {
        strongroom_get_members(client, options, ret);
    } else {
        sr_check(is("status"));
        strongroom_get_status(client, options, ret);
    }
}

/* Null for what is not UTF-8. */
static json_t *string(struct strongroom_bytes from)
{
    json_t *made = json_stringn(from.size > 0 ? from.data : "", from.size);
    return made != NULL ? made : json_null();
}

static void add_record(json_t *list, const struct strongroom_record *record)
{
    json_array_append_new(list,
                          json_pack("{so so sI}", "key", string(record->key), "value",
                                    string(record->value), "version", (json_int_t)record->version));
}

static json_t *describe(const struct strongroom_result *result)
{
    json_t *records = json_array();
    json_t *id = json_array();
    for (size_t i = 0; i < result->record_count; i++) {
        add_record(records, &result->records[i]);
    }
    for (size_t i = 0; i < result->event_count; i++) {
        add_record(records, &result->events[i].record);
    }
    for (size_t i = 0; i < sizeof result->request_id.bytes; i++) {
        json_array_append_new(id, json_integer(result->request_id.bytes[i]));
    }
    return json_pack("{ss so ss ss so so sI sI sI sI sb}", "code",
                     strongroom_code_name(result->code), "message",
                     string(strongroom_text(result->message)), "endpoint", result->endpoint, "hint",
                     result->hint, "records", records, "request_id", id, "revision",
                     (json_int_t)result->revision, "number", (json_int_t)result->number, "count",
                     (json_int_t)result->count, "lease",
                     (json_int_t)(result->lock != NULL ? result->lock->lease : result->lease),
                     "exactly_once", result->status != NULL && result->status->exactly_once);
}

static json_t *respond(void)
{
    if (is("heap")) {
        struct mallinfo2 heap = mallinfo2();
        return json_pack("{ss sI}", "code", "OK", "number",
                         (json_int_t)(heap.uordblks + heap.hblkhd));
    }
    if (is("replacements")) {
        return json_pack("{ss si}", "code", "OK", "number", atomic_load(&replacements));
    }
    if (is("set_password")) {
        return json_pack("{ss}", "code",
                         strongroom_code_name(strongroom_set_password(client, text("password"))));
    }
    const json_t *repeat = json_object_get(request, "repeat");
    struct strongroom_request_id id;
    for (size_t i = 0; i < sizeof id.bytes; i++) {
        id.bytes[i] = (uint8_t)json_integer_value(json_array_get(repeat, i));
    }
    const struct strongroom_caller caller = {.on_behalf_of = text("on_behalf_of"),
                                             .purpose = text("purpose")};
    struct strongroom_options options = {
        .caller = caller.on_behalf_of != NULL ? &caller : NULL,
        .timeout_ms = (uint32_t)number("timeout_ms"),
        .flags = (uint32_t)number("flags"),
        .revision = number("revision"),
        .limit = number("limit"),
        .lease = number("lease"),
        .fence = number("fence") ? &lock : NULL,
        .repeat = repeat != NULL ? &id : NULL,
    };
    const struct strongroom_result *result = NULL;
    uint64_t begun_ns = sr_clock_monotonic_ns();
    call(&options, &result);
    double took_ms = (double)(sr_clock_monotonic_ns() - begun_ns) / 1e6;
    json_t *described = describe(result);
    json_object_set_new(described, "took_ms", json_real(took_ms));
    strongroom_result_free(result);
    return described;
}

int main(void)
{
    while ((request = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL)) != NULL) {
        json_t *response = respond();
        sr_check(json_dumpf(response, stdout, 0) == 0);
        puts("");
        fflush(stdout);
        json_decref(response);
        json_decref(request);
    }
    strongroom_stream_close(stream);
    strongroom_blob_close(blob);
    strongroom_close(client);
    return 0;
}
