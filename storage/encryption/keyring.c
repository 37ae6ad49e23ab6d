/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads, writes, and changes the keyring. The file consists of:
 *
 * - an unencrypted 80-byte header: magic, format version, flags, since when the master key has
 *   wrapped it (seconds; 0: since its first data key), cluster ID, member ID, list size, and salt;
 * - the list of data keys, encrypted with HKDF(master key, salt), which also authenticates the
 *   header.
 *
 * Each write generates a new salt and thus a single-use key, so the nonce can be 0. The IDs are
 * unencrypted so that errors can distinguish another member's keyring from a wrong master key.
 *
 * A change is made in a copy and takes effect only after the file is written, so nothing is ever
 * encrypted with a key that a crash could lose.
 */
#include "storage/encryption/keyring.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crc32.h"
#include "base/file.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/hkdf.h"
#include "storage/encryption/repair_key.h"

enum data_key_state { DATA_KEY_ACTIVE = 1, DATA_KEY_DECRYPT_ONLY = 2 };

struct data_key {
    uint32_t id;
    uint8_t state;
    uint64_t created_ms;
    uint8_t key[SR_KEY_BYTES];
};

/* Allocated entirely in secret memory. */
struct sr_keyring {
    uint64_t cluster_id;
    uint64_t member_id;
    _Atomic uint32_t active_id;
    _Atomic uint32_t file_crc; /* CRC-32 of the file, as it was read or written last; 0: unknown */
    _Atomic uint32_t changes;  /* odd while the file is being replaced */
    struct sr_key_metadata master_key;
    uint8_t repair_key[SR_KEY_BYTES]; /* of that key, which itself is not kept */
    uint32_t count;
    struct data_key data_keys[SR_DATA_KEYS_MAX];
};

#define MAGIC          "SRKEYS\r\n"
#define MAGIC_BYTES    8
#define VERSION        1
#define HEADER_BYTES   (MAGIC_BYTES + 4 * 4 + 2 * 8 + 8 + SR_SALT_BYTES)
#define DATA_KEY_BYTES (4 + 1 + 8 + SR_KEY_BYTES)
#define LIST_BYTES     (4 + 4 + SR_DATA_KEYS_MAX * DATA_KEY_BYTES) /* at most; in secret memory */
#define FILE_BYTES     (HEADER_BYTES + LIST_BYTES + SR_AEAD_TAG_BYTES)

#define SINCE_AT       (MAGIC_BYTES + 3 * 4)

static int hkdf(const uint8_t key[SR_KEY_BYTES], const uint8_t *salt, size_t salt_size,
                const char *label, uint8_t ret_key[SR_KEY_BYTES])
{
    return sr_hkdf((struct sr_bytes){key, SR_KEY_BYTES}, (struct sr_bytes){salt, salt_size},
                   sr_bytes_of(label), ret_key, NULL) == SR_OK;
}

/* Derives the AEAD context of a keyring file from the master key and salt. NULL if OpenSSL
 * fails. */
static struct sr_aead *file_aead(const uint8_t *master_key, const uint8_t *salt)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    struct sr_aead *aead = NULL;
    if (hkdf(master_key, salt, SR_SALT_BYTES, "strongroom keyring", key)) {
        aead = sr_aead_new(key);
    }
    return aead;
}

/* Returns the metadata of @key, including its check value. */
static struct sr_key_metadata metadata_of(const uint8_t key[SR_KEY_BYTES], uint32_t id,
                                          uint64_t since_ms)
{
    struct sr_key_metadata metadata = {.id = id, .since_ms = since_ms};
    uint8_t derived[SR_KEY_BYTES];
    sr_check(sr_hkdf((struct sr_bytes){key, SR_KEY_BYTES}, (struct sr_bytes){0},
                     sr_bytes_of("strongroom key check"), derived, NULL) == SR_OK);
    (void)snprintf(metadata.check, sizeof(metadata.check), "%016" PRIx64, sr_get_u64(derived));
    return metadata;
}

/* Adds a data key and makes it active. @keyring must have space and must not be shared. */
static void generate_key(struct sr_keyring *keyring)
{
    sr_check(keyring->count < SR_DATA_KEYS_MAX);
    for (uint32_t i = 0; i < keyring->count; i++) {
        keyring->data_keys[i].state = DATA_KEY_DECRYPT_ONLY;
    }
    struct data_key *data_key = &keyring->data_keys[keyring->count++];
    *data_key = (struct data_key){
        .id = ++keyring->active_id, .state = DATA_KEY_ACTIVE, .created_ms = sr_clock_wall_ms()};
    sr_random_bytes(data_key->key, SR_KEY_BYTES);
}

/* ---- The list, as bytes ---- */

static size_t pack_list(const struct sr_keyring *keyring, uint8_t *out)
{
    uint8_t *at = out;
    sr_put_u32(at, keyring->active_id);
    sr_put_u32(at + 4, keyring->count);
    at += 8;
    for (uint32_t i = 0; i < keyring->count; i++) {
        const struct data_key *data_key = &keyring->data_keys[i];
        sr_put_u32(at, data_key->id);
        at[4] = data_key->state;
        sr_put_u64(at + 5, data_key->created_ms);
        memcpy(at + 13, data_key->key, SR_KEY_BYTES);
        at += DATA_KEY_BYTES;
    }
    return (size_t)(at - out);
}

static int unpack_list(const uint8_t *list, size_t size, struct sr_keyring *keyring)
{
    struct sr_reader reader = sr_reader_of(list, size);
    int found_active = 0;

    keyring->active_id = sr_read_u32(&reader);
    keyring->count = sr_read_u32(&reader);
    if (keyring->count > SR_DATA_KEYS_MAX) {
        return 0;
    }
    for (uint32_t i = 0; i < keyring->count; i++) {
        struct data_key *data_key = &keyring->data_keys[i];
        data_key->id = sr_read_u32(&reader);
        data_key->state = sr_read_u8(&reader);
        data_key->created_ms = sr_read_u64(&reader);
        sr_read_copy(&reader, data_key->key, SR_KEY_BYTES);
        found_active |= data_key->id == keyring->active_id && data_key->state == DATA_KEY_ACTIVE;
    }
    return found_active && !reader.failed && sr_reader_left(&reader) == 0;
}

/* ---- Writing ---- */

static int pack_file(const struct sr_keyring *keyring, const uint8_t *master_key,
                     struct sr_buf *ret_file, struct sr_err *err)
{
    uint8_t salt[SR_SALT_BYTES];
    sr_random_bytes(salt, sizeof(salt));
    uint8_t *list = sr_secret_alloc(LIST_BYTES);
    size_t size = pack_list(keyring, list);

    sr_buf_append(ret_file, MAGIC, MAGIC_BYTES);
    sr_buf_append_u32(ret_file, VERSION);
    sr_buf_append_u32(ret_file, 0); /* compatible features */
    sr_buf_append_u32(ret_file, 0); /* incompatible features */
    sr_buf_append_u32(ret_file, (uint32_t)(keyring->master_key.since_ms / 1000));
    sr_buf_append_u64(ret_file, keyring->cluster_id);
    sr_buf_append_u64(ret_file, keyring->member_id);
    sr_buf_append_u64(ret_file, size);
    sr_buf_append(ret_file, salt, sizeof(salt));
    sr_check(ret_file->size == HEADER_BYTES);
    sr_buf_extend(ret_file, size + SR_AEAD_TAG_BYTES);

    int status = SR_CRYPTO;
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = file_aead(master_key, salt);
    if (aead == NULL) {
        sr_err_set(err, SR_CRYPTO, "HKDF failed");
    } else {
        status =
            sr_aead_encrypt(aead, SR_DOMAIN_KEYRING, sr_aead_next_counter(aead), ret_file->data,
                            HEADER_BYTES, list, size, ret_file->data + HEADER_BYTES, err);
    }
    sr_secret_free(list, LIST_BYTES);
    return status;
}

/* Replace the file @path, and set file_crc to that of the new content. SR_IO, SR_NO_SPACE. */
static int write_file(struct sr_keyring *keyring, const char *path, const uint8_t *master_key,
                      struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    SR_AUTO(sr_fd_close) int old_fd = open(path, O_WRONLY | O_CLOEXEC);
    SR_TRY(pack_file(keyring, master_key, &file, err));
    keyring->file_crc = sr_crc32(file.data, file.size);
    SR_TRY(sr_file_replace(path, file.data, file.size, err));
    struct stat stat;
    if (old_fd >= 0 && fstat(old_fd, &stat) == 0 && stat.st_nlink == 0) {
        sr_shred(old_fd);
    }
    return SR_OK;
}

int sr_keyring_create(const char *path, const uint8_t master_key[SR_KEY_BYTES], uint64_t cluster_id,
                      uint64_t member_id, struct sr_err *err)
{
    struct stat stat;

    if (lstat(path, &stat) == 0) {
        return sr_err_set(err, SR_EXISTS, "keyring %s already exists", path);
    }
    struct sr_keyring *keyring = sr_secret_alloc(sizeof(*keyring));
    keyring->cluster_id = cluster_id;
    keyring->member_id = member_id;
    generate_key(keyring);
    int status = write_file(keyring, path, master_key, err);
    sr_keyring_close(keyring);
    return status;
}

/* ---- Reading ---- */

/* Read the file at @path to @file (FILE_BYTES). */
static int read_file(const char *path, uint8_t *file, size_t *ret_size, struct sr_err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO, errno, "keyring %s", path);
    }
    int64_t size = sr_file_pread(fd, file, FILE_BYTES, 0);
    close(fd);
    if (size < 0) {
        return sr_err_errno(err, SR_IO, (int)-size, "keyring %s", path);
    }
    *ret_size = (size_t)size;
    return SR_OK;
}

/* Get the CRC-32 of the file @path. SR_NOT_FOUND, SR_IO, SR_NO_SPACE. */
static int read_file_crc(const char *path, uint32_t *ret, struct sr_err *err)
{
    uint8_t file[FILE_BYTES];
    size_t size = 0;
    int status = read_file(path, file, &size, err);
    *ret = status == SR_OK ? sr_crc32(file, size) : 0;
    return status;
}

/* Validates the unencrypted header, and stores the size of the list in @ret_list. */
static int check_header(const char *path, const uint8_t *file, size_t size, uint64_t cluster_id,
                        uint64_t member_id, size_t *ret_list, struct sr_err *err)
{
    if (size < HEADER_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "keyring %s: truncated to %zu bytes", path, size);
    }
    struct sr_reader reader = sr_reader_of(file, HEADER_BYTES);
    struct sr_bytes magic = sr_read_bytes(&reader, MAGIC_BYTES);
    uint32_t version = sr_read_u32(&reader);
    sr_read_u32(&reader); /* compatible features may be ignored */
    uint32_t incompatible = sr_read_u32(&reader);
    sr_read_u32(&reader);
    uint64_t cluster = sr_read_u64(&reader);
    uint64_t member = sr_read_u64(&reader);
    uint64_t list = sr_read_u64(&reader);

    if (memcmp(magic.data, MAGIC, MAGIC_BYTES) != 0) {
        return sr_err_set(err, SR_FORMAT, "keyring %s: not a keyring", path);
    }
    if (version != VERSION || incompatible != 0) {
        return sr_err_set(err, SR_FORMAT,
                          "keyring %s: format version %u, features %#x: written by a newer version",
                          path, version, incompatible);
    }
    if (cluster != cluster_id || member != member_id) {
        return sr_err_set(err, SR_REJECTED,
                          "keyring %s belongs to member %016llx of cluster %016llx, "
                          "this is member %016llx of cluster %016llx",
                          path, (unsigned long long)member, (unsigned long long)cluster,
                          (unsigned long long)member_id, (unsigned long long)cluster_id);
    }
    if (list > LIST_BYTES || size != HEADER_BYTES + list + SR_AEAD_TAG_BYTES) {
        return sr_err_set(err, SR_CORRUPT,
                          "keyring %s: its size of %zu bytes does not match its header", path,
                          size);
    }
    *ret_list = (size_t)list;
    return SR_OK;
}

int sr_keyring_open(const char *path, const uint8_t master_key[SR_KEY_BYTES], uint64_t cluster_id,
                    uint64_t member_id, struct sr_keyring **ret, struct sr_err *err)
{
    uint8_t file[FILE_BYTES + 1];
    size_t size = 0;
    size_t list_size = 0;

    SR_TRY(read_file(path, file, &size, err));
    SR_TRY(check_header(path, file, size, cluster_id, member_id, &list_size, err));
    SR_AUTO_PTR(sr_aead_free)
    struct sr_aead *aead = file_aead(master_key, file + HEADER_BYTES - SR_SALT_BYTES);
    if (aead == NULL) {
        return sr_err_set(err, SR_CRYPTO, "keyring %s: HKDF failed", path);
    }
    uint8_t *list = sr_secret_alloc(LIST_BYTES);
    SR_AUTO_SECRET_FREE(list, LIST_BYTES);
    SR_AUTO_PTR(sr_keyring_close) struct sr_keyring *keyring = sr_secret_alloc(sizeof(*keyring));
    int status = sr_aead_decrypt(aead, SR_DOMAIN_KEYRING, 0, file, HEADER_BYTES,
                                 file + HEADER_BYTES, list_size, list, err);
    if (status != SR_OK) {
        return sr_err_set(err, SR_KEY,
                          "failed to decrypt keyring %s: wrong master key, or the file was "
                          "altered (the two are indistinguishable)",
                          path);
    }
    if (!unpack_list(list, list_size, keyring)) {
        return sr_err_set(err, SR_FORMAT, "keyring %s: invalid key list", path);
    }
    keyring->cluster_id = cluster_id;
    keyring->member_id = member_id;
    keyring->file_crc = sr_crc32(file, size);
    uint64_t since_s = sr_get_u32(file + SINCE_AT);
    keyring->master_key = metadata_of(
        master_key, 0, since_s == 0 ? keyring->data_keys[0].created_ms : since_s * 1000);
    SR_TRY(sr_repair_key_derive(master_key, keyring->repair_key, err));
    *ret = SR_TAKE(keyring);
    return SR_OK;
}

int sr_keyring_unlock(const char *path, const struct sr_master_keys *master_keys,
                      uint64_t cluster_id, uint64_t member_id, struct sr_keyring **ret,
                      struct sr_err *err)
{
    int status = SR_KEY;
    for (size_t i = 0; i < master_keys->count && status == SR_KEY; i++) {
        status = sr_keyring_open(path, master_keys->keys[i], cluster_id, member_id, ret, err);
    }
    return status;
}

void sr_keyring_close(struct sr_keyring *keyring)
{
    sr_secret_free(keyring, sizeof(*keyring));
}

/* ---- Using and changing keys ---- */

/* Shared by all keyrings, which change only a few times a year. Never held during disk I/O. */
static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;

uint32_t sr_keyring_active_id(const struct sr_keyring *keyring)
{
    return atomic_load(&keyring->active_id);
}

int sr_keyring_derive(const struct sr_keyring *keyring, uint32_t data_key_id, const char *label,
                      const uint8_t *salt, size_t salt_size, uint8_t ret_key[SR_KEY_BYTES],
                      struct sr_err *err)
{
    int status = SR_NOT_FOUND;
    pthread_rwlock_rdlock(&lock);
    for (uint32_t i = 0; i < keyring->count; i++) {
        if (keyring->data_keys[i].id == data_key_id) {
            status = sr_hkdf((struct sr_bytes){keyring->data_keys[i].key, SR_KEY_BYTES},
                             (struct sr_bytes){salt, salt_size}, sr_bytes_of(label), ret_key, err);
        }
    }
    pthread_rwlock_unlock(&lock);
    return status == SR_NOT_FOUND
               ? sr_err_set(err, status, "the keyring has no data key %u", data_key_id)
               : status;
}

void sr_keyring_metadata(const struct sr_keyring *keyring, struct sr_keyring_metadata *ret)
{
    pthread_rwlock_rdlock(&lock);
    ret->master_key = keyring->master_key;
    ret->count = keyring->count;
    for (size_t i = 0; i < ret->count; i++) {
        const struct data_key *data_key = &keyring->data_keys[i];
        ret->data_keys[i] = metadata_of(data_key->key, data_key->id, data_key->created_ms);
    }
    pthread_rwlock_unlock(&lock);
}

void sr_keyring_repair_key(const struct sr_keyring *keyring, uint8_t ret[SR_KEY_BYTES])
{
    pthread_rwlock_rdlock(&lock);
    memcpy(ret, keyring->repair_key, SR_KEY_BYTES);
    pthread_rwlock_unlock(&lock);
}

int sr_keyring_find_master_key(const struct sr_keyring *keyring,
                               const struct sr_master_keys *master_keys, size_t *ret_position,
                               struct sr_err *err)
{
    for (size_t i = 0; i < master_keys->count; i++) {
        struct sr_key_metadata offered = metadata_of(master_keys->keys[i], 0, 0);
        if (strcmp(offered.check, keyring->master_key.check) == 0) {
            *ret_position = i;
            return SR_OK;
        }
    }
    return sr_err_set(err, SR_KEY,
                      "the master key source no longer provides key %s, so this node could not "
                      "restart: restore that key, or run strongroom key rewrap",
                      keyring->master_key.check);
}

/* Replaces the keys of @to with those of @from, omitting the @skipped oldest data keys. */
static void copy_keys(struct sr_keyring *to, const struct sr_keyring *from, uint32_t skipped)
{
    to->master_key = from->master_key;
    memcpy(to->repair_key, from->repair_key, sizeof(to->repair_key));
    to->count = from->count - skipped;
    sr_secret_wipe(to->data_keys, sizeof(to->data_keys));
    memcpy(to->data_keys, from->data_keys + skipped, to->count * sizeof(to->data_keys[0]));
    atomic_store(&to->active_id, sr_keyring_active_id(from));
}

int sr_keyring_change(struct sr_keyring *keyring, const char *path,
                      const struct sr_master_keys *master_keys, enum sr_keyring_change change,
                      struct sr_err *err)
{
    size_t position = 0;
    if (change != SR_KEYRING_REWRAP &&
        sr_keyring_find_master_key(keyring, master_keys, &position, err) != SR_OK) {
        return SR_KEY;
    }
    if (change == SR_KEYRING_ROTATE && keyring->count == SR_DATA_KEYS_MAX) {
        return sr_err_set(err, SR_LIMIT,
                          "the keyring is full: wait until its retired data keys are destroyed");
    }
    SR_AUTO_PTR(sr_keyring_close) struct sr_keyring *next = sr_secret_alloc(sizeof(*next));
    next->cluster_id = keyring->cluster_id;
    next->member_id = keyring->member_id;
    copy_keys(next, keyring, change == SR_KEYRING_DESTROY ? keyring->count - 1 : 0);
    if (change == SR_KEYRING_ROTATE) {
        generate_key(next);
    } else if (change == SR_KEYRING_REWRAP) {
        next->master_key = metadata_of(master_keys->keys[0], 0, sr_clock_wall_ms());
        SR_TRY(sr_repair_key_derive(master_keys->keys[0], next->repair_key, err));
    }
    keyring->changes++;
    int status = write_file(next, path, master_keys->keys[position], err);
    uint32_t crc = 0;
    /* After a failure the file has either content. If that cannot be determined, it is not checked.
     */
    if (status == SR_OK || read_file_crc(path, &crc, NULL) != SR_OK || crc == next->file_crc) {
        keyring->file_crc = status == SR_OK ? next->file_crc : crc;
    }
    keyring->changes++;
    if (status == SR_OK) {
        pthread_rwlock_wrlock(&lock);
        copy_keys(keyring, next, 0);
        pthread_rwlock_unlock(&lock);
    }
    return status;
}

int sr_keyring_verify_file(const struct sr_keyring *keyring, const char *path, struct sr_err *err)
{
    uint32_t changes = keyring->changes;
    uint32_t expected = keyring->file_crc;
    uint32_t crc = 0;
    int status = read_file_crc(path, &crc, err);
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_CORRUPT, "%s was removed", path);
    }
    bool is_comparable = expected != 0 && changes % 2 == 0 && changes == keyring->changes;
    SR_TRY(status);
    return is_comparable && crc != expected ? sr_err_set(err, SR_CORRUPT, "%s was modified", path)
                                            : SR_OK;
}
