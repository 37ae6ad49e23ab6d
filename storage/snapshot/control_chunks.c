/* SPDX-License-Identifier: Apache-2.0
 *
 * Cuts the control rows into chunks, and moves each full one to a temporary file. Most stores have
 * only one chunk, and so need no file. The file has no name, so a crash leaves nothing behind, and
 * is encrypted with a random key that exists only in memory.
 *
 * A chunk that cannot be written stays in memory. A full disk must not prevent a backup, or the
 * snapshot for a new member with a larger disk.
 */
#include "storage/snapshot/control_chunks.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/file.h"
#include "base/secret.h"
#include "storage/mvcc/history/hold_rows.h"
#include "storage/snapshot/format.h"

struct sr_control_chunk {
    struct sr_buf rows; /* empty: they are in the file */
    uint64_t offset;
    size_t size; /* in the file, without the tag */
};

struct loader {
    struct sr_control_chunks *chunks;
    const char *dir;
    struct sr_buf *holds;
};

static bool open_file(struct sr_control_chunks *chunks, const char *dir)
{
    chunks->fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (chunks->fd < 0) {
        return false;
    }
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    sr_random_bytes(key, sizeof(key));
    chunks->aead = sr_aead_new(key);
    return true;
}

/* Each chunk is encrypted at most once, so its number can be the nonce. */
static void move_to_file(struct sr_control_chunks *chunks, size_t number, const char *dir)
{
    if (chunks->aead == NULL && !open_file(chunks, dir)) {
        return;
    }
    struct sr_control_chunk *chunk = &chunks->list[number];
    SR_AUTO(sr_buf_close) struct sr_buf encrypted = {0};
    (void)sr_buf_extend(&encrypted, chunk->rows.size + SR_AEAD_TAG_BYTES);
    if (sr_aead_encrypt(chunks->aead, SR_DOMAIN_CONTROL, number, NULL, 0, chunk->rows.data,
                        chunk->rows.size, encrypted.data, NULL) != SR_OK ||
        sr_file_pwrite(chunks->fd, encrypted.data, encrypted.size, chunks->file_bytes) != 0) {
        return;
    }
    chunk->offset = chunks->file_bytes;
    chunk->size = chunk->rows.size;
    chunks->file_bytes += encrypted.size;
    sr_buf_wipe(&chunk->rows);
}

static void add_row(void *arg, struct sr_bytes row)
{
    const struct loader *loader = arg;
    struct sr_control_chunks *chunks = loader->chunks;
    bool is_full = chunks->count > 0 &&
                   chunks->list[chunks->count - 1].rows.size + row.size > SR_SNAPSHOT_CHUNK_FILL;
    if (is_full) {
        move_to_file(chunks, chunks->count - 1, loader->dir);
    }
    if (is_full || chunks->count == 0) {
        chunks->list = sr_realloc(chunks->list, (chunks->count + 1) * sizeof(*chunks->list));
        chunks->list[chunks->count++] = (struct sr_control_chunk){0};
    }
    struct sr_buf *rows = &chunks->list[chunks->count - 1].rows;
    sr_buf_reserve_wiping(rows, row.size); /* a row can have the hash of a password */
    sr_buf_append(rows, row.data, row.size);
    if (loader->holds != NULL) {
        sr_hold_rows_select(row, loader->holds);
    }
}

int sr_control_chunks_load(struct sr_control_chunks *chunks, struct sr_view *view, int64_t since,
                           const char *dir, struct sr_buf *holds, struct sr_err *err)
{
    return sr_control_each(view, since, add_row, &(struct loader){chunks, dir, holds}, err);
}

int sr_control_chunks_get(struct sr_control_chunks *chunks, size_t number, struct sr_buf *out,
                          struct sr_err *err)
{
    sr_check(number < chunks->count);
    const struct sr_control_chunk *chunk = &chunks->list[number];
    sr_buf_append_u8(out, SR_SNAPSHOT_CONTROL);
    if (chunk->rows.size > 0) {
        sr_buf_append(out, chunk->rows.data, chunk->rows.size);
        return SR_OK;
    }
    SR_AUTO(sr_buf_close) struct sr_buf encrypted = {0};
    (void)sr_buf_extend(&encrypted, chunk->size + SR_AEAD_TAG_BYTES);
    if (sr_file_pread(chunks->fd, encrypted.data, encrypted.size, chunk->offset) !=
            (int64_t)encrypted.size ||
        sr_aead_decrypt(chunks->aead, SR_DOMAIN_CONTROL, number, NULL, 0, encrypted.data,
                        chunk->size, sr_buf_extend(out, chunk->size), NULL) != SR_OK) {
        return sr_err_set(err, SR_REJECTED, "the temporary file of control rows is unreadable");
    }
    return SR_OK;
}

void sr_control_chunks_close(struct sr_control_chunks *chunks)
{
    for (size_t i = 0; i < chunks->count; i++) {
        sr_buf_wipe(&chunks->list[i].rows);
    }
    sr_free(chunks->list);
    if (chunks->aead != NULL) {
        sr_fd_close(&chunks->fd);
        sr_aead_free(chunks->aead);
    }
    *chunks = (struct sr_control_chunks){0};
}
