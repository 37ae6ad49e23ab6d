/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains and searches the revision-to-time index. Both work on the packed record.
 */
#include "storage/state/revision_times.h"

#include "storage/mvcc/store_internal.h"

#define EPOCH_BYTES  8
#define SAMPLE_BYTES 16
/* In the year 4199. A time below it can be shifted by RATIO_BITS. */
#define TIME_MS_MAX (UINT64_C(1) << 46)
#define RATIO_BITS  17

static size_t count_samples(const struct sr_part *part)
{
    return part == NULL ? 0 : (part->size - EPOCH_BYTES) / SAMPLE_BYTES;
}

static uint64_t time_of(const struct sr_part *part, size_t i)
{
    return sr_get_u64(part->packed + EPOCH_BYTES + i * SAMPLE_BYTES);
}

static int64_t revision_of(const struct sr_part *part, size_t i)
{
    return (int64_t)sr_get_u64(part->packed + EPOCH_BYTES + i * SAMPLE_BYTES + sizeof(uint64_t));
}

int64_t sr_revision_at_time(struct sr_store *store, uint64_t time_ms)
{
    struct sr_part *part = sr_part_published(store, SR_PART_REVISION_TIMES);
    size_t count = count_samples(part);
    while (count > 0 && time_of(part, count - 1) > time_ms) {
        count--;
    }
    int64_t revision = count == 0 ? 0 : revision_of(part, count - 1);
    sr_part_unref(part);
    return revision;
}

/* Whether a sample may follow the first @count samples of @part. */
static bool may_follow(const struct sr_part *part, size_t count, uint64_t time_ms, int64_t revision)
{
    return time_ms < TIME_MS_MAX && revision > 0 &&
           (count == 0 ||
            (time_ms > time_of(part, count - 1) && revision > revision_of(part, count - 1)));
}

int sr_revision_times_check(const struct sr_store *store, struct sr_part *part, struct sr_err *err)
{
    (void)store;
    bool is_valid = part->size > EPOCH_BYTES && (part->size - EPOCH_BYTES) % SAMPLE_BYTES == 0 &&
                    count_samples(part) <= SR_REVISION_TIMES_MAX && sr_get_u64(part->packed) > 0 &&
                    sr_get_u64(part->packed) <= INT64_MAX;
    for (size_t i = 0; is_valid && i < count_samples(part); i++) {
        is_valid = may_follow(part, i, time_of(part, i), revision_of(part, i));
    }
    if (!is_valid) {
        return sr_err_set(err, SR_CORRUPT, "revision times: malformed");
    }
    part->epoch = sr_get_u64(part->packed);
    return SR_OK;
}

/* The inner sample whose removal leaves the smallest gap, relative to its age at @now_ms. */
static size_t least_useful(const struct sr_part *part, uint64_t now_ms)
{
    size_t best = 1;
    uint64_t best_ratio = UINT64_MAX;
    for (size_t i = 1; i + 1 < count_samples(part); i++) {
        uint64_t before_ms = time_of(part, i - 1);
        uint64_t ratio = ((time_of(part, i + 1) - before_ms) << RATIO_BITS) / (now_ms - before_ms);
        if (ratio < best_ratio) {
            best = i;
            best_ratio = ratio;
        }
    }
    return best;
}

int sr_revision_times_apply(struct sr_store *store, struct sr_statehash *hash,
                            const Strongroom__RevisionTime *sample, struct sr_err *err)
{
    const struct sr_part *old = store->parts[SR_PART_REVISION_TIMES];
    size_t count = count_samples(old);
    size_t first = 0;
    while (first < count && revision_of(old, first) < store->apply.compact_revision) {
        first++;
    }
    if (sample->revision > store->apply.revision ||
        !may_follow(old, first == count ? 0 : count, sample->time_ms, sample->revision)) {
        return SR_OK;
    }
    size_t dropped =
        count - first == SR_REVISION_TIMES_MAX ? least_useful(old, sample->time_ms) : SIZE_MAX;
    uint64_t epoch = old == NULL ? 1 : old->epoch + 1;
    struct sr_buf packed = {0};
    sr_buf_append_u64(&packed, epoch);
    for (size_t i = first; i < count; i++) {
        if (i != dropped) {
            sr_buf_append(&packed, old->packed + EPOCH_BYTES + i * SAMPLE_BYTES, SAMPLE_BYTES);
        }
    }
    sr_buf_append_u64(&packed, sample->time_ms);
    sr_buf_append_u64(&packed, (uint64_t)sample->revision);
    struct sr_part *next = sr_part_new((struct sr_bytes){packed.data, packed.size}, NULL);
    sr_buf_close(&packed);
    next->epoch = epoch;
    return sr_part_install(store, hash, SR_PART_REVISION_TIMES, next, err);
}
