/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the keys that protect backups outside the cluster (decision 0018).
 *
 *   backup secret   one per cluster, replicated: an Ed25519 seed, which signs manifests and
 *                   restore test results, and the wrapping key, which wraps archive keys
 *   recovery key    held by operators and kept off the nodes. Its private half can restore without
 *                   any node. Its public half is in the policy.
 *   archive key     one per archive, random; wrapped with the wrapping key and for each recovery
 *                   key
 *
 * A recovery key is 32 random bytes, its root. Two keys are derived from it: an X25519 key, for
 * which archive keys are wrapped, and an Ed25519 key, which signs restore test results on a machine
 * that has no other key. A hybrid recovery key also has an ML-KEM-768 key, so that an attacker
 * must break both algorithms. See docs/formats/manifest.md for the formats.
 *
 * All functions are thread-safe. Objects with secrets are in secret memory. Errors never contain
 * secrets.
 */
#ifndef SR_STORAGE_ENCRYPTION_ARCHIVE_KEY_H
#define SR_STORAGE_ENCRYPTION_ARCHIVE_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "storage/encryption/keyring.h"
#include "storage/encryption/mlkem.h"

#define SR_SIGNING_BYTES       32 /* size of an Ed25519 seed and of a public key */
#define SR_KEY_ID_BYTES        8
#define SR_BACKUP_SECRET_BYTES 64

/* ---- The backup secret ---- */

struct sr_backup_secret {
    uint8_t signing_seed[SR_SIGNING_BYTES];
    uint8_t wrapping_key[SR_KEY_BYTES];
    /* Public, derived from the above. */
    uint8_t public_key[SR_SIGNING_BYTES];
    uint8_t wrapping_key_id[SR_KEY_ID_BYTES];
};

/* Generate a new secret, or unpack one (the seed, then the wrapping key). Release it with
 * sr_backup_secret_free. Errors: SR_CRYPTO. */
int sr_backup_secret_generate(struct sr_backup_secret **ret, struct sr_err *err);
int sr_backup_secret_unpack(const uint8_t packed[SR_BACKUP_SECRET_BYTES],
                            struct sr_backup_secret **ret, struct sr_err *err);
/* Serializes @secret. The caller wipes @out. */
void sr_backup_secret_pack(const struct sr_backup_secret *secret,
                           uint8_t out[SR_BACKUP_SECRET_BYTES]);
void sr_backup_secret_free(struct sr_backup_secret *secret); /* wipes; NULL is fine */
SR_DEFINE_AUTO_PTR(sr_backup_secret_free, struct sr_backup_secret *);

/* A fingerprint is "SHA256:" followed by the SHA-256 of an Ed25519 public key in hexadecimal. */
#define SR_FINGERPRINT_CHARS (7 + 64)
void sr_fingerprint(const uint8_t public_key[SR_SIGNING_BYTES],
                    char ret_text[SR_FINGERPRINT_CHARS + 1]);
/* Returns whether @text is the fingerprint of @public_key. Case is ignored, and the "SHA256:"
 * prefix is optional. */
bool sr_fingerprint_matches(const char *text, const uint8_t public_key[SR_SIGNING_BYTES]);
/* Whether @text is a fingerprint at all. */
bool sr_is_fingerprint(const char *text);

/* ---- Recovery keys ---- */

#define SR_RECOVERY_KEYS_MAX 8

/* The algorithms, as the API names them. */
#define SR_RECOVERY_X25519 "X25519"
#define SR_RECOVERY_HYBRID "X25519+ML-KEM-768"

struct sr_recovery_public {
    uint8_t x25519[32];
    uint8_t signing_key[SR_SIGNING_BYTES]; /* the Ed25519 key that verifies restore test results */
    uint8_t mlkem[SR_MLKEM_PUBLIC_BYTES];  /* zeros unless it is hybrid */
    uint8_t id[SR_KEY_ID_BYTES];           /* of all these keys together */
    bool is_hybrid;
};

struct sr_recovery_private {
    uint8_t root[32];
    uint8_t x25519[32];
    uint8_t signing_seed[SR_SIGNING_BYTES];
    uint8_t mlkem_seed[SR_MLKEM_SEED_BYTES];
    struct sr_recovery_public public_half;
};

/* Release them with sr_recovery_private_free. SR_CRYPTO. */
int sr_recovery_generate(bool is_hybrid, struct sr_recovery_private **ret, struct sr_err *err);
void sr_recovery_private_free(struct sr_recovery_private *key); /* wipes; NULL is fine */

/* Computes an order-independent ID of the set @keys. Errors: SR_CRYPTO. */
int sr_recovery_keys_id(const struct sr_recovery_public *keys, size_t count,
                        uint8_t ret[SR_KEY_ID_BYTES], struct sr_err *err);

/* A key's text form is one line without a newline: "strongroom-recovery-public-1 BASE64" or
 * "strongroom-recovery-private-1 BASE64", with 2 in place of 1 for a hybrid key. A checksum detects
 * transcription errors. */
#define SR_RECOVERY_TEXT_CHARS_MAX 1728
void sr_recovery_public_format(const struct sr_recovery_public *key,
                               char ret_text[SR_RECOVERY_TEXT_CHARS_MAX]);
/* Formats @key as text. The caller wipes @ret_text. */
void sr_recovery_private_format(const struct sr_recovery_private *key,
                                char ret_text[SR_RECOVERY_TEXT_CHARS_MAX]);
/* Parse a key, ignoring surrounding whitespace. SR_KEY describes the problem, such as @text being
 * the other half of the key. The error never contains any of the text. SR_CRYPTO: a private key is
 * hybrid, and OpenSSL lacks ML-KEM. A public key parses alike on every node. */
int sr_recovery_public_parse(const char *text, size_t size, struct sr_recovery_public *ret,
                             struct sr_err *err);
int sr_recovery_private_parse(const char *text, size_t size, struct sr_recovery_private **ret,
                              struct sr_err *err);

/* Read a recovery key from a file that holds its text form on one line; lines that start with # are
 * comments. A private key file must be accessible only to its owner. Errors name the file:
 * SR_NOT_FOUND, SR_KEY, SR_IO, SR_CRYPTO. */
int sr_recovery_public_read(const char *path, struct sr_recovery_public *ret, struct sr_err *err);
int sr_recovery_private_read(const char *path, struct sr_recovery_private **ret,
                             struct sr_err *err);

/* ---- Wrapping the key of an archive ---- */

enum sr_archive_kind {
    SR_ARCHIVE_FULL = 'F',
    SR_ARCHIVE_INCREMENTAL = 'C',
    /* One backup with the changes of many incremental ones. It has its own names and its own chain,
     * but its archive has the format and the header of an incremental backup. */
    SR_ARCHIVE_CONSOLIDATED = 'M'
};

static inline const char *sr_archive_kind_text(enum sr_archive_kind kind)
{
    return kind == SR_ARCHIVE_FULL           ? "full"
           : kind == SR_ARCHIVE_CONSOLIDATED ? "consolidated"
                                             : "incremental";
}

#define SR_ARCHIVE_ID_BYTES      16
#define SR_ARCHIVE_CONTEXT_BYTES 112 /* the fixed, public part of the header */
#define SR_ARCHIVE_HEADER_BYTES  116 /* the same and the size of the wrapped keys, which follow */
/* The archive key, wrapped once for each key that may decrypt the archive. */
#define SR_ARCHIVE_WRAPPED_BYTES_MAX ((size_t)32 * 1024)

/* Callbacks that wrap and unwrap an archive key. @context is the fixed, public part of the
 * archive's header (SR_ARCHIVE_CONTEXT_BYTES). Wrapping binds the key to it, so a wrapped key is
 * valid only for its own archive. */
struct sr_archive_keys {
    /* Wrap @archive_key and append the result to @wrapped, at most SR_ARCHIVE_WRAPPED_BYTES_MAX.
     * For writing only. */
    int (*wrap)(void *arg, const uint8_t archive_key[SR_KEY_BYTES], struct sr_bytes context,
                struct sr_buf *wrapped, struct sr_err *err);
    /* For reading only. @ret_archive_key is secret memory. SR_KEY: no available key matches. */
    int (*unwrap)(void *arg, struct sr_bytes wrapped, struct sr_bytes context,
                  uint8_t ret_archive_key[SR_KEY_BYTES], struct sr_err *err);
    void *arg;
};

/* A wrapping key without its signing key, which can only decrypt. Keep it in secret memory. */
struct sr_wrapping_key {
    uint8_t key[SR_KEY_BYTES];
    uint8_t id[SR_KEY_ID_BYTES];
};
/* Copies @key to @ret, and derives its ID. SR_CRYPTO. */
int sr_wrapping_key_init(struct sr_wrapping_key *ret, const uint8_t key[SR_KEY_BYTES],
                         struct sr_err *err);

/* The keys to wrap for when writing, or to unwrap with when reading. All are borrowed. */
struct sr_archive_keyring {
    const struct sr_backup_secret *secret;              /* NULL: not with the cluster's keys */
    const struct sr_recovery_public *recovery;          /* for writing */
    size_t recovery_count;                              /* at most SR_RECOVERY_KEYS_MAX */
    const struct sr_recovery_private *recovery_private; /* for reading; NULL: none */
    const struct sr_wrapping_key *wrapping_keys;        /* for reading */
    size_t wrapping_key_count;
};

/* Returns whether an archive's key is wrapped with the cluster wrapping key @wrapping_key_id. @head
 * is the archive's first SR_ARCHIVE_HEAD_BYTES bytes, which are not authenticated here. */
#define SR_ARCHIVE_HEAD_BYTES (SR_ARCHIVE_HEADER_BYTES + 1 + SR_KEY_ID_BYTES)
bool sr_archive_is_wrapped_by(struct sr_bytes head, const uint8_t wrapping_key_id[SR_KEY_ID_BYTES]);

/* Returns the callbacks for sr_archive_write_* and sr_archive_reader_open; @keyring must outlive
 * them. wrap returns SR_INVALID if the keyring is empty. unwrap returns SR_KEY, naming the required
 * and available keys, if none matches, and SR_CORRUPT if the wrapped key is corrupt or belongs to
 * another archive. */
struct sr_archive_keys sr_archive_keys_of(const struct sr_archive_keyring *keyring);

#endif
