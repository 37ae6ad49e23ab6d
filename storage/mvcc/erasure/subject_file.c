/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads, writes, and destroys subject key files. Each frame has its own key and is bound to its
 * file and offset. Frames are sector-aligned, so a torn write cannot corrupt the previous frame.
 */
#include "storage/mvcc/erasure/subject_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/secret.h"
#include "proto/file_names.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/lmdb/lmdb_format.h"
#include "storage/mvcc/store_internal.h"

#define NAME            "subjects"
#define META_BYTES      24
#define SECTOR_BYTES    512
#define HEAD_BYTES      (8 + SR_SALT_BYTES)
#define CHUNK_BYTES_MAX (SR_KEY_BYTES + SR_SUBJECT_CHUNK_ROWS * SR_SUBJECT_ROW_BYTES)
/* Small frames waste space, so the file is rewritten when it exceeds this size. */
#define BYTES_PER_ROW_MAX 80
#define SLACK_BYTES       65536

/* The file is read only at startup, so it is rewritten daily to limit latent corruption. */
#define AGE_NS_MAX (UINT64_C(86400) * 1000000000)

static size_t frame_bytes(size_t chunk_bytes)
{
    return (HEAD_BYTES + chunk_bytes + SR_AEAD_TAG_BYTES + SECTOR_BYTES - 1) / SECTOR_BYTES *
           SECTOR_BYTES;
}

static int open_file(const struct sr_store *store, uint64_t number, int flags, int *ret,
                     struct sr_err *err)
{
    char path[PATH_MAX + 32];
    (void)snprintf(path, sizeof(path), "%s/" SR_FILE_SUBJECTS ".%" PRIu64, store->dir, number);
    *ret = open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
    return *ret >= 0
               ? SR_OK
               : sr_err_errno(err, errno == ENOENT ? SR_CORRUPT : SR_IO, errno, "open %s", path);
}

/* Encrypts or decrypts in place the @frame at offset file->bytes. */
static int crypt_frame(const struct sr_store *store, const struct sr_subject_file *file,
                       uint8_t *frame, bool encrypts, struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    uint8_t aad[16];
    uint8_t *chunk = frame + HEAD_BYTES;
    size_t size = sr_get_u32(frame);
    int status = sr_keyring_derive(store->options.keyring, sr_get_u32(frame + 4), NAME, frame + 8,
                                   SR_SALT_BYTES, key, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? sr_err_set(err, SR_CORRUPT, "unknown data key") : status;
    }
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = sr_aead_new(key);
    sr_put_u64(aad, file->number);
    sr_put_u64(aad + 8, file->bytes);
    return encrypts ? sr_aead_encrypt(aead, SR_DOMAIN_SUBJECT_FILE, 0, aad, sizeof(aad), chunk,
                                      size, chunk, err)
                    : sr_aead_decrypt(aead, SR_DOMAIN_SUBJECT_FILE, 0, aad, sizeof(aad), chunk,
                                      size, chunk, err);
}

/* ---- Reading ---- */

int sr_subject_file_find(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_subject_file *ret,
                         struct sr_err *err)
{
    uint8_t packed[META_BYTES];
    size_t size;
    int status = sr_meta_plaintext_size(decryptor->lmdb, txn, NAME, &size, err);
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    SR_TRY(sr_meta_get_decrypted(decryptor, txn, NAME, packed, sizeof(packed), err));
    *ret = (struct sr_subject_file){.point = {sr_get_u32(packed), sr_get_u32(packed + 4)},
                                    .number = sr_get_u64(packed + 8),
                                    .bytes = sr_get_u64(packed + 16)};
    return SR_OK;
}

/* Reads @size bytes at @offset into @frame. */
static int read_bytes(int fd, uint64_t offset, size_t size, struct sr_buf *frame,
                      struct sr_err *err)
{
    sr_buf_clear(frame);
    int64_t got = sr_file_pread(fd, sr_buf_extend(frame, size), size, offset);
    if (got < 0) {
        return sr_err_errno(err, SR_IO, (int)-got, "read");
    }
    return (size_t)got == size && sr_get_u32(frame->data) <= CHUNK_BYTES_MAX
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "truncated frame");
}

static int read_frame(struct sr_store *store, int fd, struct sr_subject_file *read,
                      struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf frame = {0};
    SR_TRY(read_bytes(fd, read->bytes, HEAD_BYTES, &frame, err));
    uint32_t size = sr_get_u32(frame.data);
    SR_TRY(read_bytes(fd, read->bytes, frame_bytes(size), &frame, err));
    sr_put_u32(frame.data, size); /* do not trust the size from the second read */
    SR_TRY(crypt_frame(store, read, frame.data, false, err));
    SR_TRY(sr_subjects_unpack(store->subjects, read->point.epoch,
                              (struct sr_bytes){frame.data + HEAD_BYTES, size}, err));
    read->bytes += frame.size;
    return SR_OK;
}

static int read_frames(struct sr_store *store, const struct sr_subject_file *file, int fd,
                       struct sr_err *err)
{
    struct sr_subject_file read = {.point = file->point, .number = file->number};
    while (read.bytes < file->bytes) {
        SR_TRY(read_frame(store, fd, &read, err));
    }
    if (sr_subjects_point(store->subjects).rows != file->point.rows) {
        return sr_err_set(err, SR_CORRUPT, "keys are missing");
    }
    return SR_OK;
}

int sr_subject_file_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    const struct sr_subject_file *file = &store->subject_file;
    SR_AUTO(sr_fd_close) int fd = -1;
    SR_TRY(sr_subject_file_find(&store->decryptor, txn, &store->subject_file, err));
    if (file->point.epoch == 0) {
        return SR_OK;
    }
    SR_TRY(open_file(store, file->number, O_RDONLY, &fd, err));
    store->subject_file.started_ns = sr_clock_monotonic_ns();
    int status = read_frames(store, file, fd, err);
    return status == SR_OK ? sr_subject_file_cleanup(store, err)
                           : sr_err_prefix(err, SR_FILE_SUBJECTS ".%" PRIu64, file->number);
}

/* ---- Writing ---- */

static int write_frame(struct sr_store *store, int fd, struct sr_subject_file *file, uint32_t first,
                       struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf frame = {0};
    sr_buf_append_u32(&frame, 0);
    sr_buf_append_u32(&frame, sr_keyring_active_id(store->options.keyring));
    sr_random_bytes(sr_buf_extend(&frame, SR_SALT_BYTES), SR_SALT_BYTES);
    SR_TRY(sr_subjects_pack(store->subjects, file->point, first, &frame, err));
    size_t size = frame.size - HEAD_BYTES;
    sr_put_u32(frame.data, (uint32_t)size);
    (void)sr_buf_extend(&frame, SR_AEAD_TAG_BYTES);
    SR_TRY(crypt_frame(store, file, frame.data, true, err));
    size_t rest = frame_bytes(size) - frame.size;
    memset(sr_buf_extend(&frame, rest), 0, rest);
    int code = sr_file_pwrite(fd, frame.data, frame.size, file->bytes);
    if (code != 0) {
        return sr_err_errno(err, SR_IO, -code, "write");
    }
    file->bytes += frame.size;
    return SR_OK;
}

/* Append the rows from @first on to @file, and sync it. */
static int write_rows(struct sr_store *store, struct sr_subject_file *file, uint32_t first,
                      struct sr_err *err)
{
    bool is_new = file->bytes == 0;
    SR_AUTO(sr_fd_close) int fd = -1;
    SR_TRY(sr_store_verify_file(store, err)); /* another volume may be mounted there now */
    SR_TRY(open_file(store, file->number, O_WRONLY | (is_new ? O_CREAT | O_TRUNC : 0), &fd, err));
    do {
        SR_TRY(write_frame(store, fd, file, first, err));
        first += SR_SUBJECT_CHUNK_ROWS;
    } while (first < file->point.rows);
    if (fdatasync(fd) != 0) {
        return sr_err_errno(err, SR_IO, errno, "sync");
    }
    return is_new ? sr_file_sync_dir(store->dir, err) : SR_OK;
}

static bool can_append(const struct sr_store *store, struct sr_subjects_point point)
{
    const struct sr_subject_file *file = &store->subject_file;
    int fd = -1;
    if (point.epoch != file->point.epoch ||
        file->bytes > (uint64_t)point.rows * BYTES_PER_ROW_MAX + SLACK_BYTES ||
        sr_clock_monotonic_ns() - file->started_ns > AGE_NS_MAX ||
        open_file(store, file->number, O_RDONLY, &fd, NULL) != SR_OK) {
        return false;
    }
    bool is_complete = lseek(fd, 0, SEEK_END) >= (off_t)file->bytes;
    close(fd);
    return is_complete;
}

int sr_subject_file_write(struct sr_store *store, MDB_txn *txn, struct sr_subjects_point point,
                          struct sr_subject_file *ret, struct sr_err *err)
{
    const struct sr_subject_file *old = &store->subject_file;
    uint8_t packed[META_BYTES];
    *ret = *old;
    if (point.epoch > 0 && !can_append(store, point)) {
        *ret = (struct sr_subject_file){.number = old->number + 1,
                                        .started_ns = sr_clock_monotonic_ns()};
    } else if (point.rows == old->point.rows) {
        return SR_OK;
    }
    uint32_t first = ret->point.rows;
    ret->point = point;
    SR_TRY_PREFIX(write_rows(store, ret, first, err), err, SR_FILE_SUBJECTS ".%" PRIu64,
                  ret->number);
    sr_put_u32(packed, point.epoch);
    sr_put_u32(packed + 4, point.rows);
    sr_put_u64(packed + 8, ret->number);
    sr_put_u64(packed + 16, ret->bytes);
    SR_TRY(sr_lmdb_format_add(&store->lmdb, txn, SR_STORE_SUBJECTS, err));
    return sr_meta_put_encrypted(&store->lmdb, txn, NAME, (struct sr_bytes){packed, sizeof(packed)},
                                 err);
}

void sr_subject_file_committed(struct sr_store *store, const struct sr_subject_file *file)
{
    store->subject_file = *file;
}

/* ---- Destroying ---- */

/* Overwriting helps only on disks that write in place, so its failure is ignored. */
static int shred(int dir_fd, const char *name, struct sr_err *err)
{
    int fd = openat(dir_fd, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd >= 0) {
        sr_shred(fd);
        close(fd);
    }
    return unlinkat(dir_fd, name, 0) == 0 && fsync(dir_fd) == 0
               ? SR_OK
               : sr_err_errno(err, SR_IO, errno, "remove %s", name);
}

/* Shreds each subject key file in @dir except @kept. An incomplete listing is an error, because
 * success confirms an erasure. */
static int shred_others(DIR *dir, const char *kept, struct sr_err *err)
{
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (entry == NULL) {
            return errno == 0 ? SR_OK
                              : sr_err_errno(err, SR_IO, errno, "list the subject key files");
        }
        if (strncmp(entry->d_name, SR_FILE_SUBJECTS ".", strlen(SR_FILE_SUBJECTS ".")) == 0 &&
            strcmp(entry->d_name, kept) != 0) {
            SR_TRY(shred(dirfd(dir), entry->d_name, err));
        }
    }
}

int sr_subject_file_cleanup(struct sr_store *store, struct sr_err *err)
{
    struct sr_subject_file *file = &store->subject_file;
    char kept[32];
    if (file->point.epoch == 0 || file->old_files_removed || store->options.is_read_only) {
        return SR_OK;
    }
    /* A killed process may have left a commit that is visible but not durable. */
    int code = mdb_env_sync(store->lmdb.env, 1);
    if (code != 0) {
        return sr_lmdb_failed(code, "sync", err);
    }
    SR_TRY(sr_store_verify_file(store, err)); /* never destroy the keys of another database */
    DIR *dir = opendir(store->dir);
    if (dir == NULL) {
        return sr_err_errno(err, SR_IO, errno, "list %s", store->dir);
    }
    (void)snprintf(kept, sizeof(kept), SR_FILE_SUBJECTS ".%" PRIu64, file->number);
    int status = shred_others(dir, kept, err);
    closedir(dir);
    file->old_files_removed = status == SR_OK;
    if (file->old_files_removed) {
        sr_subjects_destroy(store->subjects, file->point.epoch);
    }
    return status;
}
