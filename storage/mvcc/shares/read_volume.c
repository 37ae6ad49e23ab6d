/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the set of subjects that an identity has read in the current hour.
 *
 * It has keyed hashes of 64 bits instead of names, which it would otherwise keep after an erasure.
 * Even in a full set, two subjects have the same hash with a probability below 10^-8.
 */
#include "storage/mvcc/shares/read_volume.h"

#include <stdbool.h>

#include "base/alloc.h"

#define CAPACITY_MIN 64
#define HOUR_MS      (UINT64_C(3600) * 1000)

void sr_read_volume_init(struct sr_read_volume *volume)
{
    *volume = (struct sr_read_volume){0};
    pthread_mutex_init(&volume->mutex, NULL);
}

void sr_read_volume_close(struct sr_read_volume *volume)
{
    pthread_mutex_destroy(&volume->mutex);
    sr_free(volume->hashes);
}

/* Returns the slot that has @hash, or else the free one for it. */
static uint64_t *slot_of(const struct sr_read_volume *volume, uint64_t hash)
{
    size_t at = hash & (volume->capacity - 1);
    while (volume->hashes[at] != 0 && volume->hashes[at] != hash) {
        at = (at + 1) & (volume->capacity - 1);
    }
    return &volume->hashes[at];
}

static void grow(struct sr_read_volume *volume)
{
    SR_AUTO_PTR(sr_free) uint64_t *old = volume->hashes;
    size_t old_capacity = volume->capacity;
    volume->capacity = old_capacity > 0 ? 2 * old_capacity : CAPACITY_MIN;
    volume->hashes = sr_calloc(volume->capacity, sizeof(*volume->hashes));
    for (size_t i = 0; i < old_capacity; i++) {
        if (old[i] != 0) {
            *slot_of(volume, old[i]) = old[i];
        }
    }
}

/* Frees the set of an hour that is over. Callers read the clock before they get the mutex, so
 * @now_ms can precede started_ms. A subtraction would wrap around then. */
static void end_hour_if_over(struct sr_read_volume *volume, uint64_t now_ms)
{
    if (volume->count > 0 && now_ms >= volume->started_ms + HOUR_MS) {
        volume->previous_started_ms = volume->started_ms;
        volume->previous_count = volume->count;
        volume->count = 0;
        volume->capacity = 0;
        sr_free(volume->hashes);
        volume->hashes = NULL;
    }
}

/* Returns whether @hash, which is not 0, is new. At least half of the slots stay free. */
static bool insert(struct sr_read_volume *volume, uint64_t hash)
{
    if ((size_t)2 * volume->count >= volume->capacity) {
        grow(volume);
    }
    uint64_t *slot = slot_of(volume, hash);
    bool is_new = *slot == 0;
    *slot = hash;
    return is_new;
}

uint64_t sr_read_volume_add(struct sr_read_volume *volume, uint64_t subject_hash,
                            uint64_t count_max, uint64_t now_ms)
{
    uint64_t count = 0;
    pthread_mutex_lock(&volume->mutex);
    end_hour_if_over(volume, now_ms);
    if (volume->count == 0) {
        volume->started_ms = now_ms;
    }
    if (volume->count < count_max && volume->count < SR_READ_VOLUME_MAX &&
        insert(volume, subject_hash != 0 ? subject_hash : 1)) {
        count = ++volume->count;
    }
    pthread_mutex_unlock(&volume->mutex);
    return count;
}

uint64_t sr_read_volume_count(struct sr_read_volume *volume, uint64_t now_ms)
{
    pthread_mutex_lock(&volume->mutex);
    end_hour_if_over(volume, now_ms);
    uint32_t current = volume->count;
    uint32_t previous =
        now_ms < volume->previous_started_ms + 2 * HOUR_MS ? volume->previous_count : 0;
    pthread_mutex_unlock(&volume->mutex);
    return current > previous ? current : previous;
}
