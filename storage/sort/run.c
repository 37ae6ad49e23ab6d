/* SPDX-License-Identifier: Apache-2.0
 *
 * Cuts a run into blocks of equal size, and encrypts each with AES-256-GCM. Items may span blocks,
 * so the file reveals only their total size.
 *
 * The index by key stores a long prefix only once, however many keys and versions share it. A run
 * must do the same, or it could exceed the free space that was estimated from the database. So each
 * item is preceded by a u32, the number of bytes at the start of its key that equal those of the
 * previous key. These bytes are omitted.
 *
 * Each run has its own random key, and a block's number is its nonce. The numbers of items and
 * blocks stay in memory. So a block that was changed, moved, or cut off is detected. The file is
 * never synced, because it is useless without the process.
 */
#include "storage/sort/run.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/sort/item.h"

#define PLAIN_BYTES (SR_RUN_BLOCK_BYTES - SR_AEAD_TAG_BYTES)
/* The key encrypts nothing else, so its nonces need no domain. */
#define NO_DOMAIN 0
/* Disk space is checked, read ahead, and freed in steps of this many blocks. */
#define STEP_BLOCKS 8
/* The size of the number that precedes an item. */
#define SHARED_COUNT_BYTES 4

struct sr_run {
    struct sr_run_file *file;
    struct sr_aead *aead;
    uint64_t offset; /* of its first block in the file */
    uint64_t unread_items;
    uint64_t blocks_written;
    uint64_t blocks_read;
    uint64_t blocks_freed;
    struct sr_buf block;     /* the plaintext of the current one */
    struct sr_reader unread; /* the rest of that */
    struct sr_buf last_key;  /* of the last item that was written */
    struct sr_buf item;      /* the last one that was read */
};

static _Atomic uint64_t files_bytes;

uint64_t sr_run_files_bytes(void)
{
    return files_bytes;
}

void sr_run_file_close(struct sr_run_file *file)
{
    sr_fd_close(&file->fd);
    files_bytes -= file->size_bytes - file->freed_bytes;
}

struct sr_run *sr_run_new(struct sr_run_file *file)
{
    uint8_t *key = sr_secret_alloc(SR_KEY_BYTES);
    SR_AUTO_SECRET_FREE(key, SR_KEY_BYTES);
    sr_random_bytes(key, SR_KEY_BYTES);
    struct sr_run *run = sr_alloc(sizeof(*run));
    *run = (struct sr_run){.file = file, .aead = sr_aead_new(key), .offset = file->size_bytes};
    sr_buf_reserve(&run->block, SR_RUN_BLOCK_BYTES);
    return run;
}

void sr_run_free(struct sr_run *run)
{
    if (run != NULL) {
        sr_aead_free(run->aead);
        sr_buf_wipe(&run->block);
        sr_buf_wipe(&run->last_key);
        sr_buf_wipe(&run->item);
        sr_free(run);
    }
}

static uint64_t offset_of(const struct sr_run *run, uint64_t block)
{
    return run->offset + block * SR_RUN_BLOCK_BYTES;
}

/* ---- Writing ---- */

static int create_file(struct sr_run_file *file, struct sr_err *err)
{
    file->fd = open(file->dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    /* Some file systems lack O_TMPFILE, which must not prevent a restore. */
    if (file->fd < 0 && errno == EOPNOTSUPP) {
        char path[PATH_MAX];
        sr_path_join(path, file->dir, "sort-XXXXXX");
        file->fd = mkostemp(path, O_CLOEXEC);
        if (file->fd >= 0 && unlink(path) != 0) {
            sr_fd_close(&file->fd);
        }
    }
    if (file->fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "create a temporary file in %s", file->dir);
    }
    /* The kernel could read megabytes ahead in each of hundreds of runs. With little memory, it
     * would evict those pages before their use. */
    (void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_RANDOM);
    sr_write_behind_begin(&file->behind, file->fd, 0, true);
    return SR_OK;
}

/* A running node may share the disk, and needs the reserve. If the disk cannot be measured, the
 * write decides. */
static int check_space(const struct sr_run_file *file, struct sr_err *err)
{
    struct statvfs disk;
    if (statvfs(file->dir, &disk) == 0 &&
        (uint64_t)disk.f_bavail * disk.f_frsize < file->disk_reserve_bytes) {
        return sr_err_set(err, SR_NO_SPACE, "free disk space is below the reserve");
    }
    return SR_OK;
}

static int write_block(struct sr_run *run, struct sr_err *err)
{
    struct sr_run_file *file = run->file;
    uint8_t *block = run->block.data;
    uint64_t offset = offset_of(run, run->blocks_written);
    sr_check(offset == file->size_bytes);
    SR_TRY(file->fd < 0 ? create_file(file, err) : SR_OK);
    SR_TRY(run->blocks_written % STEP_BLOCKS == 0 ? check_space(file, err) : SR_OK);
    memset(block + run->block.size, 0, PLAIN_BYTES - run->block.size);
    SR_TRY(sr_aead_encrypt(run->aead, NO_DOMAIN, run->blocks_written++, NULL, 0, block, PLAIN_BYTES,
                           block, err));
    sr_buf_clear(&run->block);
    file->size_bytes += SR_RUN_BLOCK_BYTES;
    files_bytes += SR_RUN_BLOCK_BYTES;
    int code = sr_file_pwrite(file->fd, block, SR_RUN_BLOCK_BYTES, offset);
    code = code == 0 ? sr_write_behind_to(&file->behind, file->size_bytes) : code;
    return code == 0 ? SR_OK
                     : sr_err_errno(err, SR_IO, -code, "write a temporary file in %s", file->dir);
}

static int write_bytes(struct sr_run *run, const uint8_t *data, size_t left, struct sr_err *err)
{
    while (left > 0) {
        size_t space = PLAIN_BYTES - run->block.size;
        size_t size = left < space ? left : space;
        sr_buf_append(&run->block, data, size);
        data += size;
        left -= size;
        SR_TRY(size == space ? write_block(run, err) : SR_OK);
    }
    return SR_OK;
}

int sr_run_write(struct sr_run *run, const uint8_t *packed, struct sr_err *err)
{
    struct sr_bytes key = sr_sort_key(packed);
    struct sr_buf *last = &run->last_key;
    size_t shared = 0;
    while (shared < key.size && shared < last->size && key.data[shared] == last->data[shared]) {
        shared++;
    }
    last->size = shared;
    sr_buf_reserve_wiping(last, key.size - shared);
    sr_buf_append(last, key.data + shared, key.size - shared);

    uint8_t start[SHARED_COUNT_BYTES + SR_SORT_HEADER_BYTES];
    sr_put_u32(start, (uint32_t)shared);
    memcpy(start + SHARED_COUNT_BYTES, packed, SR_SORT_HEADER_BYTES);
    run->unread_items++;
    SR_TRY(write_bytes(run, start, sizeof(start), err));
    return write_bytes(run, key.data + shared, key.size - shared + sr_sort_value(packed).size, err);
}

int sr_run_finish(struct sr_run *run, struct sr_err *err)
{
    SR_TRY(run->block.size > 0 ? write_block(run, err) : SR_OK);
    sr_buf_wipe(&run->block);
    sr_buf_wipe(&run->last_key);
    return SR_OK;
}

/* ---- Reading ---- */

/* Frees the blocks that have been read, so that the sorted data can take their place on the disk.
 * If the file system cannot do that, closing the file frees them. */
static void free_blocks(struct sr_run *run)
{
    uint64_t bytes = (run->blocks_read - run->blocks_freed) * SR_RUN_BLOCK_BYTES;
    if (fallocate(run->file->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                  (off_t)offset_of(run, run->blocks_freed), (off_t)bytes) == 0) {
        run->file->freed_bytes += bytes;
        files_bytes -= bytes;
    }
    run->blocks_freed = run->blocks_read;
}

static void read_ahead(const struct sr_run *run)
{
    uint64_t left = run->blocks_written - run->blocks_read;
    if (left > 0) {
        (void)posix_fadvise(run->file->fd, (off_t)offset_of(run, run->blocks_read),
                            (off_t)((left < STEP_BLOCKS ? left : STEP_BLOCKS) * SR_RUN_BLOCK_BYTES),
                            POSIX_FADV_WILLNEED);
    }
}

static int read_block(struct sr_run *run, struct sr_err *err)
{
    const struct sr_run_file *file = run->file;
    sr_check(run->blocks_read < run->blocks_written);
    sr_buf_reserve(&run->block, SR_RUN_BLOCK_BYTES);
    uint8_t *block = run->block.data;
    int64_t size =
        sr_file_pread(file->fd, block, SR_RUN_BLOCK_BYTES, offset_of(run, run->blocks_read));
    if (size < 0) {
        return sr_err_errno(err, SR_IO, (int)-size, "read a temporary file in %s", file->dir);
    }
    /* With SR_CORRUPT, a restore test would blame the backup for a fault of this disk. */
    if (size != (int64_t)SR_RUN_BLOCK_BYTES ||
        sr_aead_decrypt(run->aead, NO_DOMAIN, run->blocks_read, NULL, 0, block, PLAIN_BYTES, block,
                        NULL) != SR_OK) {
        return sr_err_set(err, SR_IO, "a temporary file in %s failed authentication", file->dir);
    }
    run->unread = sr_reader_of(block, PLAIN_BYTES);
    run->blocks_read++;
    if (run->blocks_read % STEP_BLOCKS == 0 || run->blocks_read == run->blocks_written) {
        free_blocks(run);
        read_ahead(run);
    }
    return SR_OK;
}

static int read_bytes(struct sr_run *run, uint8_t *out, size_t size, struct sr_err *err)
{
    while (size > 0) {
        SR_TRY(sr_reader_left(&run->unread) == 0 ? read_block(run, err) : SR_OK);
        size_t left = sr_reader_left(&run->unread);
        struct sr_bytes part = sr_read_bytes(&run->unread, size < left ? size : left);
        memcpy(out, part.data, part.size); /* NOLINT: reading what is left cannot fail */
        out += part.size;
        size -= part.size;
    }
    return SR_OK;
}

int sr_run_read(struct sr_run *run, const uint8_t **ret_packed, struct sr_err *err)
{
    if (run->unread_items == 0) {
        *ret_packed = NULL;
        return SR_OK;
    }
    run->unread_items--;
    uint8_t start[SHARED_COUNT_BYTES + SR_SORT_HEADER_BYTES] = {0};
    const uint8_t *header = start + SHARED_COUNT_BYTES;
    SR_TRY(read_bytes(run, start, sizeof(start), err));

    /* The omitted bytes are still in place from the previous item. */
    struct sr_buf *item = &run->item;
    size_t size = sr_sort_packed_bytes(header);
    size_t known = SR_SORT_HEADER_BYTES + (size_t)sr_get_u32(start);
    sr_buf_reserve_wiping(item, size > item->size ? size - item->size : 0);
    item->size = size;
    memcpy(item->data, header, SR_SORT_HEADER_BYTES);
    SR_TRY(read_bytes(run, item->data + known, size - known, err));
    *ret_packed = item->data;
    return SR_OK;
}
