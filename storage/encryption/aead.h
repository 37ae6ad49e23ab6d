/* SPDX-License-Identifier: Apache-2.0
 *
 * Authenticated encryption: AES-256-GCM (NIST SP 800-38D) from OpenSSL.
 *
 * A nonce must never repeat under one key. So each sealer stands for one *epoch*: a key derived
 * from a new random salt, and a counter for the nonces that starts at 0. The salt is stored before
 * the first data sealed under it, or together with that data. A new epoch begins when a process
 * starts, when a snapshot is installed, and after 2^32 uses. Nonces made from a revision or a log
 * index would not be safe: after a restore they would repeat.
 *
 * A virtual machine that is resumed twice from one memory snapshot has the same key and counter in
 * both copies. So the owner of a long-lived sealer calls sr_aead_randomize before each write.
 */
#ifndef SR_STORAGE_ENCRYPTION_AEAD_H
#define SR_STORAGE_ENCRYPTION_AEAD_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "storage/encryption/keyring.h"

#define SR_AEAD_TAG_BYTES   16
#define SR_AEAD_COUNTER_MAX (UINT64_C(1) << 32)

/* A sealer has one key. One thread at a time may use it. */
struct sr_aead;

struct sr_aead *sr_aead_new(const uint8_t key[SR_KEY_BYTES]);
void sr_aead_free(struct sr_aead *aead); /* wipes; NULL is fine */

/* Take the epoch's next counter value. Aborts at SR_AEAD_COUNTER_MAX; the owner must open a new
 * epoch long before (sr_aead_needs_rekey). */
uint64_t sr_aead_next_counter(struct sr_aead *aead);
/* Put 32 new random bits in the upper half of the values that sr_aead_next_counter returns from now
 * on. The lower half keeps counting, so one sealer still never repeats a value. */
void sr_aead_randomize(struct sr_aead *aead);
/* Whether it is time to open a new epoch. */
int sr_aead_needs_rekey(const struct sr_aead *aead);

/* Seal @size bytes of @plain to @out, which takes @size + SR_AEAD_TAG_BYTES and may be @plain
 * itself. The nonce is @domain (the kind of data) and @counter (from sr_aead_next_counter, used
 * once).
 * @aad is authenticated but not encrypted. Fails only with SR_CRYPTO. */
int sr_aead_encrypt(struct sr_aead *aead, uint32_t domain, uint64_t counter, const void *aad,
                    size_t aad_size, const void *plain, size_t size, uint8_t *out,
                    struct sr_err *err);

/* Open what sr_aead_encrypt made: @ciphertext has @size + SR_AEAD_TAG_BYTES bytes, @out gets @size.
 * SR_CORRUPT when the data is not authentic; @out is then wiped. */
int sr_aead_decrypt(struct sr_aead *aead, uint32_t domain, uint64_t counter, const void *aad,
                    size_t aad_size, const uint8_t *ciphertext, size_t size, uint8_t *out,
                    struct sr_err *err);

/* One domain for each kind of sealed data. */
enum {
    SR_DOMAIN_RECORD = 1,  /* values in the log table */
    SR_DOMAIN_HEADER = 2,  /* headers in the idx table */
    SR_DOMAIN_META = 3,    /* values in the meta table */
    SR_DOMAIN_REQUEST = 4, /* remembered answers */
    SR_DOMAIN_FRAME = 5,   /* frames of the raft log */
    SR_DOMAIN_VOTE = 6,    /* term and vote */
    SR_DOMAIN_KEYRING = 7,
    SR_DOMAIN_MANIFEST = 8,
    SR_DOMAIN_ARCHIVE = 9,      /* pieces of an archive */
    SR_DOMAIN_ARCHIVE_KEY = 10, /* keys of archives, wrapped */
    SR_DOMAIN_LEASE = 11,
    SR_DOMAIN_AUDIT = 14,          /* blocks of the audit log */
    SR_DOMAIN_SUBJECT_FILE = 16,   /* the subjects' keys on a node */
    SR_DOMAIN_SUBJECT_OBJECT = 17, /* the same at a target */
    SR_DOMAIN_SUBJECT_RESULT = 18, /* remembered answers with values of subjects */
};

/* @size random bytes from the system; aborts if there are none. */
void sr_random_bytes(void *out, size_t size);

#endif
