/* SPDX-License-Identifier: Apache-2.0
 *
 * The keys that protect backups once they leave the cluster (decision 0018).
 *
 *   archive secret   one per cluster, replicated: an Ed25519 seed, which signs manifests and
 *                    proofs, and the archive KEK, which wraps archive keys
 *   recovery key     belongs to people and is kept off the machines. Its private half restores
 *                    without any node. Its public half is in the configuration of the nodes.
 *   archive key      one per archive, random; wrapped by the archive KEK and for each recovery
 *                    key
 *
 * A recovery key starts as 32 random bytes, its root. Two keys are derived from the root: an X25519
 * key, for which archive keys are wrapped, and an Ed25519 key. The Ed25519 key signs the proof of a
 * restore test on a machine that has no other key. The byte formats are in
 * docs/formats/manifest.md.
 *
 * Any thread may call these functions. Objects with secrets live in secret memory. Errors never
 * contain secrets.
 */
#ifndef SR_STORAGE_ENCRYPTION_ARCHIVE_KEY_H
#define SR_STORAGE_ENCRYPTION_ARCHIVE_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "storage/encryption/keyring.h"

#define SR_SIGNING_BYTES       32 /* size of an Ed25519 seed and of a public key */
#define SR_KEY_ID_BYTES        8
#define SR_BACKUP_SECRET_BYTES 64

/* ---- The archive secret ---- */

struct sr_backup_secret {
    uint8_t signing_seed[SR_SIGNING_BYTES];
    uint8_t wrapping_key[SR_KEY_BYTES];
    /* Public, derived from the above. */
    uint8_t public_key[SR_SIGNING_BYTES];
    uint8_t wrapping_key_id[SR_KEY_ID_BYTES];
};

/* Draw a new secret, or rebuild one from its packed bytes (seed, then KEK). Release it with
 * sr_backup_secret_free. SR_CRYPTO. */
int sr_backup_secret_generate(struct sr_backup_secret **ret, struct sr_err *err);
int sr_backup_secret_unpack(const uint8_t packed[SR_BACKUP_SECRET_BYTES],
                            struct sr_backup_secret **ret, struct sr_err *err);
/* The caller wipes @out. */
void sr_backup_secret_pack(const struct sr_backup_secret *secret,
                           uint8_t out[SR_BACKUP_SECRET_BYTES]);
void sr_backup_secret_free(struct sr_backup_secret *secret); /* wipes; NULL is fine */

/* The text that people compare: "SHA256:" and 64 hexadecimal digits, the SHA-256 of an Ed25519
 * public key. */
#define SR_FINGERPRINT_CHARS (7 + 64)
void sr_fingerprint(const uint8_t public_key[SR_SIGNING_BYTES],
                    char ret_text[SR_FINGERPRINT_CHARS + 1]);
/* Whether @text is the fingerprint of @public_key. People type it: "SHA256:" may be missing, and
 * upper and lower case are the same. */
bool sr_fingerprint_matches(const char *text, const uint8_t public_key[SR_SIGNING_BYTES]);
/* Whether @text is a fingerprint at all. */
bool sr_is_fingerprint(const char *text);

/* ---- Recovery keys ---- */

#define SR_RECOVERY_KEYS_MAX 8

struct sr_recovery_public {
    uint8_t x25519[32];
    uint8_t signing_key[SR_SIGNING_BYTES]; /* the Ed25519 public key that checks proofs */
    uint8_t id[SR_KEY_ID_BYTES];           /* of the two keys together */
};

struct sr_recovery_private {
    uint8_t root[32];
    uint8_t x25519[32];
    uint8_t signing_seed[SR_SIGNING_BYTES];
    struct sr_recovery_public public_half;
};

/* Release them with sr_recovery_private_free. SR_CRYPTO. */
int sr_recovery_generate(struct sr_recovery_private **ret, struct sr_err *err);
void sr_recovery_private_free(struct sr_recovery_private *key); /* wipes; NULL is fine */

/* One id for the whole set @keys. The order of the keys does not matter. SR_CRYPTO. */
int sr_recovery_keys_id(const struct sr_recovery_public *keys, size_t count,
                        uint8_t ret[SR_KEY_ID_BYTES], struct sr_err *err);

/* A key as text is one line: "strongroom-recovery-public-1 BASE64" or
 * "strongroom-recovery-private-1 BASE64". The newline is not included. A checksum catches mistakes
 * when somebody copies a key from paper. */
#define SR_RECOVERY_TEXT_CHARS_MAX 160
void sr_recovery_public_format(const struct sr_recovery_public *key,
                               char ret_text[SR_RECOVERY_TEXT_CHARS_MAX]);
/* The caller wipes @ret_text. */
void sr_recovery_private_format(const struct sr_recovery_private *key,
                                char ret_text[SR_RECOVERY_TEXT_CHARS_MAX]);
/* White space at both ends is ignored. SR_KEY says what is wrong, for example that @text is the
 * other half of a key. The error never shows any part of the text. */
int sr_recovery_public_parse(const char *text, size_t size, struct sr_recovery_public *ret,
                             struct sr_err *err);
int sr_recovery_private_parse(const char *text, size_t size, struct sr_recovery_private **ret,
                              struct sr_err *err);

/* Read a key from a file that holds such a line. Lines that begin with # are comments. Only the
 * owner may have access to the file of a private key. SR_NOT_FOUND, SR_KEY, SR_IO; the text names
 * the file. */
int sr_recovery_public_read(const char *path, struct sr_recovery_public *ret, struct sr_err *err);
int sr_recovery_private_read(const char *path, struct sr_recovery_private **ret,
                             struct sr_err *err);

/* ---- Wrapping the key of an archive ---- */

enum sr_archive_kind { SR_ARCHIVE_FULL = 'F', SR_ARCHIVE_INCREMENTAL = 'C' };

#define SR_ARCHIVE_ID_BYTES      16
#define SR_ARCHIVE_CONTEXT_BYTES 112 /* the fixed, public part of the header */
#define SR_ARCHIVE_HEADER_BYTES  116 /* the same and the size of the wrapped keys, which follow */
/* The archive key, wrapped once for each key that may open the archive. */
#define SR_ARCHIVE_WRAPPED_BYTES_MAX ((size_t)32 * 1024)

/* How an archive key is wrapped and unwrapped. @context is the fixed, public part of the archive's
 * header (SR_ARCHIVE_CONTEXT_BYTES). Wrapping binds the key to @context, so a wrapped key opens
 * only its own archive. */
struct sr_archive_keys {
    /* Wrap @archive_key and append the result to @wrapped, at most SR_ARCHIVE_WRAPPED_BYTES_MAX.
     * For writing only. */
    int (*wrap)(void *arg, const uint8_t archive_key[SR_KEY_BYTES], struct sr_bytes context,
                struct sr_buf *wrapped, struct sr_err *err);
    /* For reading only. @ret_archive_key is secret memory. SR_KEY: no key at hand opens it. */
    int (*unwrap)(void *arg, struct sr_bytes wrapped, struct sr_bytes context,
                  uint8_t ret_archive_key[SR_KEY_BYTES], struct sr_err *err);
    void *arg;
};

/* The keys to wrap for when writing, or to open with when reading. All are borrowed. */
struct sr_archive_keyring {
    const struct sr_backup_secret *secret;              /* NULL: not with the cluster's keys */
    const struct sr_recovery_public *recovery;          /* for writing */
    size_t recovery_count;                              /* at most SR_RECOVERY_KEYS_MAX */
    const struct sr_recovery_private *recovery_private; /* for reading; NULL: none */
};

/* Whether an archive is sealed for the cluster whose archive KEK has the id @wrapping_key_id. @head
 * is the archive's first SR_ARCHIVE_HEAD_BYTES bytes. They are not authenticated here. Any thread.
 */
#define SR_ARCHIVE_HEAD_BYTES (SR_ARCHIVE_HEADER_BYTES + 1 + SR_KEY_ID_BYTES)
bool sr_archive_is_wrapped_by(struct sr_bytes head, const uint8_t wrapping_key_id[SR_KEY_ID_BYTES]);

/* The functions that sr_archive_write_* and sr_archive_reader_open take. @keyring must outlive
 * them. wrap returns SR_INVALID when the ring has no key to wrap for. unwrap returns SR_KEY when no
 * key fits; the text names the keys that the archive is sealed for and those at hand. It returns
 * SR_CORRUPT when the wrapped key is damaged or belongs to another archive. */
struct sr_archive_keys sr_archive_keys_of(const struct sr_archive_keyring *keyring);

#endif
