/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether the store has space for puts, and for audited reads.
 *
 *   read limit  = the lesser of: most of LMDB's map, and file + free disk - reserve
 *   hard limit  = about 3 % less, and at most the quota
 *   usable size = likewise, but leaving space for the Raft log and a copy (usable_size.h)
 *
 * Puts stop at the hard limit. An audited read needs space too, because it appends to the audit
 * log. Those continue up to the read limit, so that a full database does not withhold its records
 * (decision 0486). The alerts and the audit budget follow the usable size.
 * All three are compared with the bytes in use, so free pages inside the file count as free space.
 *
 * LMDB reuses those pages, but never shrinks its file. If only the free disk counted, a node
 * that had once filled it would reject puts forever, even after a compaction. The reserve stops
 * puts before the disk is really full, because deletes and compactions must still be logged and
 * flushed.
 *
 * The flush thread measures after each flush, and other threads read the atomic results. If the
 * disk cannot be measured, the previous results stay. The results do not include unflushed writes,
 * so the database can exceed its limit by those.
 */
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/tree.h"
#include "proto/file_names.h"
#include "storage/mvcc/store_internal.h"
#include "storage/mvcc/usable_size.h"

/* An estimate of the pages that belong to no table and cannot be reused either: LMDB's own tables,
 * and what the last two commits have replaced. They would otherwise count as free space. */
#define OVERHEAD_PAGES UINT64_C(16)

static uint64_t table_bytes(const MDB_stat *stat)
{
    return (uint64_t)stat->ms_psize *
           (stat->ms_branch_pages + stat->ms_leaf_pages + stat->ms_overflow_pages);
}

/* Measures the database, for the limit, the metrics, and the size of index batches. It runs on the
 * flush thread, or before that starts, so it can read the digests and the index buffer without a
 * lock, and no table is created meanwhile. An error is not reported, because it affects no data,
 * and the next flush measures again. */
static void refresh_sizes(struct sr_store *store)
{
    struct sr_lmdb *lmdb = &store->lmdb;
    const MDB_dbi tables[] = {lmdb->meta,    lmdb->epoch,   lmdb->idx,
                              lmdb->log,     lmdb->request, lmdb->entries,
                              lmdb->control, lmdb->lease,   lmdb->attached};
    /* The last two tables do not exist before the first lease. */
    size_t count = sizeof(tables) / sizeof(tables[0]) - (atomic_load(&lmdb->has_leases) ? 0 : 2);
    uint64_t in_use = 0;
    MDB_txn *txn;
    MDB_envinfo info;
    MDB_stat stat;

    if (mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &txn) != 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (mdb_stat(txn, tables[i], &stat) != 0) {
            continue;
        }
        in_use += table_bytes(&stat);
        if (tables[i] != lmdb->idx) {
            continue;
        }
        /* The index buffer estimates from this how many pages a batch will dirty, and sizes its
         * batches accordingly. With an outdated count, one flush could dirty far more pages than
         * intended. */
        store->idx_leaves = stat.ms_leaf_pages;
        /* This counts versions. The index also has rows for the links of long keys, and lacks
         * the versions that are still in its buffer. */
        sr_gauge_set(&store->metrics.keys,
                     (int64_t)(stat.ms_entries - lmdb->digests.sums[SR_DIGEST_LINK_COUNT] +
                               sr_index_buffer_count(&store->index_buffer)));
    }
    /* The audit log is also reported by itself, for the comparison with its budget. Its tables
     * exist only after their first use. */
    MDB_stat index;
    if (atomic_load(&lmdb->has_audit) && mdb_stat(txn, lmdb->audit, &stat) == 0 &&
        mdb_stat(txn, lmdb->audit_index, &index) == 0) {
        uint64_t bytes = table_bytes(&stat) + table_bytes(&index);
        in_use += bytes;
        sr_gauge_set(&store->metrics.audit_bytes, (int64_t)bytes);
    }
    if (mdb_env_info(lmdb->env, &info) == 0) {
        /* In a new database, the allowance can exceed the file, so the result is capped. */
        uint64_t bytes = (info.me_last_pgno + 1) * lmdb->page_bytes;
        in_use += OVERHEAD_PAGES * lmdb->page_bytes;
        sr_gauge_set(&store->metrics.in_use_bytes, (int64_t)(in_use < bytes ? in_use : bytes));
        sr_gauge_set(&store->metrics.database_bytes, (int64_t)bytes);
    }
    mdb_txn_abort(txn);
}

/* The Raft log cannot use LMDB's free pages. So this fraction of the reserve must be free disk. */
#define LOG_RESERVE_DIVISOR 4
/* Audited reads continue down to this fraction. The log is truncated as they go. */
#define READS_LOG_RESERVE_DIVISOR 8
/* In a full map, no flush can commit, not even that of a compaction. Puts therefore stop while this
 * fraction is still free. */
#define MAP_RESERVE_DIVISOR 8
/* The fraction of the usable size that is the default budget of the audit log. As the log
 * approaches its budget, its old blocks are moved to the backup targets. */
#define AUDIT_BUDGET_DIVISOR 2
/* Measuring the capacity lists directories, which is too slow to do after every flush. */
#define CAPACITY_INTERVAL_MS 900

static uint64_t read_bytes(const struct sr_gauge *gauge)
{
    return (uint64_t)sr_gauge_read(gauge);
}

/* A failed flush also calls this, to distinguish a full disk from a broken one. f_bavail omits the
 * blocks that are reserved for root, which an unprivileged node cannot use. */
bool sr_store_measure_disk(struct sr_store *store)
{
    struct statvfs vfs;

    if (statvfs(store->options.dir, &vfs) != 0) {
        return false;
    }
    sr_gauge_set(&store->metrics.disk_free_bytes, (int64_t)(vfs.f_bavail * vfs.f_frsize));
    sr_gauge_set(&store->metrics.disk_size_bytes, (int64_t)(vfs.f_blocks * vfs.f_frsize));
    return true;
}

static uint64_t subtract_or_zero(uint64_t bytes, uint64_t amount)
{
    return bytes > amount ? bytes - amount : 0;
}

static uint64_t file_and_free_bytes(const struct sr_store *store)
{
    return read_bytes(&store->metrics.database_bytes) + read_bytes(&store->metrics.disk_free_bytes);
}

static bool shares_disk(const struct sr_store *store, const char *path)
{
    struct stat ours;
    struct stat theirs;
    return stat(store->options.dir, &ours) == 0 && stat(path, &theirs) == 0 &&
           ours.st_dev == theirs.st_dev;
}

/* Returns how much of @available_bytes the Raft log will take until it has its full retention. */
static uint64_t log_growth_bytes(const struct sr_store *store, uint64_t available_bytes)
{
    const char *path = SR_PATH(store->options.data_dir, SR_DIR_LOG);
    if (!shares_disk(store, path)) {
        return 0;
    }
    /* The space of other programs does not count as disk here. The log cannot have it, and is
     * truncated early when the disk fills. */
    uint64_t bytes = sr_tree_bytes(path);
    return subtract_or_zero(
        sr_log_retention_bytes(store->options.log_retention_bytes, available_bytes + bytes), bytes);
}

/* Existing copies count as free space. Otherwise each restore test would lower the usable size,
 * fire its alert, and make the cluster move audit entries. */
static void refresh_capacity(struct sr_store *store)
{
    const char *data_dir = store->options.data_dir;
    uint64_t bytes = file_and_free_bytes(store);
    if (data_dir != NULL) {
        uint64_t now_ms = sr_clock_monotonic_ms();
        if (now_ms < store->capacity_due_ms) {
            return;
        }
        store->capacity_due_ms = now_ms + CAPACITY_INTERVAL_MS;
        uint64_t copies = shares_disk(store, data_dir) ? sr_measure_copies(data_dir) : 0;
        sr_gauge_set(&store->metrics.copy_bytes, (int64_t)copies);
        bytes += copies;
        bytes -= log_growth_bytes(store, bytes);
    }
    store->capacity_bytes = subtract_or_zero(bytes, store->options.disk_reserve_bytes);
}

/* Returns how much of LMDB's map puts may fill. */
static uint64_t map_limit(const struct sr_store *store)
{
    MDB_envinfo info;

    /* This call fails only for a NULL argument. */
    sr_check(mdb_env_info(store->lmdb.env, &info) == MDB_SUCCESS);
    return info.me_mapsize - info.me_mapsize / MAP_RESERVE_DIVISOR;
}

/* Returns @bytes, or less if the quota or LMDB's map requires that. */
static uint64_t cap_size(const struct sr_store *store, uint64_t bytes)
{
    uint64_t mapped = map_limit(store);
    uint64_t limit = bytes < mapped ? bytes : mapped;
    uint64_t quota = atomic_load(&store->quota_bytes);
    return quota > 0 && quota < limit ? quota : limit;
}

static void refresh_audit_budget(struct sr_store *store, uint64_t hard_limit)
{
    uint64_t budget = atomic_load(&store->audit_budget_bytes);
    uint64_t share = budget;
    if (budget == 0) {
        /* Moving entries does not shrink the file, so an oversized file must not lower the budget.
         */
        budget = cap_size(store, sr_usable_bytes(store->capacity_bytes, 0)) / AUDIT_BUDGET_DIVISOR;
        /* Calls beyond a share are rejected, which the usable size must never cause. Nor must
         * a quota that was lowered below the size of the database. */
        uint64_t in_use = read_bytes(&store->metrics.in_use_bytes);
        share = (in_use > hard_limit ? in_use : hard_limit) / AUDIT_BUDGET_DIVISOR;
    }
    sr_gauge_set(&store->metrics.audit_budget_bytes, (int64_t)budget);
    atomic_store(&store->audit_share_bytes, (int64_t)share);
}

/* The quota does not count here. It is no physical limit, and so no reason to withhold a record. */
static void refresh_space_for_reads(struct sr_store *store, uint64_t available_bytes)
{
    uint64_t mapped = map_limit(store) + map_limit(store) / SR_READS_SPACE_DIVISOR;
    uint64_t limit = available_bytes < mapped ? available_bytes : mapped;
    bool log_has_space = read_bytes(&store->metrics.disk_free_bytes) >=
                         store->options.disk_reserve_bytes / READS_LOG_RESERVE_DIVISOR;
    sr_gauge_set(&store->metrics.read_limit_bytes, (int64_t)limit);
    atomic_store(&store->has_space_for_reads,
                 read_bytes(&store->metrics.in_use_bytes) <= limit && log_has_space);
}

void sr_store_refresh(struct sr_store *store)
{
    struct sr_store_metrics *metrics = &store->metrics;

    /* The comparator of the index finds this store's name cipher through a thread-local variable,
     * which a thread sets before it calls LMDB. Measuring itself compares no names. */
    sr_lmdb_enter(&store->lmdb);
    refresh_sizes(store);
    if (!sr_store_measure_disk(store)) {
        return;
    }
    refresh_capacity(store);
    uint64_t usable = sr_usable_bytes(store->capacity_bytes, read_bytes(&metrics->database_bytes));
    uint64_t available =
        subtract_or_zero(file_and_free_bytes(store), store->options.disk_reserve_bytes);
    uint64_t hard_limit = cap_size(store, available - available / SR_READS_SPACE_DIVISOR);
    bool is_full = read_bytes(&metrics->in_use_bytes) > hard_limit;
    bool log_has_space = read_bytes(&metrics->disk_free_bytes) >=
                         store->options.disk_reserve_bytes / LOG_RESERVE_DIVISOR;

    sr_gauge_set(&metrics->hard_limit_bytes, (int64_t)hard_limit);
    sr_gauge_set(&metrics->usable_bytes, (int64_t)cap_size(store, usable));
    refresh_audit_budget(store, hard_limit);
    refresh_space_for_reads(store, available);
    /* These differ if only the Raft log lacks space. A full database can cancel the snapshots
     * that delay its compaction (pin.c), which would not help the Raft log. */
    atomic_store(&store->is_database_full, is_full);
    atomic_store(&store->has_space, !is_full && log_has_space);
}

/* The two setters run on other threads, which must not measure the database. Their values take
 * effect at the next refresh. 0 selects the default budget, or no quota. */
void sr_store_set_audit_budget(struct sr_store *store, uint64_t bytes)
{
    atomic_store(&store->audit_budget_bytes, bytes);
}

void sr_store_set_quota(struct sr_store *store, uint64_t bytes)
{
    atomic_store(&store->quota_bytes, bytes);
}
