/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads pages of an open database through LMDB's own file descriptor, so that a node that has run
 * out of descriptors can still check them.
 *
 * This serves the scrub, the background check for corruption. A read transaction keeps the pages
 * of one snapshot unchanged while flushes continue. The scrub reads the entire file over time,
 * which would push the data that clients use out of the page cache. So the pages that were not
 * cached before are noted, and evicted afterward. That is only an optimization, and its errors
 * are ignored.
 */
#include "storage/mvcc/lmdb/pages_live.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"

/* A read transaction does not protect its meta page: the second later commit overwrites it. The
 * result, valid or corrupt, therefore counts only if no later commit has happened at all. After
 * one later commit, the second may already be writing. SR_LIMIT makes the caller retry, whereas
 * a torn read reported as corruption would fail the store. */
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
 * starts with its page number, which has just been checked. "format" is used because every database
 * has it, and it is small enough to lie within a leaf. mincore and madvise need the address. */
static int find_map(struct sr_live_pages *live, const struct sr_lmdb *lmdb, struct sr_err *err)
{
    MDB_val value;
    SR_TRY(sr_meta_get(lmdb, live->txn, "format", &value, err));

    /* The kernel reports and evicts its own pages. If LMDB's have another size, the map stays
     * unknown and nothing is evicted. */
    if (lmdb->page_bytes == (size_t)sysconf(_SC_PAGESIZE)) {
        live->file.map = sr_page_map_of(value.mv_data, lmdb->page_bytes);
    }
    return SR_OK;
}

int sr_live_pages_begin(struct sr_live_pages *live, const struct sr_lmdb *lmdb, const char *table,
                        struct sr_err *err)
{
    *live = (struct sr_live_pages){.file.page_size = (uint32_t)lmdb->page_bytes};
    sr_check(mdb_env_get_fd(lmdb->env, &live->file.fd) == 0);
    /* Pages read ahead by the kernel would look cached and never be evicted. The advice is not
     * undone, because LMDB reads through its map, for which read-ahead is off too. */
    (void)posix_fadvise(live->file.fd, 0, 0, POSIX_FADV_RANDOM);
    /* The caller may search the index through this transaction. Its comparator takes the cipher for
     * key names from a thread-local variable. */
    sr_lmdb_enter(lmdb);
    int code = mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &live->txn);
    if (code != 0) {
        return sr_lmdb_failed(code, "begin read transaction", err);
    }
    SR_TRY(load_meta(live, lmdb, err));
    /* This also checks the pages of `meta`, which find_map then reads through LMDB. */
    SR_TRY(sr_page_file_find(&live->file, table, &live->tree, err));
    return find_map(live, lmdb, err);
}

/* Evicts the pages in contiguous runs, which saves system calls. The scrub has also read rows
 * through LMDB's map, and the kernel keeps mapped pages, so madvise unmaps them first. This is safe
 * even if another thread now reads a page, or a flush has reused it: the next access maps it again,
 * and the kernel never discards unwritten changes. */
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
    /* The caller also ends a check whose transaction has failed to begin. */
    if (live->txn != NULL) {
        mdb_txn_abort(live->txn);
    }
    drop_cold(&live->file);
    sr_buf_close(&live->file.cold);
    /* sr_page_file_close would also close the descriptor, which belongs to LMDB. */
    sr_free(live->file.used);
}
