/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides authenticated encryption with AES-256-GCM (NIST SP 800-38D) from OpenSSL.
 *
 * A nonce must never repeat under one key. Each AEAD context therefore represents one *epoch*: a
 * key derived from a new random salt, and a nonce counter that starts at 0. The salt is stored
 * before or together with the first data encrypted under it. A new epoch starts at process startup,
 * when a snapshot is installed, and after 2^32 uses. Nonces derived from a revision or log index
 * would be unsafe, because they repeat after a restore.
 *
 * A virtual machine that is resumed twice from one memory snapshot has the same key and counter in
 * both copies, so the owner of a long-lived context calls sr_aead_randomize before each write.
 */
#ifndef SR_STORAGE_ENCRYPTION_AEAD_H
#define SR_STORAGE_ENCRYPTION_AEAD_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "storage/encryption/keyring.h"

#define SR_AEAD_TAG_BYTES   16
#define SR_AEAD_COUNTER_MAX (UINT64_C(1) << 32)

/* An AEAD context for one key. Not thread-safe. */
struct sr_aead;

struct sr_aead *sr_aead_new(const uint8_t key[SR_KEY_BYTES]);
void sr_aead_free(struct sr_aead *aead); /* wipes; NULL is fine */
SR_DEFINE_AUTO_PTR(sr_aead_free, struct sr_aead *);

/* Returns the epoch's next counter value. Aborts at SR_AEAD_COUNTER_MAX; the owner must start a new
 * epoch well before that (sr_aead_needs_rekey). */
uint64_t sr_aead_next_counter(struct sr_aead *aead);
/* Sets the upper 32 bits of subsequent counter values to a new random number. The lower half keeps
 * counting, so a context still never repeats a value. */
void sr_aead_randomize(struct sr_aead *aead);
/* Returns whether it is time to start a new epoch. */
int sr_aead_needs_rekey(const struct sr_aead *aead);

/* Encrypts @size bytes of @plain to @out, which needs @size + SR_AEAD_TAG_BYTES bytes and may equal
 * @plain. The nonce is @domain (the kind of data) and @counter (from sr_aead_next_counter, used
 * once). @aad is authenticated but not encrypted. Fails only with SR_CRYPTO. */
int sr_aead_encrypt(struct sr_aead *aead, uint32_t domain, uint64_t counter, const void *aad,
                    size_t aad_size, const void *plain, size_t size, uint8_t *out,
                    struct sr_err *err);

/* Decrypts @ciphertext, of @size + SR_AEAD_TAG_BYTES bytes, into @size bytes at @out. If
 * authentication fails, wipes @out and returns SR_CORRUPT. */
int sr_aead_decrypt(struct sr_aead *aead, uint32_t domain, uint64_t counter, const void *aad,
                    size_t aad_size, const uint8_t *ciphertext, size_t size, uint8_t *out,
                    struct sr_err *err);

/* One domain for each kind of encrypted data. */
enum {
    SR_DOMAIN_RECORD = 1,  /* values in the log table */
    SR_DOMAIN_HEADER = 2,  /* headers in the idx table */
    SR_DOMAIN_META = 3,    /* values in the meta table */
    SR_DOMAIN_REQUEST = 4, /* deduplicated responses */
    SR_DOMAIN_FRAME = 5,   /* frames of the raft log */
    SR_DOMAIN_VOTE = 6,    /* term and vote */
    SR_DOMAIN_KEYRING = 7,
    SR_DOMAIN_MANIFEST = 8,
    SR_DOMAIN_ARCHIVE = 9,      /* chunks of an archive */
    SR_DOMAIN_ARCHIVE_KEY = 10, /* keys of archives, wrapped */
    SR_DOMAIN_LEASE = 11,
    SR_DOMAIN_ENTRIES = 13,        /* entries of indexes */
    SR_DOMAIN_AUDIT = 14,          /* blocks of the audit log */
    SR_DOMAIN_SUBJECT_FILE = 16,   /* the subjects' keys on a node */
    SR_DOMAIN_SUBJECT_OBJECT = 17, /* the same at a target */
    SR_DOMAIN_SUBJECT_RESULT = 18, /* deduplicated responses with subjects' values */
    SR_DOMAIN_CONTROL = 19,        /* control rows */
};

/* Fills @out with random bytes from the kernel. Aborts on failure. */
void sr_random_bytes(void *out, size_t size);

/* Returns a random ID other than 0. */
static inline uint64_t sr_random_id(void)
{
    uint64_t id = 0;
    while (id == 0) {
        sr_random_bytes(&id, sizeof(id));
    }
    return id;
}

#endif
