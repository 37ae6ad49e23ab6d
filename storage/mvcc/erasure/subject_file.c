/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads, writes, and destroys subject key files. Each file has its own key, is bound to its
 * number, and is never changed.
 *
 * A subject is a person whose records are encrypted with one key, and an erasure destroys that
 * key. The keys cannot be in LMDB, which leaves deleted data in free pages. So each part of
 * their table (a head, and pages of rows) has a file, and LMDB only lists the current file
 * numbers. The flush thread takes these steps:
 *
 *    1. It writes and syncs a new file for each changed part, and syncs the directory.
 *    2. It commits the new list.
 *    3. It overwrites and removes all unlisted files, and then wipes the erased keys in memory.
 *
 * After a crash at any step, all listed files exist. A missing one is therefore corruption.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 5.
 */
#include "storage/mvcc/erasure/subject_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/dir.h"
#include "base/file.h"
#include "base/secret.h"
#include "proto/file_names.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/lmdb/lmdb_format.h"
#include "storage/mvcc/store_internal.h"

#define NAME           "subjects"
#define HEADER_BYTES   (4 + SR_SALT_BYTES)
#define OVERHEAD_BYTES (HEADER_BYTES + SR_AEAD_TAG_BYTES)

/* A file is read only at startup, so its corruption would stay unnoticed until the keys are no
 * longer in memory. A flush therefore rewrites a file that was written or loaded a day ago. Only
 * the flush of a memtable does so, and for at most one file (can_keep). */
#define AGE_NS_MAX (UINT64_C(86400) * 1000000000)

struct sr_subject_file {
    uint64_t number;
    uint64_t version; /* of its part */
    uint64_t bytes;
    uint64_t used_ns; /* when it was written or loaded */
};

/* The epoch is 0 until the table of subjects exists. */
static uint32_t count_of(const struct sr_subject_files *files)
{
    return files->point.epoch == 0 ? 0 : 1 + sr_subjects_pages(files->point);
}

static const char *file_path(const struct sr_store *store, uint64_t number, char path[PATH_MAX])
{
    char name[32];
    (void)snprintf(name, sizeof(name), SR_FILE_SUBJECTS ".%" PRIu64, number);
    return sr_path_join(path, store->dir, name);
}

static int open_file(const struct sr_store *store, uint64_t number, int flags, int *ret,
                     struct sr_err *err)
{
    char path[PATH_MAX];
    *ret = open(file_path(store, number, path), flags | O_CLOEXEC | O_NOFOLLOW, 0600);
    return *ret >= 0
               ? SR_OK
               : sr_err_errno(err, errno == ENOENT ? SR_CORRUPT : SR_IO, errno, "open %s", path);
}

/* Encrypts or decrypts the @content of the file @number in place. The key comes from the file's
 * random salt and encrypts only once, so the nonce can be constant. The number is authenticated,
 * so a file with another number, which could have an erased key, cannot take this one's place. */
static int crypt_file(const struct sr_store *store, uint64_t number, struct sr_buf *content,
                      bool encrypts, struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    uint8_t *part = content->data + HEADER_BYTES;
    size_t size = content->size - OVERHEAD_BYTES;
    int status = sr_keyring_derive(store->options.keyring, sr_get_u32(content->data), NAME,
                                   content->data + 4, SR_SALT_BYTES, key, err);
    if (status != SR_OK) {
        /* The ID comes from the header, which is not authenticated yet. An unknown one is thus
         * reported like any other corruption of the file. */
        return status == SR_NOT_FOUND ? sr_err_set(err, SR_CORRUPT, "unknown data key") : status;
    }
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = sr_aead_new(key);
    uint8_t aad[8];
    sr_put_u64(aad, number);
    return encrypts ? sr_aead_encrypt(aead, SR_DOMAIN_SUBJECT_FILE, 0, aad, sizeof(aad), part, size,
                                      part, err)
                    : sr_aead_decrypt(aead, SR_DOMAIN_SUBJECT_FILE, 0, aad, sizeof(aad), part, size,
                                      part, err);
}

void sr_subject_files_close(struct sr_subject_files *files)
{
    sr_free(files->list);
    *files = (struct sr_subject_files){0};
}

/* ---- Reading ---- */

int sr_subject_files_find(struct sr_decryptor *decryptor, MDB_txn *txn,
                          struct sr_subject_files *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    size_t size;
    int status = sr_meta_plaintext_size(decryptor->lmdb, txn, NAME, &size, err);
    /* No list is stored until the table of subjects exists. For the same reason, a stored list
     * never has the epoch 0. */
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    SR_TRY(sr_meta_get_decrypted(decryptor, txn, NAME, sr_buf_extend(&packed, size), size, err));
    struct sr_reader reader = sr_reader_of(packed.data, size);
    ret->point.epoch = sr_read_u32(&reader);
    ret->point.rows = sr_read_u32(&reader);
    ret->point.version = sr_read_u64(&reader);
    ret->last_number = sr_read_u64(&reader);
    if (ret->point.epoch == 0 || sr_reader_left(&reader) != (size_t)count_of(ret) * 8) {
        return sr_err_set(err, SR_CORRUPT, "invalid list of subject key files");
    }
    ret->list = sr_calloc(count_of(ret), sizeof(*ret->list));
    for (uint32_t part = 0; part < count_of(ret); part++) {
        ret->list[part].number = sr_read_u64(&reader);
    }
    return SR_OK;
}

static int read_file(struct sr_store *store, struct sr_subject_file *file, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf content = {0};
    SR_AUTO(sr_fd_close) int fd = -1;
    struct stat info;
    SR_TRY(open_file(store, file->number, O_RDONLY, &fd, err));
    if (fstat(fd, &info) != 0) {
        return sr_err_errno(err, SR_IO, errno, "stat");
    }
    size_t size = (size_t)info.st_size;
    /* The size is not authenticated yet. It decides an allocation, and crypt_file subtracts the
     * overhead from it. */
    if (size <= OVERHEAD_BYTES || size > OVERHEAD_BYTES + SR_SUBJECT_PAGE_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "invalid size");
    }
    int64_t got = sr_file_pread(fd, sr_buf_extend(&content, size), size, 0);
    if (got != (int64_t)size) {
        return sr_err_errno(err, SR_IO, got < 0 ? (int)-got : EIO, "read");
    }
    SR_TRY(crypt_file(store, file->number, &content, false, err));
    file->bytes = size;
    file->used_ns = sr_clock_monotonic_ns();
    return sr_subjects_unpack(store->subjects, store->subject_files.point,
                              (struct sr_bytes){content.data + HEADER_BYTES, size - OVERHEAD_BYTES},
                              err);
}

int sr_subject_files_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    struct sr_subject_files *files = &store->subject_files;
    SR_TRY(sr_subject_files_find(&store->decryptor, txn, files, err));
    for (uint32_t part = 0; part < count_of(files); part++) {
        struct sr_subject_file *file = &files->list[part];
        SR_TRY_PREFIX(read_file(store, file, err), err, SR_FILE_SUBJECTS ".%" PRIu64, file->number);
        /* The list does not store the versions. Without them, the next flush would rewrite
         * unchanged parts. */
        SR_TRY(sr_subjects_part_version(store->subjects, files->point, part, &file->version, err));
    }
    /* Each file is authenticated separately. This checks that together they have as many rows as
     * the list records, because a missing key would make its records unreadable. */
    if (sr_subjects_point(store->subjects).rows != files->point.rows) {
        return sr_err_set(err, SR_CORRUPT, "subject keys are missing");
    }
    return SR_OK;
}

/* ---- Writing ---- */

static int write_file(struct sr_store *store, struct sr_subject_files *files, uint32_t part,
                      struct sr_err *err)
{
    struct sr_subject_file *file = &files->list[part];
    SR_AUTO(sr_buf_wipe) struct sr_buf content = {0};
    SR_AUTO(sr_fd_close) int fd = -1;
    file->number = ++files->last_number;
    /* The ID lets the file be read after another data key has become the active one. */
    sr_buf_append_u32(&content, sr_keyring_active_id(store->options.keyring));
    sr_random_bytes(sr_buf_extend(&content, SR_SALT_BYTES), SR_SALT_BYTES);
    SR_TRY(sr_subjects_pack(store->subjects, files->point, part, &content, err));
    (void)sr_buf_extend(&content, SR_AEAD_TAG_BYTES);
    SR_TRY(crypt_file(store, file->number, &content, true, err));
    SR_TRY(sr_store_verify_file(store, err)); /* another volume may be mounted there now */
    /* A failed flush may have left a file with this number. No list names it, so it can be
     * replaced. */
    SR_TRY(open_file(store, file->number, O_WRONLY | O_CREAT | O_TRUNC, &fd, err));
    int code = sr_file_pwrite(fd, content.data, content.size, 0);
    if (code != 0) {
        return sr_err_errno(err, SR_IO, -code, "write");
    }
    file->bytes = content.size;
    file->used_ns = sr_clock_monotonic_ns();
    return fdatasync(fd) == 0 ? SR_OK : sr_err_errno(err, SR_IO, errno, "sync");
}

/* Whether the current file of @part can stay in @next. Its age counts only if this flush has
 * written no file yet, which last_number shows. Otherwise one flush would rewrite all files a day
 * after startup. A file that is missing or has the wrong size is written again while the keys are
 * still in memory. */
static bool can_keep(const struct sr_store *store, const struct sr_subject_files *next,
                     uint32_t part)
{
    const struct sr_subject_files *old = &store->subject_files;
    const struct sr_subject_file *file = part < count_of(old) ? &old->list[part] : NULL;
    char path[PATH_MAX];
    struct stat info;
    return file != NULL && file->version == next->list[part].version &&
           (next->last_number > old->last_number ||
            sr_clock_monotonic_ns() - file->used_ns <= AGE_NS_MAX) &&
           stat(file_path(store, file->number, path), &info) == 0 &&
           (uint64_t)info.st_size == file->bytes;
}

static int write_list(struct sr_store *store, MDB_txn *txn, const struct sr_subject_files *files,
                      struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_buf_append_u32(&packed, files->point.epoch);
    sr_buf_append_u32(&packed, files->point.rows);
    sr_buf_append_u64(&packed, files->point.version);
    sr_buf_append_u64(&packed, files->last_number);
    for (uint32_t part = 0; part < count_of(files); part++) {
        sr_buf_append_u64(&packed, files->list[part].number);
    }
    /* The flag makes a version without subject keys reject the database, whose values it could not
     * decrypt. */
    SR_TRY(sr_lmdb_format_add(&store->lmdb, txn, SR_STORE_SUBJECTS, err));
    return sr_meta_put_encrypted(&store->lmdb, txn, NAME, sr_buf_bytes(&packed), err);
}

int sr_subject_files_write(struct sr_store *store, MDB_txn *txn, struct sr_subjects_point point,
                           struct sr_subject_files *ret, struct sr_err *err)
{
    const struct sr_subject_files *old = &store->subject_files;
    *ret = (struct sr_subject_files){.point = point, .last_number = old->last_number};
    ret->list = sr_calloc(1 + sr_subjects_pages(point), sizeof(*ret->list));
    for (uint32_t part = 0; part < count_of(ret); part++) {
        SR_TRY(
            sr_subjects_part_version(store->subjects, point, part, &ret->list[part].version, err));
        if (can_keep(store, ret, part)) {
            ret->list[part] = old->list[part];
        } else {
            SR_TRY_PREFIX(write_file(store, ret, part, err), err, SR_FILE_SUBJECTS ".%" PRIu64,
                          ret->last_number);
        }
    }
    /* Nothing has changed, so this flush needs neither the syncs nor another cleanup. */
    if (ret->last_number == old->last_number && memcmp(&point, &old->point, sizeof(point)) == 0) {
        ret->are_others_removed = old->are_others_removed;
        return SR_OK;
    }
    /* The names of the new files must be durable before the list is. */
    SR_TRY(sr_file_sync_dir(store->dir, err));
    return write_list(store, txn, ret, err);
}

void sr_subject_files_committed(struct sr_store *store, struct sr_subject_files *files)
{
    sr_subject_files_close(&store->subject_files);
    store->subject_files = SR_TAKE(*files);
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
    return unlinkat(dir_fd, name, 0) == 0 ? SR_OK
                                          : sr_err_errno(err, SR_IO, errno, "remove %s", name);
}

static int compare_numbers(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one;
    uint64_t b = *(const uint64_t *)other;
    return (a > b) - (a < b);
}

/* Whether @name is a subject key file whose number is not among the @count sorted ones in @kept. A
 * name with text after the number counts too, because no list can refer to it. */
static bool is_other(const char *name, const uint64_t *kept, size_t count)
{
    static const char prefix[] = SR_FILE_SUBJECTS ".";
    char *end = NULL;
    if (strncmp(name, prefix, strlen(prefix)) != 0) {
        return false;
    }
    uint64_t number = strtoull(name + strlen(prefix), &end, 10);
    return *end != 0 || bsearch(&number, kept, count, sizeof(*kept), compare_numbers) == NULL;
}

/* Shreds each subject key file in the directory @path except @files. Listing the directory also
 * finds those that a crash has left. */
static int shred_others(const char *path, const struct sr_subject_files *files, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint64_t *kept = sr_calloc(count_of(files), sizeof(*kept));
    for (uint32_t part = 0; part < count_of(files); part++) {
        kept[part] = files->list[part].number;
    }
    qsort(kept, count_of(files), sizeof(*kept), compare_numbers);
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, path)) {
        return sr_err_errno(err, SR_IO, errno, "list %s", path);
    }
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        if (is_other(name, kept, count_of(files))) {
            SR_TRY(shred(dir.fd, name, err));
        }
    }
    /* Otherwise a power failure could bring back a file with an erased key. */
    return sr_file_sync_dir(path, err);
}

int sr_subject_files_cleanup(struct sr_store *store, struct sr_err *err)
{
    struct sr_subject_files *files = &store->subject_files;
    /* Startup and every flush call this, so are_others_removed saves the syncs while the list is
     * unchanged. After an error it stays false, and the next call repeats all steps. */
    if (files->point.epoch == 0 || files->are_others_removed || store->options.is_read_only) {
        return SR_OK;
    }
    /* A killed process may have left a commit that is visible but not durable. A power failure
     * would then restore the previous list, whose files are about to be destroyed. */
    int code = mdb_env_sync(store->lmdb.env, 1);
    if (code != 0) {
        return sr_lmdb_failed(code, "sync", err);
    }
    SR_TRY(sr_store_verify_file(store, err)); /* never destroy the keys of another database */
    SR_TRY(shred_others(store->dir, files, err));
    files->are_others_removed = true;
    /* This comes last, because the node may confirm an erasure once the table reports its key as
     * destroyed. By then, no file may have the key. */
    sr_subjects_destroy(store->subjects, files->point);
    return SR_OK;
}
