/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the events, renewals, and keys in stream responses. Messages are scanned rather than
 * unpacked, because the load generator must not be the bottleneck.
 */
#include <stdio.h>

#include "base/clock.h"
#include "tests/bench/load.h"

struct load_counts load_counts;

/* Field numbers of WatchResponse, LeaseKeepAliveResponse, and RangeResponse. */
enum { CREATED = 3, CANCELED = 4, EVENTS = 11, TTL = 3, KVS = 2 };

/* Returns the number of the next field of @message, or 0. *ret has its content, if it has a length.
 */
static unsigned next_field(struct sr_reader *message, struct sr_bytes *ret)
{
    uint8_t tag = sr_read_u8(message);
    uint64_t value = 0;
    uint8_t byte = 0x80;
    for (unsigned shift = 0; byte >= 0x80 && shift < 64; shift += 7) {
        byte = sr_read_u8(message);
        value |= (uint64_t)(byte & 0x7f) << shift;
    }
    *ret = (tag & 7) == 2 ? sr_read_bytes(message, (size_t)value) : (struct sr_bytes){0};
    return message->failed ? 0 : tag >> 3;
}

static uint64_t count_fields(struct sr_reader message, unsigned wanted)
{
    struct sr_bytes content;
    uint64_t count = 0;
    for (unsigned number; (number = next_field(&message, &content)) != 0;) {
        count += number == wanted;
    }
    return count;
}

/* An event ends with its value, and a value with the time of its put. */
static void take_events(const struct load_options *options, struct sr_reader message,
                        uint64_t now_ns)
{
    struct sr_bytes event;
    for (unsigned number; (number = next_field(&message, &event)) != 0;) {
        load_counts.bad += number == CANCELED;
        if (number == CREATED &&
            ++load_counts.watchers == (uint64_t)options->clients * options->per_call) {
            puts("watching");
            fflush(stdout);
        }
        if (number == EVENTS && event.size >= 8) {
            uint64_t put_ns = sr_get_u64(event.data + event.size - 8);
            load_counts.good++;
            load_histogram_add(&load_counts.deliveries, put_ns < now_ns ? now_ns - put_ns : 0);
        }
    }
}

static void take_renewal(struct load_client *client, struct sr_reader message)
{
    bool lives = count_fields(message, TTL) == 1;
    load_counts.good += lives;
    load_counts.bad += !lives;
    sr_buf_consume(&client->request.message, client->sent);
    client->sent = 0;
    load_append_renewal(&client->request.message);
}

static void take_keys(struct sr_reader message)
{
    struct sr_bytes range;
    (void)next_field(&message, &range);
    load_counts.good += count_fields(sr_reader_of(range.data, range.size), KVS);
}

void load_stream_take(const struct load_options *options, struct load_client *client,
                      struct sr_bytes bytes)
{
    struct sr_buf *all = &client->message;
    uint64_t now_ns = sr_clock_monotonic_ns();
    sr_buf_append(all, bytes.data, bytes.size);
    size_t at = 0;
    while (all->size - at >= 5 && all->size - at - 5 >= sr_get_u32(all->data + at + 1)) {
        struct sr_reader message = sr_reader_of(all->data + at + 5, sr_get_u32(all->data + at + 1));
        at += 5 + sr_reader_left(&message);
        if (options->op == LOAD_WATCH) {
            take_events(options, message, now_ns);
        } else if (options->op == LOAD_RENEW) {
            take_renewal(client, message);
        } else {
            take_keys(message);
        }
    }
    if (at > 0) {
        sr_buf_consume(all, at);
    }
}
