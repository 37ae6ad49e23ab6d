/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains and searches the revision-to-time index. Both work on the packed record.
 */
#include "storage/state/kv/revision_times.h"

#include "storage/mvcc/store_internal.h"

#define EPOCH_BYTES  8
#define SAMPLE_BYTES 16
/* In the year 4199. A time below it can be shifted by RATIO_BITS. */
#define TIME_MS_MAX (UINT64_C(1) << 46)
#define RATIO_BITS  17

static size_t count_samples(const struct sr_system_record *record)
{
    return record == NULL ? 0 : (record->size - EPOCH_BYTES) / SAMPLE_BYTES;
}

static uint64_t time_of(const struct sr_system_record *record, size_t i)
{
    return sr_get_u64(record->packed + EPOCH_BYTES + i * SAMPLE_BYTES);
}

static int64_t revision_of(const struct sr_system_record *record, size_t i)
{
    return (int64_t)sr_get_u64(record->packed + EPOCH_BYTES + i * SAMPLE_BYTES + sizeof(uint64_t));
}

int64_t sr_revision_at_time(struct sr_store *store, uint64_t time_ms)
{
    struct sr_system_record *record = sr_system_record_published(store, SR_SYSTEM_REVISION_TIMES);
    size_t count = count_samples(record);
    while (count > 0 && time_of(record, count - 1) > time_ms) {
        count--;
    }
    int64_t revision = count == 0 ? 0 : revision_of(record, count - 1);
    sr_system_record_unref(record);
    return revision;
}

/* Whether a sample may follow the first @count samples of @record. */
static bool may_follow(const struct sr_system_record *record, size_t count, uint64_t time_ms,
                       int64_t revision)
{
    return time_ms < TIME_MS_MAX && revision > 0 &&
           (count == 0 ||
            (time_ms > time_of(record, count - 1) && revision > revision_of(record, count - 1)));
}

int sr_revision_times_check(const struct sr_store *store, struct sr_system_record *record,
                            struct sr_err *err)
{
    (void)store;
    bool is_valid = record->size > EPOCH_BYTES &&
                    (record->size - EPOCH_BYTES) % SAMPLE_BYTES == 0 &&
                    count_samples(record) <= SR_REVISION_TIMES_MAX &&
                    sr_get_u64(record->packed) > 0 && sr_get_u64(record->packed) <= INT64_MAX;
    for (size_t i = 0; is_valid && i < count_samples(record); i++) {
        is_valid = may_follow(record, i, time_of(record, i), revision_of(record, i));
    }
    if (!is_valid) {
        return sr_err_set(err, SR_CORRUPT, "revision times: malformed");
    }
    record->epoch = sr_get_u64(record->packed);
    return SR_OK;
}

/* The inner sample whose removal leaves the smallest gap, relative to its age at @now_ms. */
static size_t least_useful(const struct sr_system_record *record, uint64_t now_ms)
{
    size_t best = 1;
    uint64_t best_ratio = UINT64_MAX;
    for (size_t i = 1; i + 1 < count_samples(record); i++) {
        uint64_t before_ms = time_of(record, i - 1);
        uint64_t ratio =
            ((time_of(record, i + 1) - before_ms) << RATIO_BITS) / (now_ms - before_ms);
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
    const struct sr_system_record *old = store->system_records[SR_SYSTEM_REVISION_TIMES];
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
    struct sr_system_record *next =
        sr_system_record_new((struct sr_bytes){packed.data, packed.size}, NULL);
    sr_buf_close(&packed);
    next->epoch = epoch;
    return sr_system_record_install(store, hash, SR_SYSTEM_REVISION_TIMES, next, err);
}
