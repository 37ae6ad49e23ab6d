/* SPDX-License-Identifier: Apache-2.0
 *
 * Records a sample about every 256 KiB of log, and interpolates linearly between samples to
 * estimate the bytes before an index.
 *
 * libraft counts entries, but snapshots and log retention are decided in bytes. One size for each
 * entry would take memory in proportion to a log of millions of entries, and an estimate suffices:
 * an error changes how much log is kept, but the callers decide by exact indexes what is safe to
 * delete. To *release* entries is to delete the oldest ones; a truncation deletes the newest.
 *
 * A sample holds a running total, so only differences have meaning, and dropping old samples
 * changes no others. There is always at least one sample. The first is at the index before the
 * oldest entry, and the last is at the newest entry.
 */
#include "node/consensus/core/log_samples.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"

/* The spacing trades memory for precision: a log of 1 GiB needs about 4,000 samples, and the error
 * is small beside the thresholds of several MiB with which the estimates are compared. */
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
    /* Startup does not read the entire log, so the existing entries are treated as equal in size.
     * Their error is thus not bounded by SAMPLE_BYTES. In an empty log, both samples have the same
     * index, which bytes_at tolerates. */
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
    /* A truncation or a release can leave a single sample. It marks the start, and must not
     * advance. */
    if (samples->count < 2 || span >= SAMPLE_BYTES) {
        push(samples, end);
    } else {
        *last_of(samples) = end;
    }
}

/* Returns the running total at @index. An index outside the log is clamped, so released entries
 * count as empty. */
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
    /* a->index < index <= b->index, so the divisor is not 0. Floating point avoids the overflow of
     * bytes times entries in the first span, which can cover the entire log. */
    double fraction = (double)(index - a->index) / (double)(b->index - a->index);
    return a->bytes + (uint64_t)((double)(b->bytes - a->bytes) * fraction);
}

void sr_log_samples_truncate(struct sr_log_samples *samples, uint64_t index)
{
    sr_check(index > 0);
    /* Interpolate first, while the samples after the new end still exist. */
    struct sr_log_sample end = {.index = index - 1, .bytes = bytes_at(samples, index - 1)};
    while (samples->count > 1 && last_of(samples)->index >= end.index) {
        samples->count--;
    }
    /* The last sample must be at the last entry, because sr_log_samples_add counts on from it. */
    if (last_of(samples)->index < end.index) {
        push(samples, end);
    }
}

void sr_log_samples_release(struct sr_log_samples *samples, uint64_t index)
{
    struct sr_log_sample start = {.index = index, .bytes = bytes_at(samples, index)};
    /* An index outside the samples would move the start backward, or beyond the last entry. The
     * samples would then cover entries that the log does not have. */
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
    /* The last sample at or before @index was kept, so that its slot can hold the new start. */
    samples->items[0] = start;
}

uint64_t sr_log_samples_bytes_after(const struct sr_log_samples *samples, uint64_t index)
{
    return last_of(samples)->bytes - bytes_at(samples, index);
}

/* Finds where to cut the log so that at least @bytes remain before @to. If the log is shorter than
 * that, the result is its start, and nothing is cut. */
uint64_t sr_log_samples_index_before(const struct sr_log_samples *samples, uint64_t to,
                                     uint64_t bytes)
{
    uint64_t end = bytes_at(samples, to);
    uint64_t low = samples->items[0].index;
    uint64_t high = to > low ? to : low;
    while (low < high) {
        /* Round up, or "low = middle" would make no progress between two adjacent indexes. */
        uint64_t middle = low + (high - low + 1) / 2;
        if (end - bytes_at(samples, middle) >= bytes) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    return low;
}
