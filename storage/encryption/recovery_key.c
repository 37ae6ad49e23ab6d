/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives a recovery key's key pairs from 32 random bytes, and converts keys to and from text:
 *
 *    private   BASE64(root 32, checksum 4)
 *    public    BASE64(X25519 32, Ed25519 32, ML-KEM-768 1184 if it is hybrid, checksum 4)
 *
 * The checksum is a truncated SHA-256 of the line's first word and the key bytes. It detects a typo
 * immediately, instead of when the key fails to decrypt a backup.
 */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/file.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/archive_key.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/hkdf.h"

#define PUBLIC_STEM           "strongroom-recovery-public-"
#define PRIVATE_STEM          "strongroom-recovery-private-"
#define WORD(stem, is_hybrid) ((is_hybrid) ? stem "2" : stem "1")

#define MLKEM_D_LABEL         "strongroom recovery ml-kem d"
#define MLKEM_Z_LABEL         "strongroom recovery ml-kem z"
#define X25519_LABEL          "strongroom recovery x25519"
#define SIGNING_LABEL         "strongroom recovery proof"
#define ID_LABEL              "strongroom recovery key id"

#define CHECKSUM_BYTES        4
#define ROOT_BYTES            32
#define CURVES_BYTES          (32 + SR_SIGNING_BYTES)
#define HYBRID_BYTES          (CURVES_BYTES + SR_MLKEM_PUBLIC_BYTES)
#define BLOB_BYTES_MAX        (HYBRID_BYTES + CHECKSUM_BYTES)
#define BASE64_MAX            ((BLOB_BYTES_MAX + 2) / 3 * 4)
#define FILE_BYTES_MAX        4096

_Static_assert(offsetof(struct sr_recovery_public, id) == HYBRID_BYTES,
               "the struct starts with the encoded keys");
_Static_assert(sizeof(PRIVATE_STEM "2 ") + BASE64_MAX <= SR_RECOVERY_TEXT_CHARS_MAX, "a key fits");

/* ---- Generation ---- */

/* SHA-256 over @label, a 0 byte and @data. */
static int labeled_sha256(const char *label, struct sr_bytes data, uint8_t ret[SR_SHA256_BYTES],
                          struct sr_err *err)
{
    uint8_t *message = sr_secret_alloc(strlen(label) + 1 + data.size);
    size_t size = strlen(label) + 1;
    memcpy(message, label, size);
    memcpy(message + size, data.data, data.size);
    int status = sr_sha256((struct sr_bytes){message, size + data.size}, ret, err);
    sr_secret_free(message, size + data.size);
    return status;
}

static struct sr_bytes public_bytes(const struct sr_recovery_public *key)
{
    return (struct sr_bytes){(const uint8_t *)key, key->is_hybrid ? HYBRID_BYTES : CURVES_BYTES};
}

static int public_id(struct sr_recovery_public *key, struct sr_err *err)
{
    uint8_t digest[SR_SHA256_BYTES];
    SR_TRY(labeled_sha256(ID_LABEL, public_bytes(key), digest, err));
    memcpy(key->id, digest, SR_KEY_ID_BYTES);
    return SR_OK;
}

static int by_id(const void *a, const void *b)
{
    return memcmp(a, b, SR_KEY_ID_BYTES);
}

int sr_recovery_keys_id(const struct sr_recovery_public *keys, size_t count,
                        uint8_t ret[SR_KEY_ID_BYTES], struct sr_err *err)
{
    uint8_t ids[SR_RECOVERY_KEYS_MAX][SR_KEY_ID_BYTES] = {0};
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(count <= SR_RECOVERY_KEYS_MAX);
    for (size_t i = 0; i < count; i++) {
        memcpy(ids[i], keys[i].id, SR_KEY_ID_BYTES);
    }
    qsort(ids, count, SR_KEY_ID_BYTES, by_id);
    SR_TRY(
        labeled_sha256(ID_LABEL, (struct sr_bytes){ids[0], count * SR_KEY_ID_BYTES}, digest, err));
    memcpy(ret, digest, SR_KEY_ID_BYTES);
    return SR_OK;
}

static int derive_halves(struct sr_recovery_private *key, struct sr_err *err)
{
    struct sr_bytes root = {key->root, ROOT_BYTES};
    struct sr_bytes none = {0};
    SR_TRY(sr_hkdf(root, none, sr_bytes_of(X25519_LABEL), key->x25519, err));
    SR_TRY(sr_hkdf(root, none, sr_bytes_of(SIGNING_LABEL), key->signing_seed, err));
    SR_TRY(sr_x25519_public(key->x25519, key->public_half.x25519, err));
    SR_TRY(sr_ed25519_public(key->signing_seed, key->public_half.signing_key, err));
    if (key->public_half.is_hybrid) {
        SR_TRY(sr_hkdf(root, none, sr_bytes_of(MLKEM_D_LABEL), key->mlkem_seed, err));
        SR_TRY(
            sr_hkdf(root, none, sr_bytes_of(MLKEM_Z_LABEL), key->mlkem_seed + SR_KEY_BYTES, err));
        SR_TRY(sr_mlkem_public(key->mlkem_seed, key->public_half.mlkem, err));
    }
    return public_id(&key->public_half, err);
}

static int private_of(const uint8_t root[ROOT_BYTES], bool is_hybrid,
                      struct sr_recovery_private **ret, struct sr_err *err)
{
    struct sr_recovery_private *key = sr_secret_alloc(sizeof(*key));
    memcpy(key->root, root, ROOT_BYTES);
    key->public_half.is_hybrid = is_hybrid;
    int status = derive_halves(key, err);
    if (status != SR_OK) {
        sr_recovery_private_free(key);
        return status;
    }
    *ret = key;
    return SR_OK;
}

int sr_recovery_generate(bool is_hybrid, struct sr_recovery_private **ret, struct sr_err *err)
{
    uint8_t root[ROOT_BYTES];
    SR_AUTO_WIPE(root);
    sr_random_bytes(root, sizeof(root));
    return private_of(root, is_hybrid, ret, err);
}

void sr_recovery_private_free(struct sr_recovery_private *key)
{
    sr_secret_free(key, sizeof(*key));
}

/* ---- Text ---- */

static void format(const char *word, struct sr_bytes data,
                   char ret_text[SR_RECOVERY_TEXT_CHARS_MAX])
{
    uint8_t blob[BLOB_BYTES_MAX];
    SR_AUTO_WIPE(blob);
    uint8_t digest[SR_SHA256_BYTES];
    char base64[BASE64_MAX + 1];
    SR_AUTO_WIPE(base64);
    sr_check(data.size + CHECKSUM_BYTES <= sizeof(blob));
    sr_check(labeled_sha256(word, data, digest, NULL) == SR_OK);
    memcpy(blob, data.data, data.size);
    memcpy(blob + data.size, digest, CHECKSUM_BYTES);
    (void)EVP_EncodeBlock((unsigned char *)base64, blob, (int)(data.size + CHECKSUM_BYTES));
    (void)snprintf(ret_text, SR_RECOVERY_TEXT_CHARS_MAX, "%s %s", word, base64);
}

void sr_recovery_public_format(const struct sr_recovery_public *key,
                               char ret_text[SR_RECOVERY_TEXT_CHARS_MAX])
{
    format(WORD(PUBLIC_STEM, key->is_hybrid), public_bytes(key), ret_text);
}

void sr_recovery_private_format(const struct sr_recovery_private *key,
                                char ret_text[SR_RECOVERY_TEXT_CHARS_MAX])
{
    format(WORD(PRIVATE_STEM, key->public_half.is_hybrid), (struct sr_bytes){key->root, ROOT_BYTES},
           ret_text);
}

static struct sr_bytes trimmed(const char *text, size_t size)
{
    while (size > 0 && isspace((unsigned char)text[size - 1])) {
        size--;
    }
    while (size > 0 && isspace((unsigned char)text[0])) {
        text++;
        size--;
    }
    return (struct sr_bytes){(const uint8_t *)text, size};
}

/* Accepts only what EVP_EncodeBlock makes of @size bytes. */
static bool decode_base64(struct sr_bytes text, uint8_t *out, size_t size)
{
    uint8_t padded[BASE64_MAX];
    SR_AUTO_WIPE(padded);
    char again[BASE64_MAX + 1];
    SR_AUTO_WIPE(again);
    size_t chars = (size + 2) / 3 * 4;
    bool ok = text.size == chars && chars <= sizeof(padded) &&
              EVP_DecodeBlock(padded, text.data, (int)chars) == (int)(chars / 4 * 3);
    if (ok) {
        (void)EVP_EncodeBlock((unsigned char *)again, padded, (int)size);
        ok = memcmp(again, text.data, chars) == 0;
        memcpy(out, padded, size);
    }
    return ok;
}

/* Read what follows @word: @size bytes and their checksum. */
static int parse(const char *word, struct sr_bytes line, uint8_t *out, size_t size,
                 struct sr_err *err)
{
    uint8_t blob[BLOB_BYTES_MAX];
    SR_AUTO_WIPE(blob);
    uint8_t digest[SR_SHA256_BYTES];
    size_t head = strlen(word) + 1;
    if (line.size < head || memcmp(line.data, word, head - 1) != 0 || line.data[head - 1] != ' ') {
        return sr_err_set(err, SR_KEY, "the key does not start with \"%s\"", word);
    }
    if (!decode_base64((struct sr_bytes){line.data + head, line.size - head}, blob,
                       size + CHECKSUM_BYTES)) {
        return sr_err_set(err, SR_KEY, "what follows \"%s\" is not the Base64 of %zu bytes", word,
                          size + CHECKSUM_BYTES);
    }
    SR_TRY(labeled_sha256(word, (struct sr_bytes){blob, size}, digest, err));
    if (memcmp(digest, blob + size, CHECKSUM_BYTES) != 0) {
        return sr_err_set(err, SR_KEY, "checksum mismatch: the key was mistyped or altered");
    }
    memcpy(out, blob, size);
    return SR_OK;
}

static bool begins_with(struct sr_bytes line, const char *word)
{
    return line.size >= strlen(word) && memcmp(line.data, word, strlen(word)) == 0;
}

int sr_recovery_public_parse(const char *text, size_t size, struct sr_recovery_public *ret,
                             struct sr_err *err)
{
    struct sr_bytes line = trimmed(text, size);
    struct sr_recovery_public key = {.is_hybrid = begins_with(line, WORD(PUBLIC_STEM, true))};
    if (begins_with(line, PRIVATE_STEM)) {
        return sr_err_set(err, SR_KEY,
                          "this is a private recovery key, which must be kept off the nodes: "
                          "configure the public key");
    }
    SR_TRY(parse(WORD(PUBLIC_STEM, key.is_hybrid), line, (uint8_t *)&key, public_bytes(&key).size,
                 err));
    SR_TRY(public_id(&key, err));
    *ret = key;
    return SR_OK;
}

int sr_recovery_private_parse(const char *text, size_t size, struct sr_recovery_private **ret,
                              struct sr_err *err)
{
    struct sr_bytes line = trimmed(text, size);
    uint8_t root[ROOT_BYTES];
    SR_AUTO_WIPE(root);
    if (begins_with(line, PUBLIC_STEM)) {
        return sr_err_set(err, SR_KEY,
                          "this is a public recovery key: decrypting a backup requires the private "
                          "key, which was printed once");
    }
    bool is_hybrid = begins_with(line, WORD(PRIVATE_STEM, true));
    SR_TRY(parse(WORD(PRIVATE_STEM, is_hybrid), line, root, sizeof(root), err));
    return private_of(root, is_hybrid, ret, err);
}

/* ---- Files ---- */

static int check_file(int fd, bool secret, struct sr_err *err)
{
    struct stat stat;
    if (fstat(fd, &stat) != 0) {
        return sr_err_errno(err, SR_IO, errno, "fstat");
    }
    if (!S_ISREG(stat.st_mode)) {
        return sr_err_set(err, SR_KEY, "not a regular file");
    }
    if (secret && sr_secret_file_is_exposed(&stat)) {
        return sr_err_set(err, SR_KEY, "mode %03o is too permissive; only its owner may read it",
                          (unsigned)(stat.st_mode & 0777));
    }
    return SR_OK;
}

static int read_text(const char *path, bool secret, char *text, size_t *ret_size,
                     struct sr_err *err)
{
    /* O_NONBLOCK: opening a named pipe must not hang. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        int status = errno == ENOENT ? SR_NOT_FOUND : errno == EACCES ? SR_KEY : SR_IO;
        return sr_err_errno(err, status, errno, "open");
    }
    int status = check_file(fd, secret, err);
    if (status == SR_OK) {
        int64_t size = sr_file_pread(fd, text, FILE_BYTES_MAX, 0);
        if (size < 0) {
            status = sr_err_errno(err, SR_IO, (int)-size, "read");
        } else if (size == FILE_BYTES_MAX) {
            status = sr_err_set(err, SR_KEY, "the file is larger than any recovery key");
        } else {
            *ret_size = (size_t)size;
        }
    }
    close(fd);
    return status;
}

/* Find the only line that is neither empty nor a comment. */
static int find_line(const char *text, size_t size, struct sr_bytes *ret, struct sr_err *err)
{
    struct sr_bytes found = {0};
    for (size_t at = 0; at < size;) {
        const char *end = memchr(text + at, '\n', size - at);
        size_t length = end != NULL ? (size_t)(end - (text + at)) : size - at;
        struct sr_bytes line = trimmed(text + at, length);
        if (line.size > 0 && line.data[0] != '#') {
            if (found.size > 0) {
                return sr_err_set(err, SR_KEY, "it has more than one line");
            }
            found = line;
        }
        at += length + 1;
    }
    if (found.size == 0) {
        return sr_err_set(err, SR_KEY, "the file contains no key");
    }
    *ret = found;
    return SR_OK;
}

int sr_recovery_public_read(const char *path, struct sr_recovery_public *ret, struct sr_err *err)
{
    char text[FILE_BYTES_MAX];
    SR_AUTO_WIPE(text); /* in case it is the private one */
    size_t size = 0;
    struct sr_bytes line;
    SR_TRY_PREFIX(read_text(path, false, text, &size, err), err, "recovery key %s", path);
    SR_TRY_PREFIX(find_line(text, size, &line, err), err, "recovery key %s", path);
    SR_TRY_PREFIX(sr_recovery_public_parse((const char *)line.data, line.size, ret, err), err,
                  "recovery key %s", path);
    return SR_OK;
}

int sr_recovery_private_read(const char *path, struct sr_recovery_private **ret, struct sr_err *err)
{
    char *text = sr_secret_alloc(FILE_BYTES_MAX);
    SR_AUTO_SECRET_FREE(text, FILE_BYTES_MAX);
    size_t size = 0;
    struct sr_bytes line;
    SR_TRY_PREFIX(read_text(path, true, text, &size, err), err, "recovery key %s", path);
    SR_TRY_PREFIX(find_line(text, size, &line, err), err, "recovery key %s", path);
    SR_TRY_PREFIX(sr_recovery_private_parse((const char *)line.data, line.size, ret, err), err,
                  "recovery key %s", path);
    return SR_OK;
}
