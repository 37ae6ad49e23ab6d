/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the backup secret and the wrapping of archive keys. An archive key is wrapped once for
 * each key that may decrypt the archive, and the entries are concatenated:
 *
 *    kind u8, key id 8, then
 *    'K' wrapping key  salt 32, box 48       key = HKDF(wrapping key, salt, label || digest)
 *    'R' recovery key  public key 32, box 48 key = HKDF(X25519(ephemeral, recovery key),
 *                                                       ephemeral || recovery public key,
 *                                                       label || digest)
 *    'H' hybrid key    the same, followed by an ML-KEM-768 ciphertext. Its secret follows that of
 *                      X25519 in the input of HKDF (NIST SP 800-56C rev. 2, section 2).
 *
 * digest is the SHA-256 of the archive's context, which binds a wrapped key to its archive. box is
 * the archive key encrypted with AES-256-GCM and the nonce (10, 0) of storage/encryption/aead.h; it
 * also authenticates the entry's kind and key ID. Each derived key encrypts only one box, so a
 * fixed nonce is safe.
 */
#include "storage/encryption/archive_key.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/hkdf.h"

#define WRAPPING_KEY_LABEL    "strongroom archive key 1"
#define RECOVERY_LABEL        "strongroom recovery 1"
#define HYBRID_LABEL          "strongroom recovery 2"
#define WRAPPING_KEY_ID_LABEL "strongroom archive kek id"

enum { FOR_CLUSTER = 'K', FOR_RECOVERY = 'R', FOR_HYBRID = 'H' };

#define HEAD_BYTES        (1 + SR_KEY_ID_BYTES)
#define SALT_BYTES        32 /* or the ephemeral public key */
#define WRAPPED_KEY_BYTES (SR_KEY_BYTES + SR_AEAD_TAG_BYTES)
#define ENTRY_BYTES       (HEAD_BYTES + SALT_BYTES + WRAPPED_KEY_BYTES)

static uint8_t kind_for(const struct sr_recovery_public *key)
{
    return key->is_hybrid ? FOR_HYBRID : FOR_RECOVERY;
}

static size_t entry_size(uint8_t kind)
{
    return ENTRY_BYTES + (kind == FOR_HYBRID ? SR_MLKEM_CIPHERTEXT_BYTES : 0);
}

/* ---- The backup secret ---- */

static int derive_wrapping_key_id(const uint8_t key[SR_KEY_BYTES], uint8_t ret[SR_KEY_ID_BYTES],
                                  struct sr_err *err)
{
    uint8_t id[SR_KEY_BYTES];
    SR_TRY(sr_hkdf((struct sr_bytes){key, SR_KEY_BYTES}, (struct sr_bytes){0},
                   sr_bytes_of(WRAPPING_KEY_ID_LABEL), id, err));
    memcpy(ret, id, SR_KEY_ID_BYTES);
    return SR_OK;
}

int sr_wrapping_key_init(struct sr_wrapping_key *ret, const uint8_t key[SR_KEY_BYTES],
                         struct sr_err *err)
{
    memcpy(ret->key, key, SR_KEY_BYTES);
    return derive_wrapping_key_id(key, ret->id, err);
}

int sr_backup_secret_unpack(const uint8_t packed[SR_BACKUP_SECRET_BYTES],
                            struct sr_backup_secret **ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_backup_secret_free)
    struct sr_backup_secret *secret = sr_secret_alloc(sizeof(*secret));
    memcpy(secret->signing_seed, packed, SR_SIGNING_BYTES);
    memcpy(secret->wrapping_key, packed + SR_SIGNING_BYTES, SR_KEY_BYTES);
    SR_TRY_PREFIX(sr_ed25519_public(secret->signing_seed, secret->public_key, err), err,
                  "backup secret");
    SR_TRY_PREFIX(derive_wrapping_key_id(secret->wrapping_key, secret->wrapping_key_id, err), err,
                  "backup secret");
    *ret = SR_TAKE(secret);
    return SR_OK;
}

int sr_backup_secret_generate(struct sr_backup_secret **ret, struct sr_err *err)
{
    uint8_t packed[SR_BACKUP_SECRET_BYTES];
    SR_AUTO_WIPE(packed);
    sr_random_bytes(packed, sizeof(packed));
    return sr_backup_secret_unpack(packed, ret, err);
}

void sr_backup_secret_pack(const struct sr_backup_secret *secret,
                           uint8_t out[SR_BACKUP_SECRET_BYTES])
{
    memcpy(out, secret->signing_seed, SR_SIGNING_BYTES);
    memcpy(out + SR_SIGNING_BYTES, secret->wrapping_key, SR_KEY_BYTES);
}

void sr_backup_secret_free(struct sr_backup_secret *secret)
{
    sr_secret_free(secret, sizeof(*secret));
}

/* ---- Wrapping ---- */

/* label || SHA-256(context) */
struct info {
    uint8_t bytes[64];
    size_t size;
};

static int make_info(struct info *info, const char *label, struct sr_bytes context,
                     struct sr_err *err)
{
    size_t size = strlen(label);
    sr_check(size + SR_SHA256_BYTES <= sizeof(info->bytes));
    memcpy(info->bytes, label, size);
    info->size = size + SR_SHA256_BYTES;
    return sr_sha256(context, info->bytes + size, err);
}

/* The key that wraps for the cluster. The caller wipes @ret_key, here and in the next two
 * functions. */
static int cluster_key(const uint8_t wrapping_key[SR_KEY_BYTES], const uint8_t salt[SALT_BYTES],
                       struct sr_bytes context, uint8_t ret_key[SR_KEY_BYTES], struct sr_err *err)
{
    struct info info;
    SR_TRY(make_info(&info, WRAPPING_KEY_LABEL, context, err));
    return sr_hkdf((struct sr_bytes){wrapping_key, SR_KEY_BYTES},
                   (struct sr_bytes){salt, SALT_BYTES}, (struct sr_bytes){info.bytes, info.size},
                   ret_key, err);
}

/* The secrets that the writer of an archive shares with the holder of a recovery key. */
struct shared {
    uint8_t x25519[SR_CURVE_KEY_BYTES];
    uint8_t mlkem[SR_MLKEM_SHARED_BYTES]; /* only for a hybrid key */
};

/* The key that wraps for @recovery. */
static int recovery_key(const struct shared *shared, const uint8_t ephemeral[SALT_BYTES],
                        const struct sr_recovery_public *recovery, struct sr_bytes context,
                        uint8_t ret_key[SR_KEY_BYTES], struct sr_err *err)
{
    struct sr_bytes secret = {(const uint8_t *)shared,
                              recovery->is_hybrid ? sizeof(*shared) : sizeof(shared->x25519)};
    uint8_t both[2 * SR_CURVE_KEY_BYTES];
    struct info info;
    SR_TRY(make_info(&info, recovery->is_hybrid ? HYBRID_LABEL : RECOVERY_LABEL, context, err));
    memcpy(both, ephemeral, SR_CURVE_KEY_BYTES);
    memcpy(both + SR_CURVE_KEY_BYTES, recovery->x25519, SR_CURVE_KEY_BYTES);
    return sr_hkdf(secret, (struct sr_bytes){both, sizeof(both)},
                   (struct sr_bytes){info.bytes, info.size}, ret_key, err);
}

static int encrypt_key(uint8_t key[SR_KEY_BYTES], struct sr_bytes head,
                       const uint8_t archive_key[SR_KEY_BYTES], uint8_t out[WRAPPED_KEY_BYTES],
                       struct sr_err *err)
{
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = sr_aead_new(key);
    return sr_aead_encrypt(aead, SR_DOMAIN_ARCHIVE_KEY, sr_aead_next_counter(aead), head.data,
                           head.size, archive_key, SR_KEY_BYTES, out, err);
}

static int wrap_cluster(const struct sr_backup_secret *secret,
                        const uint8_t archive_key[SR_KEY_BYTES], struct sr_bytes context,
                        uint8_t entry[ENTRY_BYTES], struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    uint8_t *salt = entry + HEAD_BYTES;
    entry[0] = FOR_CLUSTER;
    memcpy(entry + 1, secret->wrapping_key_id, SR_KEY_ID_BYTES);
    sr_random_bytes(salt, SALT_BYTES);
    SR_TRY(cluster_key(secret->wrapping_key, salt, context, key, err));
    return encrypt_key(key, (struct sr_bytes){entry, HEAD_BYTES}, archive_key, salt + SALT_BYTES,
                       err);
}

static int wrap_recovery(const struct sr_recovery_public *recovery,
                         const uint8_t archive_key[SR_KEY_BYTES], struct sr_bytes context,
                         struct sr_buf *wrapped, struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    struct shared shared;
    SR_AUTO_WIPE(shared);
    uint8_t own[SR_CURVE_KEY_BYTES];
    SR_AUTO_WIPE(own);
    uint8_t *entry = sr_buf_extend(wrapped, entry_size(kind_for(recovery)));
    uint8_t *ephemeral = entry + HEAD_BYTES;
    entry[0] = kind_for(recovery);
    memcpy(entry + 1, recovery->id, SR_KEY_ID_BYTES);
    sr_random_bytes(own, sizeof(own));
    SR_TRY(sr_x25519_public(own, ephemeral, err));
    SR_TRY(sr_x25519(own, recovery->x25519, shared.x25519, err));
    if (recovery->is_hybrid) {
        SR_TRY(sr_mlkem_encapsulate(recovery->mlkem, entry + ENTRY_BYTES, shared.mlkem, err));
    }
    SR_TRY(recovery_key(&shared, ephemeral, recovery, context, key, err));
    return encrypt_key(key, (struct sr_bytes){entry, HEAD_BYTES}, archive_key,
                       ephemeral + SALT_BYTES, err);
}

static int wrap(void *arg, const uint8_t archive_key[SR_KEY_BYTES], struct sr_bytes context,
                struct sr_buf *wrapped, struct sr_err *err)
{
    const struct sr_archive_keyring *keyring = arg;
    size_t before = wrapped->size;
    int status = SR_OK;
    if (keyring->secret == NULL && keyring->recovery_count == 0) {
        return sr_err_set(err, SR_INVALID, "no key is available to encrypt the archive");
    }
    sr_check(keyring->recovery_count <= SR_RECOVERY_KEYS_MAX);
    if (keyring->secret != NULL) {
        status = wrap_cluster(keyring->secret, archive_key, context,
                              sr_buf_extend(wrapped, ENTRY_BYTES), err);
    }
    for (size_t i = 0; status == SR_OK && i < keyring->recovery_count; i++) {
        status = wrap_recovery(&keyring->recovery[i], archive_key, context, wrapped, err);
    }
    if (status != SR_OK) {
        wrapped->size = before;
        return sr_err_prefix(err, "wrap the key of an archive");
    }
    return SR_OK;
}

/* ---- Unwrapping ---- */

static int recovery_entry_key(const struct sr_recovery_private *own, const uint8_t *entry,
                              struct sr_bytes context, uint8_t ret_key[SR_KEY_BYTES],
                              struct sr_err *err)
{
    struct shared shared;
    SR_AUTO_WIPE(shared);
    const uint8_t *ephemeral = entry + HEAD_BYTES;
    SR_TRY(sr_x25519(own->x25519, ephemeral, shared.x25519, err));
    if (own->public_half.is_hybrid) {
        SR_TRY(sr_mlkem_decapsulate(own->mlkem_seed, entry + ENTRY_BYTES, shared.mlkem, err));
    }
    return recovery_key(&shared, ephemeral, &own->public_half, context, ret_key, err);
}

/* Derives the key that decrypts @entry. *ret_found reports whether @keyring has a matching key. */
static int entry_key(const struct sr_archive_keyring *keyring, const uint8_t *entry,
                     struct sr_bytes context, uint8_t ret_key[SR_KEY_BYTES], bool *ret_found,
                     struct sr_err *err)
{
    const struct sr_recovery_private *own = keyring->recovery_private;
    const uint8_t *id = entry + 1;
    const uint8_t *salt = entry + HEAD_BYTES;
    *ret_found = true;
    if (entry[0] == FOR_CLUSTER && keyring->secret != NULL &&
        memcmp(id, keyring->secret->wrapping_key_id, SR_KEY_ID_BYTES) == 0) {
        return cluster_key(keyring->secret->wrapping_key, salt, context, ret_key, err);
    }
    for (size_t i = 0; entry[0] == FOR_CLUSTER && i < keyring->wrapping_key_count; i++) {
        if (memcmp(id, keyring->wrapping_keys[i].id, SR_KEY_ID_BYTES) == 0) {
            return cluster_key(keyring->wrapping_keys[i].key, salt, context, ret_key, err);
        }
    }
    if (own != NULL && entry[0] == kind_for(&own->public_half) &&
        memcmp(id, own->public_half.id, SR_KEY_ID_BYTES) == 0) {
        int status = recovery_entry_key(own, entry, context, ret_key, err);
        return status == SR_KEY ? sr_err_set(err, SR_CORRUPT, "an ephemeral key is corrupt")
                                : status;
    }
    *ret_found = false;
    return SR_OK;
}

static int decrypt_entry(const uint8_t *entry, const uint8_t key[SR_KEY_BYTES],
                         uint8_t ret_archive_key[SR_KEY_BYTES], struct sr_err *err)
{
    struct sr_aead *aead = sr_aead_new(key);
    int status =
        sr_aead_decrypt(aead, SR_DOMAIN_ARCHIVE_KEY, 0, entry, HEAD_BYTES,
                        entry + HEAD_BYTES + SALT_BYTES, SR_KEY_BYTES, ret_archive_key, err);
    sr_aead_free(aead);
    return status == SR_CORRUPT
               ? sr_err_set(err, SR_CORRUPT,
                            "the wrapped key is corrupt, or was wrapped for another archive")
               : status;
}

/* Lists the keys that an archive is encrypted for: "wrapping key 11..., recovery key 99...". */
static void list_entries(struct sr_bytes wrapped, char *text, size_t size)
{
    size_t used = 0;
    text[0] = 0;
    for (size_t at = 0; at < wrapped.size && used < size; at += entry_size(wrapped.data[at])) {
        int n = snprintf(text + used, size - used, "%s%s %016llx", at == 0 ? "" : ", ",
                         wrapped.data[at] == FOR_CLUSTER ? "wrapping key" : "recovery key",
                         (unsigned long long)sr_get_u64(wrapped.data + at + 1));
        used += n > 0 ? (size_t)n : 0;
    }
}

static int no_matching_key(const struct sr_archive_keyring *keyring, struct sr_bytes wrapped,
                           struct sr_err *err)
{
    char wrapped_for[256];
    list_entries(wrapped, wrapped_for, sizeof(wrapped_for));
    if (keyring->recovery_private != NULL) {
        return sr_err_set(
            err, SR_KEY, "recovery key %016llx cannot decrypt it: it is encrypted for %s",
            (unsigned long long)sr_get_u64(keyring->recovery_private->public_half.id), wrapped_for);
    }
    if (keyring->secret != NULL) {
        return sr_err_set(
            err, SR_KEY, "wrapping key %016llx cannot decrypt it: it is encrypted for %s",
            (unsigned long long)sr_get_u64(keyring->secret->wrapping_key_id), wrapped_for);
    }
    return sr_err_set(err, SR_KEY, "no key is available: it is encrypted for %s", wrapped_for);
}

static int check_entries(struct sr_bytes wrapped, struct sr_err *err)
{
    size_t at = 0;
    for (; at < wrapped.size; at += entry_size(wrapped.data[at])) {
        uint8_t kind = wrapped.data[at];
        if (kind != FOR_CLUSTER && kind != FOR_RECOVERY && kind != FOR_HYBRID) {
            return sr_err_set(err, SR_CORRUPT, "unknown key wrapping type");
        }
    }
    if (at == 0 || at != wrapped.size || at > SR_ARCHIVE_WRAPPED_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "invalid size of the wrapped keys: %zu bytes",
                          wrapped.size);
    }
    return SR_OK;
}

static int unwrap(void *arg, struct sr_bytes wrapped, struct sr_bytes context,
                  uint8_t ret_archive_key[SR_KEY_BYTES], struct sr_err *err)
{
    const struct sr_archive_keyring *keyring = arg;
    SR_TRY(check_entries(wrapped, err));
    for (size_t at = 0; at < wrapped.size; at += entry_size(wrapped.data[at])) {
        uint8_t key[SR_KEY_BYTES];
        bool found = false;
        SR_TRY(entry_key(keyring, wrapped.data + at, context, key, &found, err));
        if (found) {
            int status = decrypt_entry(wrapped.data + at, key, ret_archive_key, err);
            sr_secret_wipe(key, sizeof(key));
            return status;
        }
    }
    return no_matching_key(keyring, wrapped, err);
}

/* The callbacks share one non-const argument, so const is cast away. */
struct sr_archive_keys sr_archive_keys_of(const struct sr_archive_keyring *keyring)
{
    union {
        const struct sr_archive_keyring *in;
        void *out;
    } arg = {.in = keyring};
    return (struct sr_archive_keys){.wrap = wrap, .unwrap = unwrap, .arg = arg.out};
}

bool sr_archive_is_wrapped_by(struct sr_bytes head, const uint8_t wrapping_key_id[SR_KEY_ID_BYTES])
{
    const uint8_t *entry = head.data + SR_ARCHIVE_HEADER_BYTES; /* the cluster's is the first */
    return head.size >= SR_ARCHIVE_HEAD_BYTES && entry[0] == FOR_CLUSTER &&
           memcmp(entry + 1, wrapping_key_id, SR_KEY_ID_BYTES) == 0;
}
