/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the snapshot metadata in the file `manifest`, and moves the log's small files to a new
 * data key after a rotation. The metadata names the entry after which libraft replays the log. Once
 * older entries are deleted, the node cannot start without it, so each write replaces the file
 * atomically.
 *
 * Each write also starts a new *epoch*: it derives a key from the node's data key and a new salt.
 * That key encrypts one message, so the nonce counter is always 0, and is not stored.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/file.h"
#include "proto/file_names.h"
#include "storage/raftlog/internal.h"

#define NAME         SR_FILE_MANIFEST
#define TEMPORARY    "manifest.tmp"
#define HEADER_BYTES (SR_RAFTLOG_PREAMBLE_BYTES + 8)
/* The file holds a configuration and a few numbers, and is far smaller. This bound only keeps a
 * corrupt file from causing a huge allocation. */
#define DATA_BYTES_MAX ((size_t)16 * 1024 * 1024)

static int pack(struct sr_raftlog *log, const void *data, size_t size, struct sr_buf *ret_file,
                struct sr_err *err)
{
    struct sr_aead *aead = NULL;
    uint8_t *file = sr_buf_extend(ret_file, HEADER_BYTES + size + SR_AEAD_TAG_BYTES);
    SR_TRY(sr_raftlog_epoch_new(&log->identity, SR_RAFTLOG_MAGIC_METADATA, file, &aead, err));
    sr_put_u64(file + SR_RAFTLOG_PREAMBLE_BYTES, size);
    int status = sr_aead_encrypt(aead, SR_DOMAIN_MANIFEST, sr_aead_next_counter(aead), file,
                                 HEADER_BYTES, data, size, file + HEADER_BYTES, err);
    sr_aead_free(aead);
    return status;
}

/* A lack of space while the temporary file is created or written leaves the old file intact, and
 * can be retried. O_TRUNC then discards the remains. Any other error, including a lack of space in
 * a sync or the rename, fails the log permanently, because the content of the disk is then
 * unknown. */
static int replace(struct sr_raftlog *log, const struct sr_buf *file, struct sr_err *err)
{
    SR_AUTO(sr_fd_close)
    int fd = openat(log->dir_fd, TEMPORARY, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) {
        int status = sr_err_errno(err, SR_IO, errno, "create " TEMPORARY);
        return status == SR_NO_SPACE ? status : sr_raftlog_fail(log, err);
    }
    SR_TRY(sr_raftlog_write_file(log, fd, file->data, file->size, 0, TEMPORARY, err));
    /* Sync before the rename, or a crash could leave the name on an incomplete file. */
    SR_TRY(sr_raftlog_sync_file(log, fd, TEMPORARY, err));
    int renamed = log->disk.rename(log->disk.arg, log->dir_fd, TEMPORARY, NAME);
    if (renamed != 0) {
        sr_err_errno(err, SR_IO, -renamed, "rename " TEMPORARY);
        return sr_raftlog_fail(log, err);
    }
    /* From now on, sr_raftlog_verify treats a missing file as data loss. */
    atomic_store(&log->has_metadata, true);
    /* The rename must be durable before the caller deletes the entries that the old metadata
     * needs. */
    return sr_raftlog_sync_file(log, log->dir_fd, "the log's directory", err);
}

/* The caller holds metadata_mutex. All writers use the same temporary file. */
static int store_metadata(struct sr_raftlog *log, const void *data, size_t size, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    SR_TRY(pack(log, data, size, &file, err));
    return replace(log, &file, err);
}

int sr_raftlog_put_metadata(struct sr_raftlog *log, const void *data, size_t size,
                            struct sr_err *err)
{
    SR_TRY(sr_raftlog_usable(log, err));
    /* read_file would reject the file, and the node could not start again. */
    if (size > DATA_BYTES_MAX) {
        return sr_err_set(err, SR_LIMIT, "manifest of %zu bytes is too large", size);
    }
    sr_raftlog_lock(&log->metadata_mutex);
    int status = store_metadata(log, data, size, err);
    sr_raftlog_unlock(&log->metadata_mutex);
    return status;
}

static int read_file(struct sr_raftlog *log, struct sr_buf *ret_file, struct sr_err *err)
{
    struct stat stat;
    int fd = openat(log->dir_fd, NAME, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO, errno, NAME);
    }
    int status = SR_OK;
    if (fstat(fd, &stat) != 0) {
        status = sr_err_errno(err, SR_IO, errno, NAME);
    } else if (stat.st_size < (off_t)(HEADER_BYTES + SR_AEAD_TAG_BYTES) ||
               stat.st_size > (off_t)(HEADER_BYTES + DATA_BYTES_MAX + SR_AEAD_TAG_BYTES)) {
        /* The lower bound protects the caller's subtraction, and the upper one the allocation. */
        status = sr_err_set(err, SR_CORRUPT, NAME ": invalid size of %lld bytes",
                            (long long)stat.st_size);
    } else {
        size_t size = (size_t)stat.st_size;
        int64_t got = sr_file_pread(fd, sr_buf_extend(ret_file, size), size, 0);
        if (got < 0) {
            status = sr_err_errno(err, SR_IO, (int)-got, "read " NAME);
        } else if ((size_t)got != size) {
            status = sr_err_set(err, SR_CORRUPT, NAME ": it shrank while it was read");
        }
    }
    close(fd);
    return status;
}

/* This needs no lock, because a rename shows a reader either the old file or the new one. It
 * changes nothing on disk, so it also works on a failed log, and its errors do not fail the log.
 * They leave @ret_data unchanged. */
int sr_raftlog_get_metadata(struct sr_raftlog *log, struct sr_buf *ret_data, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = NULL;
    size_t size;

    SR_TRY(read_file(log, &file, err));
    sr_check(file.data != NULL);
    SR_TRY_PREFIX(
        sr_raftlog_epoch_open(&log->identity, SR_RAFTLOG_MAGIC_METADATA, file.data, &aead, err),
        err, NAME);
    size = file.size - HEADER_BYTES - SR_AEAD_TAG_BYTES;
    /* Decryption would fail too, but the stored size lets the error name the cause. */
    if (sr_get_u64(file.data + SR_RAFTLOG_PREAMBLE_BYTES) != size) {
        return sr_err_set(err, SR_CORRUPT, NAME ": truncated to %zu bytes", file.size);
    }
    SR_TRY_PREFIX(sr_aead_decrypt(aead, SR_DOMAIN_MANIFEST, 0, file.data, HEADER_BYTES,
                                  file.data + HEADER_BYTES, size, file.data + HEADER_BYTES, err),
                  err, NAME);
    sr_buf_clear(ret_data);
    sr_buf_append(ret_data, file.data + HEADER_BYTES, size);
    return SR_OK;
}

static int rewrite_metadata(struct sr_raftlog *log, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf data = {0};
    SR_TRY(sr_raftlog_get_metadata(log, &data, err));
    return store_metadata(log, data.data, data.size, err);
}

static int reencrypt_metadata(struct sr_raftlog *log, struct sr_err *err)
{
    /* The lock spans the read and the write, or this could overwrite newer metadata with the
     * old. */
    sr_raftlog_lock(&log->metadata_mutex);
    int status = rewrite_metadata(log, err);
    sr_raftlog_unlock(&log->metadata_mutex);
    /* A log has no metadata before its first snapshot. */
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Returns the last entry that needs a retired data key, or 0. That key can be destroyed only after
 * the caller has released the log up to this entry. A segment without refs has no live entries, and
 * so none to wait for. */
uint64_t sr_raftlog_last_retired_key_index(struct sr_raftlog *log)
{
    uint32_t active = sr_keyring_active_id(log->identity.keyring);
    uint64_t last = 0;
    sr_raftlog_lock(&log->index_mutex);
    for (size_t i = 0; i < log->index.count; i++) {
        const struct sr_raftlog_segment *segment = &log->index.segments[i];
        if (segment->ref_count > 0 && sr_raftlog_epoch_key(segment->preamble) != active) {
            const struct sr_raftlog_ref *ref = &segment->refs[segment->ref_count - 1];
            last = ref->first_index + ref->count - 1;
        }
    }
    sr_raftlog_unlock(&log->index_mutex);
    return last;
}

/* SR_OK lets the caller destroy the retired keys. The vote file and the manifest must be rewritten
 * for that, or the next start could not decrypt them. After a crash between the two, each still
 * names a key in the keyring, and the call can be repeated. */
int sr_raftlog_reencrypt(struct sr_raftlog *log, struct sr_err *err)
{
    /* Segments are never rewritten: the caller must release those with a retired key, and call
     * again. Each new segment uses the active key, so checking the oldest is enough. */
    sr_raftlog_lock(&log->index_mutex);
    uint32_t oldest = sr_raftlog_epoch_key(log->index.segments[0].preamble);
    sr_raftlog_unlock(&log->index_mutex);
    if (oldest != sr_keyring_active_id(log->identity.keyring)) {
        return SR_AGAIN;
    }
    SR_TRY(sr_raftlog_usable(log, err));
    SR_TRY(sr_raftlog_vote_reencrypt(log, err));
    return reencrypt_metadata(log, err);
}
