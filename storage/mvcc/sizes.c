/* SPDX-License-Identifier: Apache-2.0
 *
 * Measures the database after a flush, for the metrics and for reading ahead.
 */
#include "storage/mvcc/store_internal.h"

/* An allowance for pages that belong to no table and cannot be reused either: LMDB's own tables,
 * and what the last two commits have replaced. */
#define OVERHEAD_PAGES UINT64_C(16)

static uint64_t table_bytes(const MDB_stat *stat)
{
    return (uint64_t)stat->ms_psize *
           (stat->ms_branch_pages + stat->ms_leaf_pages + stat->ms_overflow_pages);
}

void sr_store_refresh_sizes(struct sr_store *store)
{
    struct sr_lmdb *lmdb = &store->lmdb;
    const MDB_dbi tables[] = {lmdb->meta,    lmdb->epoch, lmdb->idx,     lmdb->log,
                              lmdb->request, lmdb->lease, lmdb->attached};
    size_t count = sizeof(tables) / sizeof(tables[0]) - (atomic_load(&lmdb->has_leases) ? 0 : 2);
    uint64_t in_use = 0;
    MDB_txn *txn;
    MDB_envinfo info;
    MDB_stat stat;
    MDB_val format;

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
        store->idx_leaves = stat.ms_leaf_pages;
        sr_gauge_set(&store->metrics.unindexed_entries,
                     (int64_t)sr_index_buffer_count(&store->index_buffer));
        sr_gauge_set(&store->metrics.keys,
                     (int64_t)(stat.ms_entries - lmdb->digests.sums[SR_DIGEST_LINK_COUNT] +
                               sr_index_buffer_count(&store->index_buffer)));
    }
    if (atomic_load(&lmdb->has_audit) && mdb_stat(txn, lmdb->audit, &stat) == 0) {
        in_use += table_bytes(&stat);
        sr_gauge_set(&store->metrics.audit_bytes, (int64_t)table_bytes(&stat));
    }
    if (mdb_env_info(lmdb->env, &info) == 0 &&
        sr_meta_get(lmdb, txn, "format", &format, NULL) == SR_OK) {
        uint64_t bytes = (info.me_last_pgno + 1) * lmdb->page_bytes;
        in_use += OVERHEAD_PAGES * lmdb->page_bytes;
        sr_gauge_set(&store->metrics.in_use_bytes, (int64_t)(in_use < bytes ? in_use : bytes));
        sr_gauge_set(&store->metrics.database_bytes, (int64_t)bytes);
        sr_read_around(format.mv_data, lmdb->page_bytes, info.me_mapsize, bytes,
                       store->options.memory_bytes);
    }
    mdb_txn_abort(txn);
}
