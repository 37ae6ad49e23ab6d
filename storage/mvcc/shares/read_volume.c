/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates how many different subjects (people with records) one client identity has read in an
 * hour, for the alert on mass reads. Several client threads can serve one identity, hence the
 * mutex.
 *
 * A set of the subjects' names would grow with a million people, and would hold names after their
 * erasure. So each subject sets one bit of a fixed bitmap, and the share of bits that are still
 * clear gives their number. That is linear counting (Whang, Vander-Zanden, and Taylor, 1990).
 */
#include "storage/mvcc/shares/read_volume.h"

#include <math.h>
#include <string.h>

#include "base/alloc.h"

/* With 8 KiB for each identity, the standard error is below 1 % up to 300,000 subjects. */
#define BITS    65536
#define HOUR_MS (UINT64_C(3600) * 1000)

void sr_read_volume_init(struct sr_read_volume *volume)
{
    *volume = (struct sr_read_volume){0};
    pthread_mutex_init(&volume->mutex, NULL);
}

void sr_read_volume_close(struct sr_read_volume *volume)
{
    pthread_mutex_destroy(&volume->mutex);
    sr_free(volume->bitmap);
}

/* Subjects can share a bit, so the number of set bits would be too low. After n subjects, the
 * expected fraction of clear bits is exp(-n / BITS), which this solves for n. */
static uint64_t estimate_of(uint32_t bits_set)
{
    double clear = bits_set < BITS ? BITS - bits_set : 1; /* a full bitmap has no finite estimate */
    return (uint64_t)llround(BITS * log(BITS / clear));
}

/* A bitmap cannot forget single reads, so hours are consecutive windows, each begun by a read. A
 * burst that spans two windows is split between them, so the estimate can be as low as half of it.
 * An identity that reads no subject never gets a bitmap. */
static void start_hour(struct sr_read_volume *volume, uint64_t now_ms)
{
    if (volume->bitmap == NULL) {
        volume->bitmap = sr_zalloc(BITS / 8);
    }
    memset(volume->bitmap, 0, BITS / 8);
    volume->previous_started_ms = volume->started_ms;
    volume->previous_bits_set = volume->bits_set;
    volume->started_ms = now_ms;
    volume->bits_set = 0;
}

uint64_t sr_read_volume_add(struct sr_read_volume *volume, uint64_t subject_hash, uint64_t now_ms)
{
    size_t bit = subject_hash % BITS;
    uint8_t mask = (uint8_t)(1u << bit % 8);
    uint32_t bits_set = 0;
    pthread_mutex_lock(&volume->mutex);
    /* Callers read the clock before they get the mutex, so @now_ms can precede started_ms. A
     * subtraction would wrap around then, and start a new hour. */
    if (volume->bitmap == NULL || now_ms >= volume->started_ms + HOUR_MS) {
        start_hour(volume, now_ms);
    }
    if ((volume->bitmap[bit / 8] & mask) == 0) {
        volume->bitmap[bit / 8] |= mask;
        bits_set = ++volume->bits_set;
    }
    pthread_mutex_unlock(&volume->mutex);
    /* 0 means that the estimate has not grown. Repeated reads thus skip the logarithm and the
     * caller's warning. */
    return bits_set > 0 ? estimate_of(bits_set) : 0;
}

/* An hour stays visible for another hour after its end. Otherwise no scrape of the metrics would
 * see the reads of its last seconds. The current hour needs the same test, because only a read
 * replaces it, and the alert on an idle identity would never end.
 */
uint64_t sr_read_volume_estimate(struct sr_read_volume *volume, uint64_t now_ms)
{
    pthread_mutex_lock(&volume->mutex);
    uint32_t current = now_ms < volume->started_ms + 2 * HOUR_MS ? volume->bits_set : 0;
    uint32_t previous =
        now_ms < volume->previous_started_ms + 2 * HOUR_MS ? volume->previous_bits_set : 0;
    pthread_mutex_unlock(&volume->mutex);
    /* The hours are not added, because both may have the same subjects. */
    return estimate_of(current > previous ? current : previous);
}
