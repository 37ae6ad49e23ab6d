/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the client library's response handling. The first byte selects a call. Each request that
 * the library queues then gets the next message of the input: one size byte and the content. No
 * network is used, since nghttp2 is fuzzed upstream.
 */
#include <string.h>

#include "client/lib/rpc/endpoint.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct strongroom_stream *stream;
static int under_way;
static volatile size_t sink;

static void read_records(const struct strongroom_record *records, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        sink += strnlen(records[i].key.data, records[i].key.size) +
                strnlen(records[i].value.data, records[i].value.size);
    }
}

static void on_done(void *arg, const struct strongroom_result *result)
{
    (void)arg;
    under_way--;
    sink += strlen(result->message) + strlen(result->hint);
    read_records(result->records, result->record_count);
    for (size_t i = 0; i < result->response_count; i++) {
        read_records(result->responses[i].records, result->responses[i].record_count);
    }
    for (size_t i = 0; i < result->event_count; i++) {
        read_records(&result->events[i].record, 1);
    }
    if (stream != NULL && result->code == STRONGROOM_OK) {
        under_way += strongroom_next(stream, &(struct strongroom_options){.done = on_done}, NULL) ==
                     STRONGROOM_OK;
    }
}

static enum strongroom_code begin_call(struct strongroom *client, uint8_t choice)
{
    static const struct strongroom_lock lock = {.token = 1, .key_size = 1};
    const struct strongroom_options options = {.done = on_done};
    /* Only some calls accept a fence. */
    const struct strongroom_options fenced = {.done = on_done,
                                              .fence = choice >= 128 ? &lock : NULL};
    struct strongroom_bytes key = strongroom_text("k");
    switch (choice % 12) {
    case 0:
        return strongroom_get(client, key, &fenced, NULL);
    case 1:
        return strongroom_put(client, key, key, &fenced, NULL);
    case 2:
        return strongroom_delete(client, key, &fenced, NULL);
    case 3:
        return strongroom_range(client, key, &stream, &options, NULL);
    case 4:
        return strongroom_watch(client, key, &stream, &options, NULL);
    case 5:
        return strongroom_lease_info(client, 1, &options, NULL);
    case 6:
        return strongroom_acquire(client, key, 1, &options, NULL);
    case 7:
        return strongroom_observe(client, key, 0, &options, NULL);
    case 8:
        return strongroom_journal_append(client, key, key, &fenced, NULL);
    case 9:
        return strongroom_counter_add(client, key, 1, &fenced, NULL);
    case 10:
        return strongroom_get_members(client, &options, NULL);
    default:
        return strongroom_get_status(client, &options, NULL);
    }
}

/* Returns false if no request is pending. Without an endpoint, all pending requests are in the
 * delayed queue. */
static bool respond(struct strongroom *client, struct sr_bytes message)
{
    do {
        strongroom_dispatch(client);
    } while (!sr_list_is_empty(&client->completions));
    if (sr_list_is_empty(&client->delayed)) {
        return false;
    }
    struct call *call = call_of(client->delayed.next);
    sr_buf_clear(&call->response_buf);
    sr_buf_append_u8(call->input, 0);
    sr_buf_append_u32(call->input, (uint32_t)message.size);
    sr_buf_append(call->input, message.data, message.size);
    call->attempt.sent_ms = client->now_ms;
    call_finish(call);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct strongroom *client;
    if (client == NULL) {
        const struct strongroom_config config = {.endpoints = "http://127.0.0.1:1",
                                                 .own_loop = true};
        sr_check(strongroom_open(&config, &client, NULL) == STRONGROOM_OK);
        endpoint_remove(client, 0);
    }
    struct sr_reader input = sr_reader_of(data, size);
    sr_check(begin_call(client, sr_read_u8(&input)) == STRONGROOM_OK);
    under_way++;
    while (!input.failed && respond(client, sr_read_bytes(&input, sr_read_u8(&input)))) {
    }
    strongroom_shutdown(client);
    strongroom_stream_close(stream);
    stream = NULL;
    while (respond(client, (struct sr_bytes){0})) {
    }
    sr_check(under_way == 0 && client->references == 1);
    client->is_shut_down = false;
    return 0;
}
