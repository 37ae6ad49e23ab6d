/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens LMDB's file and reads its pages. It checks the two meta pages first, and marks every page
 * that is read, so that no page is used twice.
 *
 * This is the lowest layer of the checks for corruption, which LMDB itself lacks. Every number
 * in the file is untrusted. Pages are read with pread, because a truncated file or a bad sector
 * would raise SIGBUS in a mapping. The marks also keep a walk from following a cycle.
 *
 * A meta page has the roots of one committed transaction. pages_impl.h has the layouts that the
 * offsets here refer to.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/file.h"
#include "storage/mvcc/lmdb/pages_impl.h"

#define META_MAGIC   UINT32_C(0xBEEFC0DE)
#define META_VERSION 1u
#define META_BYTES   136u
/* How many pages may lie beyond the end of the file. This keeps a corrupt page count from causing a
 * huge bitmap. It allows 4 GiB with pages of 4 KiB, at a cost of 128 KiB in the bitmap. */
#define UNWRITTEN_MAX (UINT64_C(1) << 20)
#define METAS         2u
#define PAGE_SIZE_MIN 512u
/* LMDB uses the system's page size up to this, because offsets within a page have 16 bits. */
#define PAGE_SIZE_MAX 32768u

struct meta {
    uint32_t page_size;
    uint64_t last_page;
    uint64_t transaction;
    struct sr_page_tree free;
    struct sr_page_tree main;
};

static int read_at(const struct sr_page_file *file, uint64_t offset, void *out, size_t size,
                   struct sr_err *err)
{
    int64_t got = sr_file_pread(file->fd, out, size, offset);

    if (got < 0) {
        return sr_err_errno(err, SR_IO, (int)-got, "read at %" PRIu64, offset);
    }
    if ((uint64_t)got != size) {
        return sr_err_set(err, SR_CORRUPT, "file truncated at offset %" PRIu64,
                          offset + (uint64_t)got);
    }
    return SR_OK;
}

void sr_page_tree_read(const uint8_t bytes[TREE_BYTES], struct sr_page_tree *ret)
{
    *ret = (struct sr_page_tree){
        .flags = sr_page_u16(bytes + 4),
        .depth = sr_page_u16(bytes + 6),
        .branch_pages = sr_page_u64(bytes + 8),
        .leaf_pages = sr_page_u64(bytes + 16),
        .overflow_pages = sr_page_u64(bytes + 24),
        .entries = sr_page_u64(bytes + 32),
        .root = sr_page_u64(bytes + 40),
    };
}

/* ---- Metas ---- */

static int read_meta(const struct sr_page_file *file, uint64_t page, uint64_t offset,
                     struct meta *ret, struct sr_err *err)
{
    uint8_t bytes[PAGE_HEADER + META_BYTES];
    const uint8_t *meta = bytes + PAGE_HEADER;
    SR_TRY(read_at(file, offset, bytes, sizeof(bytes), err));
    if (sr_page_u16(bytes + 10) != PAGE_META || sr_page_u64(bytes) != page ||
        sr_page_u32(meta) != META_MAGIC) {
        return sr_err_set(err, SR_CORRUPT, "page %" PRIu64 " is not a meta page", page);
    }
    /* The file of another version of LMDB may be intact, so it is not reported as corrupt. */
    if (sr_page_u32(meta + 4) != META_VERSION) {
        return sr_err_set(err, SR_FORMAT, "unsupported LMDB format %u", sr_page_u32(meta + 4));
    }
    /* LMDB keeps the page size in an otherwise unused field of the free tree. */
    ret->page_size = sr_page_u32(meta + 24);
    sr_page_tree_read(meta + 24, &ret->free);
    sr_page_tree_read(meta + 24 + TREE_BYTES, &ret->main);
    ret->last_page = sr_page_u64(meta + 24 + 2 * TREE_BYTES);
    ret->transaction = sr_page_u64(meta + 32 + 2 * TREE_BYTES);
    /* The page size becomes a divisor and the size of buffers that must hold a page header, so it
     * is validated before any use. */
    if (ret->page_size < PAGE_SIZE_MIN || ret->page_size > PAGE_SIZE_MAX ||
        (ret->page_size & (ret->page_size - 1)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "meta %" PRIu64 ": invalid page size %u", page,
                          ret->page_size);
    }
    return SR_OK;
}

/* Transactions alternate between the two meta pages, so their numbers differ by one and match
 * the page's parity. Before the first transaction both are 0. LMDB uses the page with the higher
 * number, so a corrupt number could silently roll the database back. */
static int check_metas(const struct meta metas[METAS], struct sr_err *err)
{
    uint64_t even = metas[0].transaction;
    uint64_t odd = metas[1].transaction;

    if (metas[0].page_size != metas[1].page_size) {
        return sr_err_set(err, SR_CORRUPT, "meta pages disagree on the page size");
    }
    if ((even == 0 && odd == 0) ||
        (even % 2 == 0 && odd % 2 == 1 && (even + 1 == odd || odd + 1 == even))) {
        return SR_OK;
    }
    return sr_err_set(err, SR_CORRUPT,
                      "meta pages have inconsistent transactions %" PRIu64 " and %" PRIu64, even,
                      odd);
}

static int use_meta(struct sr_page_file *file, const struct meta *newest, uint64_t bytes,
                    struct sr_err *err)
{
    file->page_size = newest->page_size;
    file->pages = bytes / newest->page_size;
    file->last_page = newest->last_page;
    file->transaction = newest->transaction;
    file->free = newest->free;
    file->main = newest->main;
    /* Free pages at the end of the file may never have been written, but no more than one
     * transaction adds. Truncation is detected later, when a used page is missing. Pages 0 and 1
     * are the meta pages, which every file has. */
    if (file->last_page < 1 || file->last_page > file->pages + UNWRITTEN_MAX) {
        return sr_err_set(err, SR_CORRUPT, "%" PRIu64 " pages", file->last_page);
    }
    /* The size comes from the file, so a failed allocation is an error and does not abort the
     * process. */
    file->used = sr_try_alloc(file->last_page / 8 + 1);
    if (file->used == NULL) {
        return sr_err_set(err, SR_LIMIT, "no memory for %" PRIu64 " pages", file->last_page);
    }
    memset(file->used, 0, file->last_page / 8 + 1);
    return SR_OK;
}

static int open_metas(struct sr_page_file *file, uint64_t bytes, struct sr_err *err)
{
    struct meta metas[METAS];
    /* The first meta page has the page size, and thus the position of the second. */
    SR_TRY(read_meta(file, 0, 0, &metas[0], err));
    SR_TRY(read_meta(file, 1, metas[0].page_size, &metas[1], err));
    SR_TRY(check_metas(metas, err));
    return use_meta(file, &metas[metas[1].transaction > metas[0].transaction], bytes, err);
}

/* The scrub uses this while LMDB is writing. It must see the trees of its own read transaction, so
 * it reads only that meta page; a commit may be overwriting the other one. */
int sr_page_file_load(struct sr_page_file *file, uint64_t transaction, struct sr_err *err)
{
    uint64_t page = transaction % METAS;
    struct meta meta = {0};
    struct stat info;
    SR_TRY(read_meta(file, page, page * file->page_size, &meta, err));
    if (meta.transaction != transaction || meta.page_size != file->page_size) {
        return sr_err_set(err, SR_CORRUPT,
                          "meta %" PRIu64 " does not match the committed transaction", page);
    }
    if (fstat(file->fd, &info) != 0) {
        return sr_err_errno(err, SR_IO, errno, "stat");
    }
    return use_meta(file, &meta, (uint64_t)info.st_size, err);
}

int sr_page_file_open(struct sr_page_file *file, const char *path, bool *ret_empty,
                      struct sr_err *err)
{
    struct stat info;
    int status = SR_OK;

    *file = (struct sr_page_file){.fd = open(path, O_RDONLY | O_CLOEXEC)};
    *ret_empty = false;
    /* A new node has no file yet. The caller decides whether one must exist. */
    if (file->fd < 0 && errno == ENOENT) {
        *ret_empty = true;
        return SR_OK;
    }
    if (file->fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open");
    }
    if (fstat(file->fd, &info) != 0) {
        status = sr_err_errno(err, SR_IO, errno, "stat");
    } else if (info.st_size == 0) {
        *ret_empty = true;
    } else {
        status = open_metas(file, (uint64_t)info.st_size, err);
    }
    if (status != SR_OK || *ret_empty) {
        sr_page_file_close(file);
    }
    return status;
}

/* Only the scrub sets `map` and fills `cold`. It releases its file without this function, because
 * its descriptor belongs to LMDB. */
void sr_page_file_close(struct sr_page_file *file)
{
    if (file->fd >= 0) {
        (void)close(file->fd);
    }
    sr_free(file->used);
    file->used = NULL;
    file->fd = -1;
}

/* ---- Pages ---- */

static bool is_used(const struct sr_page_file *file, uint64_t page)
{
    return (file->used[page / 8] >> (page % 8) & 1) != 0;
}

/* Once the free list is walked, an unmarked page beyond the end suggests a truncated file. A check
 * that skips the large tables would not notice that otherwise. */
bool sr_page_file_end_is_marked(const struct sr_page_file *file)
{
    for (uint64_t page = file->pages; page <= file->last_page; page++) {
        if (!is_used(file, page)) {
            return false;
        }
    }
    return true;
}

/* Notes a page that the scrub should evict from the page cache afterward, so that it does not
 * displace the data that clients use. This must precede the read, which caches it. Overflow pages
 * are not noted, and stay cached. The records, which make up most of the data, are split so that
 * they need none. */
static void record_if_uncached(struct sr_page_file *file, uint64_t page)
{
    unsigned char cached = 1;

    if (file->map != NULL && page < file->pages &&
        mincore(file->map + page * file->page_size, 1, &cached) == 0 && (cached & 1) == 0) {
        sr_buf_append_u64(&file->cold, page);
    }
}

int sr_page_mark_used(struct sr_page_file *file, uint64_t page, struct sr_err *err)
{
    /* The bound is last_page and not the end of the file, because a free page may never have been
     * written. */
    if (page < METAS || page > file->last_page) {
        return sr_err_set(err, SR_CORRUPT,
                          "page %" PRIu64 " is out of range; the last page is %" PRIu64, page,
                          file->last_page);
    }
    if (is_used(file, page)) {
        return sr_err_set(err, SR_CORRUPT, "page %" PRIu64 " is used twice", page);
    }
    file->used[page / 8] |= (uint8_t)(1u << (page % 8));
    return SR_OK;
}

int sr_page_read(struct sr_page_file *file, uint64_t page, uint8_t *out, struct sr_err *err)
{
    SR_TRY(sr_page_mark_used(file, page, err));

    record_if_uncached(file, page);
    /* The scrub limits its batches by this count. */
    file->read_bytes += file->page_size;
    SR_TRY(read_at(file, page * file->page_size, out, file->page_size, err));
    /* Each page starts with its own number, which reveals a write that went to the wrong place. */
    if (sr_page_u64(out) != page) {
        return sr_err_set(err, SR_CORRUPT, "page %" PRIu64 " has the header of page %" PRIu64, page,
                          sr_page_u64(out));
    }
    return SR_OK;
}

int sr_page_read_overflow(struct sr_page_file *file, uint64_t page, size_t size, struct sr_buf *out,
                          uint64_t *ret_pages, struct sr_err *err)
{
    uint8_t header[PAGE_HEADER];
    uint64_t least = (PAGE_HEADER + (uint64_t)size + file->page_size - 1) / file->page_size;
    uint64_t pages;
    SR_TRY(sr_page_mark_used(file, page, err));
    SR_TRY(read_at(file, page * file->page_size, header, sizeof(header), err));
    /* A large value takes consecutive pages, of which only the first has a header. There may be
     * more than it needs, because LMDB reuses the pages if the transaction that wrote a value
     * replaces it with a smaller one. */
    pages = sr_page_u32(header + 12);
    if (sr_page_u64(header) != page || sr_page_u16(header + 10) != PAGE_OVERFLOW || pages < least ||
        pages > file->last_page) {
        return sr_err_set(err, SR_CORRUPT, "page %" PRIu64 " is not a valid overflow page", page);
    }
    /* A corrupt @size must not cause an allocation larger than the file. The first test keeps the
     * subtraction from wrapping around. */
    if (least > file->pages || page > file->pages - least) {
        return sr_err_set(err, SR_CORRUPT, "the overflow value at page %" PRIu64 " is truncated",
                          page);
    }
    for (uint64_t i = 1; i < pages; i++) {
        SR_TRY(sr_page_mark_used(file, page + i, err));
    }
    SR_TRY(
        read_at(file, page * file->page_size + PAGE_HEADER, sr_buf_extend(out, size), size, err));
    file->read_bytes += size;
    *ret_pages = pages;
    return SR_OK;
}
