/* SPDX-License-Identifier: Apache-2.0
 *
 * Measures the resources of a store, and keeps the large accounts across restarts.
 *
 *    meta   "shares" -> encrypted, for each account: name size u8, name, and the use of each
 *                       stored resource u64; absent until an account is large
 *
 * An account has what one identity (a user or a certificate's name) uses of each shared resource,
 * so that it can be limited before it affects others. Records do not show who wrote them, so
 * accounts cannot be rebuilt from the data. If they were not stored, each restart would give an
 * identity that fills the database a new allowance. Every flush of a memtable rewrites the value,
 * so it omits the accounts that are far from their limits. Those start at 0 after a restart, and so
 * gain at most a sixteenth of a limit. The value is local to this node, because capacities differ
 * between nodes.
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
/* An account is large above this fraction of one of its limits. */
#define LARGE_DIVISOR 16

/* From here on, bulk work such as index builds stops, so that it cannot take the space that puts
 * and audited reads need. */
#define NEARLY_FULL_PERCENT 95

struct sr_shares *sr_store_shares(const struct sr_store *store)
{
    return store->shares;
}

/* Accounts are charged at apply, but the database is measured after a flush. Without these
 * bytes, the difference would look like freed space, and be returned to the accounts. */
static void add_unflushed(struct sr_space *space, const struct sr_memtable *memtable)
{
    if (memtable != NULL) {
        space->totals[SR_RESOURCE_DATABASE] += memtable->charged_bytes;
        space->totals[SR_RESOURCE_AUDIT] += memtable->charged_audit_bytes;
    }
}

/* This leaves out the capacities for connections, open calls, and requests, which the API adds. The
 * totals of memory are not measured, because a refresh sums them from the accounts. */
struct sr_space sr_store_space(struct sr_store *store)
{
    const struct sr_store_metrics *metrics = &store->metrics;
    /* Hidden subjects are people whose erasure is pending. Their set takes memory, and belongs to
     * this record, so the reference keeps it alive while it is measured. */
    struct sr_system_record *erasure = sr_system_record_published(store, SR_SYSTEM_ERASURE);
    struct sr_space space = {
        .totals = {[SR_RESOURCE_DATABASE] = sr_gauge_read(&metrics->in_use_bytes),
                   [SR_RESOURCE_AUDIT] = sr_gauge_read(&metrics->audit_bytes),
                   [SR_RESOURCE_REQUEST_IDS] = store->request_count,
                   [SR_RESOURCE_LEASES] = (int64_t)sr_lease_count(store),
                   [SR_RESOURCE_HIDDEN] =
                       (int64_t)sr_hidden_set_summary(sr_hidden_of(erasure)).cost},
        .capacities = {[SR_RESOURCE_DATABASE] = sr_gauge_read(&metrics->hard_limit_bytes),
                       [SR_RESOURCE_AUDIT] = store->audit_share_bytes,
                       [SR_RESOURCE_SUBJECTS] = (int64_t)sr_budget(SR_BUDGET_SUBJECTS),
                       [SR_RESOURCE_REQUEST_IDS] = (int64_t)sr_budget(SR_BUDGET_REQUEST_IDS),
                       [SR_RESOURCE_LEASES] = (int64_t)sr_budget(SR_BUDGET_LEASES),
                       [SR_RESOURCE_HIDDEN] = (int64_t)sr_budget(SR_BUDGET_HIDDEN),
                       [SR_RESOURCE_WATCHERS] = (int64_t)sr_budget(SR_BUDGET_WATCHERS),
                       [SR_RESOURCE_WATCHED_KEYS] = (int64_t)sr_budget(SR_BUDGET_WATCHED_KEYS),
                       /* The other half is for responses that have started. */
                       [SR_RESOURCE_RESPONSES] = (int64_t)sr_budget(SR_BUDGET_RESPONSES) / 2}};
    sr_system_record_unref(erasure);
    space.read_limit_bytes = sr_gauge_read(&metrics->read_limit_bytes);
    /* The mutex also keeps the flush thread from releasing the memtables. */
    pthread_mutex_lock(&store->mutex);
    space.totals[SR_RESOURCE_SUBJECTS] = store->published.subjects.rows;
    /* These two show which fraction of the history a compaction has removed. Each account gets back
     * that fraction of the bytes that it has replaced or deleted. */
    space.revision = store->published.revision;
    space.compacted_to = store->compacted_to;
    add_unflushed(&space, store->active);
    add_unflushed(&space, store->frozen);
    pthread_mutex_unlock(&store->mutex);
    return space;
}

bool sr_store_is_nearly_full(struct sr_store *store)
{
    return sr_store_would_be_nearly_full(store, 0);
}

bool sr_store_would_be_nearly_full(struct sr_store *store, int64_t bytes)
{
    const struct sr_space space = sr_store_space(store);
    int64_t limit = space.capacities[SR_RESOURCE_DATABASE];
    /* The limit is 0 until the disk has been measured. */
    return limit > 0 &&
           space.totals[SR_RESOURCE_DATABASE] + bytes >= limit / 100 * NEARLY_FULL_PERCENT;
}

static bool is_large(const struct sr_share *share)
{
    for (size_t i = 0; i < SR_STORED_RESOURCES; i++) {
        /* A limit is negative if the others have exceeded the capacity, which must not make an
         * empty account large. Memory and time are not considered, because their use ends with the
         * process. */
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
    /* Before the first refresh, no account looks large, and writing would discard the loaded
     * ones. */
    if (!has_limits) {
        return SR_OK;
    }
    /* Account 0 is that of unidentified callers, and is never limited. Its empty name would also
     * end the list. Accounts are never removed and their counters are atomic, so no lock is
     * needed. */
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
    /* An empty list is written only to replace an existing one, which a restart would otherwise
     * load. */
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
    /* The reader needs no check: the value is authenticated, and a read past its end yields zeros,
     * which end the loop. Limits are not stored, because the first refresh computes them. */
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

/* The count stops at this multiple of the limit, which bounds its memory. */
#define COUNTED_LIMITS 100

void sr_share_count_subject(const struct sr_store *store, struct sr_share *share,
                            struct sr_bytes subject, uint64_t max_per_hour)
{
    /* The hash is keyed, so that a reader cannot choose subjects that count as one. */
    uint64_t count = sr_read_volume_add(&share->subjects_read, sr_siphash(store->hash_key, subject),
                                        max_per_hour * COUNTED_LIMITS, sr_clock_boot_ms());
    unsigned suppressed = 0;
    /* This only warns. If reads were rejected, a wrong limit could withhold a record from a
     * clinician (decision 0220). */
    if (count > max_per_hour && sr_log_rate_allows(&share->mass_read_reports, &suppressed)) {
        sr_log(SR_LOG_WARN, "audit", "identity exceeds audit.max_subjects_per_hour",
               "identity=\"%s\" subjects=%" PRIu64 " suppressed=%u", share->name, count,
               suppressed);
    }
}
