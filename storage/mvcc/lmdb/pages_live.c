/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads pages of an open database through LMDB's own file descriptor, so that a node that has run
 * out of descriptors can still check them.
 */
#include "storage/mvcc/lmdb/pages_live.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"

/* A read transaction does not protect its meta page: the second later commit overwrites it. The
 * result, valid or corrupt, therefore counts only if no later commit has happened at all. */
static int load_meta(struct sr_live_pages *live, const struct sr_lmdb *lmdb, struct sr_err *err)
{
    MDB_txn *later = NULL;
    int status = sr_page_file_load(&live->file, mdb_txn_id(live->txn), err);
    int code = mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &later);

    if (code != 0) {
        return sr_lmdb_failed(code, "begin read transaction", err);
    }
    if (mdb_txn_id(later) != mdb_txn_id(live->txn)) {
        status = sr_err_set(err, SR_LIMIT, "interrupted by a concurrent commit");
    }
    mdb_txn_abort(later);
    return status;
}

/* Finds the address of LMDB's map, which LMDB does not expose, from a value in it: the value's page
 * starts with its page number, which has just been checked. */
static int find_map(struct sr_live_pages *live, const struct sr_lmdb *lmdb, struct sr_err *err)
{
    MDB_val value;
    SR_TRY(sr_meta_get(lmdb, live->txn, "format", &value, err));

    if (lmdb->page_bytes == (size_t)sysconf(_SC_PAGESIZE)) {
        uint8_t *page = (uint8_t *)value.mv_data - (uintptr_t)value.mv_data % lmdb->page_bytes;
        live->file.map = page - sr_page_u64(page) * lmdb->page_bytes;
    }
    return SR_OK;
}

int sr_live_pages_begin(struct sr_live_pages *live, const struct sr_lmdb *lmdb, const char *table,
                        struct sr_err *err)
{
    *live = (struct sr_live_pages){.file.page_size = (uint32_t)lmdb->page_bytes};
    sr_check(mdb_env_get_fd(lmdb->env, &live->file.fd) == 0);
    /* Pages read ahead by the kernel would look cached and never be evicted. */
    (void)posix_fadvise(live->file.fd, 0, 0, POSIX_FADV_RANDOM);
    sr_lmdb_enter(lmdb);
    int code = mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &live->txn);
    if (code != 0) {
        return sr_lmdb_failed(code, "begin read transaction", err);
    }
    SR_TRY(load_meta(live, lmdb, err));
    SR_TRY(sr_page_file_find(&live->file, table, &live->tree, err));
    return find_map(live, lmdb, err);
}

/* Evicts the pages in contiguous runs. The kernel keeps mapped pages, so they are unmapped
 * first. */
static void drop_cold(const struct sr_page_file *file)
{
    const struct sr_buf *cold = &file->cold;

    for (size_t at = 0; at < cold->size;) {
        uint64_t first = sr_get_u64(cold->data + at);
        uint64_t count = 0;
        for (; at < cold->size && sr_get_u64(cold->data + at) == first + count; at += 8) {
            count++;
        }
        uint64_t offset = first * file->page_size;
        uint64_t size = count * file->page_size;
        (void)madvise(file->map + offset, size, MADV_DONTNEED);
        (void)posix_fadvise(file->fd, (off_t)offset, (off_t)size, POSIX_FADV_DONTNEED);
    }
}

void sr_live_pages_end(struct sr_live_pages *live)
{
    if (live->txn != NULL) {
        mdb_txn_abort(live->txn);
    }
    drop_cold(&live->file);
    sr_buf_close(&live->file.cold);
    sr_free(live->file.used);
}
