/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies a staged state on disk. The check of its pages and index takes about as long as reading
 * its records back, so for a large state a second thread runs it. The records are then read under
 * the protection that a running node has (decision 0050).
 */
#include <string.h>

#include "base/check.h"
#include "base/thread.h"
#include "storage/mvcc/lmdb/index_check.h"
#include "storage/snapshot/writer_impl.h"

#define CHECK_FIRST_BYTES_MAX ((uint64_t)64 * 1024 * 1024)

static int check_count(const struct sr_snapshot_writer *writer, uint64_t versions,
                       struct sr_err *err)
{
    struct sr_lmdb *lmdb = &writer->store->lmdb;
    MDB_stat stat = {0};
    MDB_txn *txn;
    int status;

    sr_lmdb_enter(lmdb);
    status = mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &txn);
    if (status != 0) {
        return sr_lmdb_failed(status, "count", err);
    }
    status = mdb_stat(txn, lmdb->idx, &stat);
    mdb_txn_abort(txn);
    if (status != 0) {
        return sr_lmdb_failed(status, "count", err);
    }
    stat.ms_entries -= lmdb->digests.sums[SR_DIGEST_LINK_COUNT];
    if (stat.ms_entries != versions) {
        return sr_err_set(err, SR_CORRUPT, "the index has %zu entries, expected %llu",
                          stat.ms_entries, (unsigned long long)versions);
    }
    return SR_OK;
}

/* Runs the checks that opening the store has skipped. */
static int check_fully(struct sr_store *store, struct sr_err *err)
{
    MDB_txn *txn = NULL;

    sr_lmdb_enter(&store->lmdb);
    int code = mdb_txn_begin(store->lmdb.env, NULL, MDB_RDONLY, &txn);
    if (code != 0) {
        return sr_lmdb_failed(code, "check the index", err);
    }
    int status = sr_verify_file(&store->lmdb, txn, store->dir, store->index_buffer.indexed, err);
    mdb_txn_abort(txn);
    store->lmdb.fully_checked = status == SR_OK; /* views do not read it */
    return status;
}

static void *run_full_check(void *arg)
{
    struct sr_snapshot_writer *writer = arg;

    writer->check.err.status = check_fully(writer->store, &writer->check.err);
    return NULL;
}

int sr_snapshot_writer_check_entries(const struct sr_snapshot_writer *writer, struct sr_err *err)
{
    struct sr_store *store = writer->store;
    MDB_txn *txn = NULL;

    sr_lmdb_enter(&store->lmdb);
    int code = mdb_txn_begin(store->lmdb.env, NULL, MDB_RDONLY, &txn);
    if (code != 0) {
        return sr_lmdb_failed(code, "check entries", err);
    }
    int status = sr_verify_entries(&store->lmdb, txn, store->dir, err);
    mdb_txn_abort(txn);
    return status;
}

int sr_snapshot_writer_set_syncing(struct sr_snapshot_writer *writer, bool syncs,
                                   struct sr_err *err)
{
    if (!writer->options.defers_sync) {
        return SR_OK;
    }
    MDB_env *env = writer->store->lmdb.env;
    sr_check(mdb_env_set_flags(env, MDB_NOSYNC, !syncs) == 0);
    int code = syncs ? mdb_env_sync(env, 1) : 0;
    /* Never SR_NO_SPACE: a retry would not write the lost pages again. */
    return code == 0 ? SR_OK : sr_err_set(err, SR_IO, "sync the database: %s", mdb_strerror(code));
}

int sr_snapshot_writer_sync(struct sr_snapshot_writer *writer, uint64_t versions,
                            struct sr_err *err)
{
    uint64_t bytes_max = writer->options.check_first_bytes_max;

    SR_TRY(sr_snapshot_writer_set_syncing(writer, true, err));
    SR_TRY(
        sr_snapshot_writer_reopen(writer, bytes_max != 0 ? bytes_max : CHECK_FIRST_BYTES_MAX, err));
    return check_count(writer, versions, err);
}

void sr_snapshot_writer_check_begin(struct sr_snapshot_writer *writer)
{
    struct sr_full_check *check = &writer->check;

    sr_check(!check->is_running);
    check->err = (struct sr_err){0};
    if (writer->store->lmdb.fully_checked) {
        return;
    }
    check->is_running =
        sr_thread_start(&check->thread, "sr-snap-check", run_full_check, writer) == 0;
    if (!check->is_running) {
        (void)run_full_check(writer);
    }
}

int sr_snapshot_writer_check_end(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    struct sr_full_check *check = &writer->check;

    if (SR_TAKE(check->is_running)) {
        sr_check(pthread_join(check->thread, NULL) == 0);
    }
    if (check->err.status != SR_OK && err != NULL) {
        *err = check->err;
    }
    return check->err.status;
}
