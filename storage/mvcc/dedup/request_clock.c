/* SPDX-License-Identifier: Apache-2.0
 *
 * Advances the deduplication clock from command timestamps and takes a sample every 30 seconds.
 * When a sample is old enough, all request IDs before it expire.
 *
 * A request ID keeps a retried write from being executed twice. All members must forget it at
 * the same log entry, so this clock depends only on the commands, and never on local time. Each
 * timestamp comes from the node that received the command, and may be wrong. An ID that expires
 * late only takes memory, whereas one that expires early breaks the guarantee, so the clock
 * prefers to run slow.
 *
 * IDs are numbered in order. A sample records the next number at some time, which saves a
 * timestamp for each ID.
 */
#include "storage/mvcc/dedup/request_clock.h"

#include <string.h>

#include "base/buf.h"
#include "base/check.h"

/* An ID waits about this long for its sample, and is retained that much longer. The samples of one
 * retention period must fit in SR_REQUEST_SAMPLES_MAX. Like the constants below, this must be the
 * same on all members. */
#define SAMPLE_INTERVAL_MS 30000
/* How far one command may advance the clock. Without a limit, one timestamp in the future would
 * expire all IDs. With less than one command per second, the clock runs slow, but few IDs are added
 * then. */
#define STEP_MS 1000
/* If this many consecutive commands are over a minute older than the latest timestamp, that
 * timestamp is considered wrong. It is then replaced, or the clock would stand still until that
 * time, and the table of IDs would fill up. The count is under one percent of that table. A
 * needless reset is cheap: it leaves now_ms alone, and the next correct timestamp adds at most
 * STEP_MS. */
#define EARLIER_MS  60000
#define EARLIER_MAX 65536

static void advance(struct sr_request_clock *clock, uint64_t wall_ms)
{
    /* Only a new maximum counts. Commands from two nodes with different clocks would otherwise
     * add that difference again and again. */
    if (wall_ms > clock->latest_ms) {
        uint64_t step = wall_ms - clock->latest_ms;
        clock->now_ms += step < STEP_MS ? step : STEP_MS;
        clock->latest_ms = wall_ms;
        clock->earlier = 0;
    } else if (clock->latest_ms - wall_ms < EARLIER_MS) {
        /* Small differences between nodes are normal. A timestamp this close confirms the latest
         * one, so a single node with a slow clock does not cause a reset while others write. */
        clock->earlier = 0;
    } else if (++clock->earlier == EARLIER_MAX) {
        clock->latest_ms = wall_ms;
        clock->earlier = 0;
    }
}

static void add_sample(struct sr_request_clock *clock, uint64_t next)
{
    uint32_t count = clock->sample_count;
    /* If no ID was added since the last sample, another one would expire nothing. */
    if (count > 0 && (clock->samples[count - 1].number == next ||
                      clock->now_ms - clock->samples[count - 1].at_ms < SAMPLE_INTERVAL_MS)) {
        return;
    }
    /* Old samples were just removed, and the rest are an interval apart, so they always fit. */
    sr_check(count < SR_REQUEST_SAMPLES_MAX);
    clock->samples[count].at_ms = clock->now_ms;
    clock->samples[count].number = next;
    clock->sample_count++;
}

static void expire_samples(struct sr_request_clock *clock)
{
    uint32_t expired = 0;
    while (expired < clock->sample_count &&
           clock->now_ms - clock->samples[expired].at_ms >= SR_REQUEST_RETENTION_MS) {
        clock->first = clock->samples[expired++].number;
    }
    clock->sample_count -= expired;
    memmove(clock->samples, clock->samples + expired,
            clock->sample_count * sizeof(clock->samples[0]));
}

void sr_request_clock_tick(struct sr_request_clock *clock, uint64_t wall_ms, uint64_t next)
{
    advance(clock, wall_ms);
    expire_samples(clock);
    add_sample(clock, next);
}

void sr_request_clock_pack(const struct sr_request_clock *clock,
                           uint8_t out[SR_REQUEST_CLOCK_BYTES])
{
    sr_check(clock->sample_count <= SR_REQUEST_SAMPLES_MAX);
    /* Unused samples are zeros, so that equal clocks have equal bytes. */
    memset(out, 0, SR_REQUEST_CLOCK_BYTES);
    sr_put_u64(out, clock->now_ms);
    sr_put_u64(out + 8, clock->latest_ms);
    sr_put_u32(out + 16, clock->earlier);
    sr_put_u32(out + 20, clock->sample_count);
    sr_put_u64(out + 24, clock->first);
    for (uint32_t i = 0; i < clock->sample_count; i++) {
        sr_put_u64(out + 32 + (size_t)i * 16, clock->samples[i].at_ms);
        sr_put_u64(out + 40 + (size_t)i * 16, clock->samples[i].number);
    }
}

int sr_request_clock_unpack(const uint8_t in[SR_REQUEST_CLOCK_BYTES], struct sr_request_clock *ret,
                            struct sr_err *err)
{
    struct sr_request_clock clock = {.now_ms = sr_get_u64(in),
                                     .latest_ms = sr_get_u64(in + 8),
                                     .earlier = sr_get_u32(in + 16),
                                     .sample_count = sr_get_u32(in + 20),
                                     .first = sr_get_u64(in + 24)};
    uint64_t at_ms = 0;
    uint64_t number = clock.first;
    /* The input comes from a disk or a snapshot. Too many samples, or ones that are too close
     * together, could later trip the assertion in add_sample. A time near the maximum could
     * overflow. A count at EARLIER_MAX would miss its reset, a sample in the future would expire at
     * once, and a falling number would move `first` back. */
    bool is_valid = clock.sample_count <= SR_REQUEST_RETENTION_MS / SAMPLE_INTERVAL_MS + 1 &&
                    clock.now_ms < UINT64_MAX / 2 && clock.earlier < EARLIER_MAX;
    for (uint32_t i = 0; is_valid && i < clock.sample_count; i++) {
        clock.samples[i].at_ms = sr_get_u64(in + 32 + (size_t)i * 16);
        clock.samples[i].number = sr_get_u64(in + 40 + (size_t)i * 16);
        is_valid = clock.samples[i].number >= number &&
                   clock.samples[i].at_ms >= at_ms + (i > 0) * SAMPLE_INTERVAL_MS &&
                   clock.samples[i].at_ms <= clock.now_ms;
        number = clock.samples[i].number;
        at_ms = clock.samples[i].at_ms;
    }
    if (!is_valid) {
        return sr_err_set(err, SR_CORRUPT, "invalid deduplication clock");
    }
    *ret = clock;
    return SR_OK;
}
