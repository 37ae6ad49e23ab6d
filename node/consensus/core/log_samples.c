/* SPDX-License-Identifier: Apache-2.0
 *
 * Records a sample about every 256 KiB of log, and interpolates linearly between samples to
 * estimate the bytes before an index.
 */
#include "node/consensus/core/log_samples.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"

#define SAMPLE_BYTES ((uint64_t)256 * 1024)

static struct sr_log_sample *last_of(const struct sr_log_samples *samples)
{
    return &samples->items[samples->count - 1];
}

static void push(struct sr_log_samples *samples, struct sr_log_sample sample)
{
    if (samples->count == samples->capacity) {
        samples->capacity = samples->capacity == 0 ? 64 : samples->capacity * 2;
        samples->items = sr_realloc(samples->items, samples->capacity * sizeof(*samples->items));
    }
    samples->items[samples->count++] = sample;
}

void sr_log_samples_init(struct sr_log_samples *samples, uint64_t first, uint64_t last,
                         uint64_t bytes)
{
    sr_check(first <= last);
    *samples = (struct sr_log_samples){0};
    push(samples, (struct sr_log_sample){.index = first});
    push(samples, (struct sr_log_sample){.index = last, .bytes = bytes});
}

void sr_log_samples_close(struct sr_log_samples *samples)
{
    sr_free(samples->items);
    *samples = (struct sr_log_samples){0};
}

void sr_log_samples_add(struct sr_log_samples *samples, size_t size)
{
    struct sr_log_sample end = *last_of(samples);
    /* The last sample advances with each entry until its span is full; then a new one starts. */
    uint64_t span = samples->count < 2 ? 0 : end.bytes - samples->items[samples->count - 2].bytes;
    end.index++;
    end.bytes += size;
    if (samples->count < 2 || span >= SAMPLE_BYTES) {
        push(samples, end);
    } else {
        *last_of(samples) = end;
    }
}

static uint64_t bytes_at(const struct sr_log_samples *samples, uint64_t index)
{
    if (index <= samples->items[0].index) {
        return samples->items[0].bytes;
    }
    if (index >= last_of(samples)->index) {
        return last_of(samples)->bytes;
    }
    size_t high = 1;
    size_t count = samples->count - 1;
    while (count > 0) { /* find the first sample at or after index */
        size_t half = count / 2;
        if (samples->items[high + half].index < index) {
            high += half + 1;
            count -= half + 1;
        } else {
            count = half;
        }
    }
    const struct sr_log_sample *a = &samples->items[high - 1];
    const struct sr_log_sample *b = &samples->items[high];
    double fraction = (double)(index - a->index) / (double)(b->index - a->index);
    return a->bytes + (uint64_t)((double)(b->bytes - a->bytes) * fraction);
}

void sr_log_samples_truncate(struct sr_log_samples *samples, uint64_t index)
{
    sr_check(index > 0);
    struct sr_log_sample end = {.index = index - 1, .bytes = bytes_at(samples, index - 1)};
    while (samples->count > 1 && last_of(samples)->index >= end.index) {
        samples->count--;
    }
    if (last_of(samples)->index < end.index) {
        push(samples, end);
    }
}

void sr_log_samples_release(struct sr_log_samples *samples, uint64_t index)
{
    struct sr_log_sample start = {.index = index, .bytes = bytes_at(samples, index)};
    if (index <= samples->items[0].index || index > last_of(samples)->index) {
        return;
    }
    size_t dropped = 0;
    while (dropped + 1 < samples->count && samples->items[dropped + 1].index <= index) {
        dropped++;
    }
    memmove(samples->items, samples->items + dropped,
            (samples->count - dropped) * sizeof(*samples->items));
    samples->count -= dropped;
    samples->items[0] = start;
}

uint64_t sr_log_samples_bytes_after(const struct sr_log_samples *samples, uint64_t index)
{
    return last_of(samples)->bytes - bytes_at(samples, index);
}

uint64_t sr_log_samples_index_before(const struct sr_log_samples *samples, uint64_t to,
                                     uint64_t bytes)
{
    uint64_t end = bytes_at(samples, to);
    uint64_t low = samples->items[0].index;
    uint64_t high = to > low ? to : low;
    while (low < high) {
        uint64_t middle = low + (high - low + 1) / 2;
        if (end - bytes_at(samples, middle) >= bytes) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    return low;
}
