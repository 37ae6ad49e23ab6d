/* SPDX-License-Identifier: Apache-2.0
 *
 * Advances the deduplication clock from command timestamps and takes a sample every 30 seconds.
 * When a sample is old enough, all request IDs before it expire.
 */
#include "storage/mvcc/dedup/request_clock.h"

#include <string.h>

#include "base/buf.h"
#include "base/check.h"

#define SAMPLE_INTERVAL_MS 30000
/* How far one command may advance the clock. */
#define STEP_MS 1000
/* If this many consecutive commands are over a minute older than the latest timestamp, that
 * timestamp is considered wrong. */
#define EARLIER_MS  60000
#define EARLIER_MAX 65536

static void advance(struct sr_request_clock *clock, uint64_t wall_ms)
{
    if (wall_ms > clock->latest_ms) {
        uint64_t step = wall_ms - clock->latest_ms;
        clock->now_ms += step < STEP_MS ? step : STEP_MS;
        clock->latest_ms = wall_ms;
        clock->earlier = 0;
    } else if (clock->latest_ms - wall_ms < EARLIER_MS) {
        clock->earlier = 0;
    } else if (++clock->earlier == EARLIER_MAX) {
        clock->latest_ms = wall_ms;
        clock->earlier = 0;
    }
}

static void add_sample(struct sr_request_clock *clock, uint64_t next)
{
    uint32_t count = clock->sample_count;
    if (count > 0 && (clock->samples[count - 1].number == next ||
                      clock->now_ms - clock->samples[count - 1].at_ms < SAMPLE_INTERVAL_MS)) {
        return;
    }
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
    /* When the array is full, a sample must expire before the next is added. */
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
