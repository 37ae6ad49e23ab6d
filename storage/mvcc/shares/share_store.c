/* SPDX-License-Identifier: Apache-2.0
 *
 * Measures the resources of a store, and keeps the large accounts across restarts.
 *
 *    meta   "shares" -> encrypted, for each account: name size u8, name, and the use of each
 *                       stored resource u64; absent until an account is large
 */
#include <string.h>

#include <inttypes.h>

#include "base/clock.h"
#include "base/siphash.h"
#include "proto/budgets.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/mvcc/store_internal.h"

#define META_NAME "shares"
/* An account is large from this fraction of one of its limits. */
#define LARGE_DIVISOR       16

#define NEARLY_FULL_PERCENT 95

struct sr_shares *sr_store_shares(const struct sr_store *store)
{
    return store->shares;
}

static void add_unflushed(struct sr_space *space, const struct sr_memtable *memtable)
{
    if (memtable != NULL) {
        space->totals[SR_RESOURCE_DATABASE] += memtable->charged_bytes;
        space->totals[SR_RESOURCE_AUDIT] += memtable->charged_audit_bytes;
    }
}

struct sr_space sr_store_space(struct sr_store *store)
{
    const struct sr_store_metrics *metrics = &store->metrics;
    struct sr_system_record *erasure = sr_system_record_published(store, SR_SYSTEM_ERASURE);
    struct sr_space space = {
        .totals = {[SR_RESOURCE_DATABASE] = sr_gauge_read(&metrics->in_use_bytes),
                   [SR_RESOURCE_AUDIT] = sr_gauge_read(&metrics->audit_bytes),
                   [SR_RESOURCE_REQUEST_IDS] = store->request_count,
                   [SR_RESOURCE_LEASES] = (int64_t)sr_lease_count(store),
                   [SR_RESOURCE_HIDDEN] =
                       (int64_t)sr_hidden_set_summary(sr_hidden_of(erasure)).cost},
        .capacities = {[SR_RESOURCE_DATABASE] = sr_gauge_read(&metrics->limit_bytes),
                       [SR_RESOURCE_AUDIT] = sr_gauge_read(&metrics->audit_budget_bytes),
                       [SR_RESOURCE_SUBJECTS] = (int64_t)sr_budget(SR_BUDGET_SUBJECTS),
                       [SR_RESOURCE_REQUEST_IDS] = (int64_t)sr_budget(SR_BUDGET_REQUEST_IDS),
                       [SR_RESOURCE_LEASES] = (int64_t)sr_budget(SR_BUDGET_LEASES),
                       [SR_RESOURCE_HIDDEN] = (int64_t)sr_budget(SR_BUDGET_HIDDEN),
                       [SR_RESOURCE_WATCHERS] = (int64_t)sr_budget(SR_BUDGET_WATCHERS),
                       [SR_RESOURCE_WATCHED_KEYS] = (int64_t)sr_budget(SR_BUDGET_WATCHED_KEYS),
                       /* The other half is for responses that have started. */
                       [SR_RESOURCE_RESPONSES] = (int64_t)sr_budget(SR_BUDGET_RESPONSES) / 2}};
    sr_system_record_unref(erasure);
    pthread_mutex_lock(&store->mutex);
    space.totals[SR_RESOURCE_SUBJECTS] = store->published.subjects.rows;
    space.revision = store->published.revision;
    space.compacted_to = store->compacted_to;
    add_unflushed(&space, store->active);
    add_unflushed(&space, store->frozen);
    pthread_mutex_unlock(&store->mutex);
    return space;
}

bool sr_store_is_nearly_full(struct sr_store *store)
{
    const struct sr_space space = sr_store_space(store);
    int64_t limit = space.capacities[SR_RESOURCE_DATABASE];
    return limit > 0 && space.totals[SR_RESOURCE_DATABASE] >= limit / 100 * NEARLY_FULL_PERCENT;
}

static bool is_large(const struct sr_share *share)
{
    for (size_t i = 0; i < SR_STORED_RESOURCES; i++) {
        if (share->quotas[i].used > 0 &&
            share->quotas[i].used > share->quotas[i].limit / LARGE_DIVISOR) {
            return true;
        }
    }
    return false;
}

int sr_shares_write(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    struct sr_shares *shares = store->shares;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    size_t size = 0;
    pthread_mutex_lock(&shares->mutex);
    bool has_limits = shares->refreshed_ns != 0;
    pthread_mutex_unlock(&shares->mutex);
    if (!has_limits) {
        return SR_OK;
    }
    for (size_t i = 1; i < shares->count; i++) {
        const struct sr_share *share = shares->list[i];
        if (!is_large(share)) {
            continue;
        }
        size = strnlen(share->name, UINT8_MAX);
        sr_buf_append_u8(&packed, (uint8_t)size);
        sr_buf_append(&packed, share->name, size);
        for (size_t resource = 0; resource < SR_STORED_RESOURCES; resource++) {
            sr_buf_append_u64(&packed, (uint64_t)share->quotas[resource].used);
        }
    }
    if (packed.size == 0) {
        int status = sr_meta_plaintext_size(&store->lmdb, txn, META_NAME, &size, err);
        if (status != SR_OK) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
    }
    sr_buf_append_u8(&packed, 0); /* ends the list */
    return sr_meta_put_encrypted(&store->lmdb, txn, META_NAME, sr_buf_bytes(&packed), err);
}

int sr_shares_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    size_t size = 0;
    int status = sr_meta_plaintext_size(&store->lmdb, txn, META_NAME, &size, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    SR_TRY(sr_meta_get_decrypted(&store->decryptor, txn, META_NAME, sr_buf_extend(&packed, size),
                                 size, err));
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    while ((size = sr_read_u8(&reader)) > 0) {
        char name[UINT8_MAX + 1] = {0};
        sr_read_copy(&reader, name, size);
        struct sr_share *share = sr_shares_get(store->shares, name);
        for (size_t resource = 0; resource < SR_STORED_RESOURCES; resource++) {
            share->quotas[resource].used = (int64_t)sr_read_u64(&reader);
        }
    }
    return SR_OK;
}

void sr_share_count_subject(const struct sr_store *store, struct sr_share *share,
                            struct sr_bytes subject, uint64_t max_per_hour)
{
    /* The hash is keyed, so that a reader cannot choose subjects that count as one. */
    uint64_t count = sr_read_volume_add(&share->subjects_read, sr_siphash(store->hash_key, subject),
                                        sr_clock_boot_ms());
    unsigned suppressed = 0;
    if (count > max_per_hour && sr_log_rate_allows(&share->mass_read_reports, &suppressed)) {
        sr_log(SR_LOG_WARN, "audit", "identity exceeds audit.max_subjects_per_hour",
               "identity=\"%s\" subjects=%" PRIu64 " suppressed=%u", share->name, count,
               suppressed);
    }
}
