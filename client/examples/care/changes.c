/* SPDX-License-Identifier: Apache-2.0
 *
 * Streams a watch to the page as server-sent events. An event's ID is its revision, so a browser
 * can reconnect to any instance without missing an event.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "care.h"

#define QUIET_MS_MAX 15000 /* only a write detects a disconnected browser */

struct event_stream {
    struct strongroom_stream *watch;
    char *text; /* the events that are being sent */
    size_t size;
    size_t sent;
    bool is_finished;
};

static void print_event(FILE *out, const struct strongroom_record *record)
{
    json_t *entry = entry_of(record);
    if (entry != NULL) {
        fprintf(out, "id: %" PRId64 "\ndata: ", record->mod_revision);
        json_dumpf(entry, out, JSON_COMPACT);
        fputs("\n\n", out);
        json_decref(entry);
    }
}

/* Waits for more events. Returns false if out of memory. */
static bool refill(struct event_stream *event_stream)
{
    free(event_stream->text);
    *event_stream = (struct event_stream){.watch = event_stream->watch};
    FILE *out = open_memstream(&event_stream->text, &event_stream->size);
    if (out == NULL) {
        return false;
    }
    const struct strongroom_options options = {.timeout_ms = QUIET_MS_MAX};
    const struct strongroom_result *result;
    enum strongroom_code code = strongroom_next(event_stream->watch, &options, &result);
    for (size_t i = 0; i < result->event_count; i++) {
        print_event(out, &result->events[i].record);
    }
    strongroom_result_free(result);
    if (code == STRONGROOM_TIMEOUT) {
        fputs(": quiet\n\n", out);
    } else if (code == STRONGROOM_COMPACTED) {
        fputs("event: compacted\ndata: read the record again\n\n", out);
    }
    event_stream->is_finished = code != STRONGROOM_OK && code != STRONGROOM_TIMEOUT;
    return fclose(out) == 0;
}

static ssize_t on_read(void *arg, uint64_t position, char *buffer, size_t capacity)
{
    struct event_stream *event_stream = arg;
    (void)position;
    while (event_stream->sent == event_stream->size) {
        if (event_stream->is_finished || !refill(event_stream)) {
            return MHD_CONTENT_READER_END_OF_STREAM;
        }
    }
    size_t size = event_stream->size - event_stream->sent < capacity
                      ? event_stream->size - event_stream->sent
                      : capacity;
    memcpy(buffer, event_stream->text + event_stream->sent, size);
    event_stream->sent += size;
    return (ssize_t)size;
}

static void on_close(void *arg)
{
    struct event_stream *event_stream = arg;
    strongroom_stream_close(event_stream->watch);
    free(event_stream->text);
    free(event_stream);
}

struct reply follow_changes(const struct person *person, int64_t revision)
{
    struct reply reply = {.status = MHD_HTTP_OK};
    struct event_stream *event_stream = calloc(1, sizeof(*event_stream));
    if (event_stream != NULL) {
        reply.response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 4096, on_read,
                                                           event_stream, on_close);
    }
    if (reply.response == NULL) {
        free(event_stream);
        return reply;
    }
    MHD_add_response_header(reply.response, "Content-Type", "text/event-stream");

    const struct strongroom_options options = {
        .flags = STRONGROOM_PREFIX, .revision = revision, .caller = &person->caller};
    const struct strongroom_result *result;
    char prefix[KEY_BYTES]; /* without the letters */
    snprintf(prefix, sizeof(prefix), "%srecord/", person->prefix);
    if (strongroom_watch(person->client, strongroom_text(prefix), &event_stream->watch, &options,
                         &result) != STRONGROOM_OK) {
        MHD_destroy_response(reply.response);
        reply = reply_failure(result);
    }
    strongroom_result_free(result);
    return reply;
}
