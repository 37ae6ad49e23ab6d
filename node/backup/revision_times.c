/* SPDX-License-Identifier: Apache-2.0
 *
 * A ring buffer of samples, sorted by both revision and time for binary search. When it is full,
 * the oldest sample is overwritten.
 */
#include "node/backup/revision_times.h"

#include <pthread.h>

#include "base/alloc.h"

#define DRIFT_MS UINT64_C(10000)

/* The oldest sample is at first % SR_TIME_SAMPLES_MAX. */
struct sr_time_samples {
    pthread_mutex_t *mutex; /* guards the rest; a pointer, so that readers can be const */
    size_t first;
    size_t count;
    struct sr_time_marker ring[SR_TIME_SAMPLES_MAX];
};

struct sr_time_samples *sr_time_samples_new(void)
{
    struct sr_time_samples *samples = sr_zalloc(sizeof(*samples));
    samples->mutex = sr_zalloc(sizeof(*samples->mutex));
    pthread_mutex_init(samples->mutex, NULL);
    return samples;
}

void sr_time_samples_free(struct sr_time_samples *samples)
{
    if (samples != NULL) {
        pthread_mutex_destroy(samples->mutex);
        sr_free(samples->mutex);
        sr_free(samples);
    }
}

static const struct sr_time_marker *at(const struct sr_time_samples *samples, size_t i)
{
    return &samples->ring[(samples->first + i) % SR_TIME_SAMPLES_MAX];
}

/* The index of the first sample after @revision; samples->count if there is none. */
static size_t find_after(const struct sr_time_samples *samples, int64_t revision)
{
    size_t low = 0;
    size_t high = samples->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (at(samples, middle)->revision > revision) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

/* If the clock moves backward by more than normal drift, it was wrong before. Drops the samples
 * that are now in the future, which would also block new samples until that time. */
static void drop_future_samples(struct sr_time_samples *samples, uint64_t time_ms)
{
    if (samples->count > 0 && at(samples, samples->count - 1)->time_ms > time_ms + DRIFT_MS) {
        while (samples->count > 0 && at(samples, samples->count - 1)->time_ms >= time_ms) {
            samples->count--;
        }
    }
}

void sr_time_samples_add(struct sr_time_samples *samples, int64_t revision, uint64_t time_ms)
{
    pthread_mutex_lock(samples->mutex);
    drop_future_samples(samples, time_ms);
    const struct sr_time_marker *last =
        samples->count == 0 ? NULL : at(samples, samples->count - 1);
    if (last == NULL || (revision > last->revision && time_ms > last->time_ms)) {
        if (samples->count == SR_TIME_SAMPLES_MAX) {
            samples->first = (samples->first + 1) % SR_TIME_SAMPLES_MAX;
            samples->count--;
        }
        samples->ring[(samples->first + samples->count) % SR_TIME_SAMPLES_MAX] =
            (struct sr_time_marker){.revision = revision, .time_ms = time_ms};
        samples->count++;
    }
    pthread_mutex_unlock(samples->mutex);
}

struct sr_time_marker *sr_time_samples_after(const struct sr_time_samples *samples, int64_t since,
                                             size_t *ret_count)
{
    struct sr_time_marker *list = NULL;
    pthread_mutex_lock(samples->mutex);
    size_t from = find_after(samples, since);
    *ret_count = samples->count - from;
    if (*ret_count > 0) {
        list = sr_alloc(*ret_count * sizeof(*list));
        for (size_t i = 0; i < *ret_count; i++) {
            list[i] = *at(samples, from + i);
        }
    }
    pthread_mutex_unlock(samples->mutex);
    return list;
}

uint64_t sr_time_samples_time_after(const struct sr_time_samples *samples, int64_t revision)
{
    pthread_mutex_lock(samples->mutex);
    size_t found = find_after(samples, revision);
    uint64_t time_ms = found == samples->count ? 0 : at(samples, found)->time_ms;
    pthread_mutex_unlock(samples->mutex);
    return time_ms;
}

bool sr_time_samples_cover(const struct sr_time_samples *samples, int64_t revision)
{
    pthread_mutex_lock(samples->mutex);
    bool is_covered = samples->count > 0 && at(samples, 0)->revision <= revision;
    pthread_mutex_unlock(samples->mutex);
    return is_covered;
}

uint64_t sr_time_samples_time_of(const struct sr_time_samples *samples, int64_t revision)
{
    return sr_time_samples_time_after(samples, revision - 1);
}
