/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies the state that a restore has built, by reading it back from disk. The digests of the
 * archives cover only the input, and the state hash is copied or computed from that input. Neither
 * would show a version that was lost or changed on its way into the database.
 *
 * One sum covers all versions as they were put, and a second one as they are read back. Both are
 * over the packed form that archives use, in the order of revisions, so the sizes of chunks do not
 * matter. Then the rest of the state is read as a snapshot would read it.
 *
 * Both sums are GMACs (NIST SP 800-38D) under one random key, which takes a fifth of the time of
 * SHA-256. Neither the key nor a sum leaves this file, so no input can be chosen to collide.
 */
#include <limits.h>
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "storage/backup/restore/staging_impl.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/lmdb/event_reader.h"

/* How many versions to read in one view. A cancellation is noticed between two views. The views
 * show the same state, because nothing writes to the store meanwhile. So the exact number does not
 * matter. */
#define BATCH_EVENTS 20000

void sr_staged_sums_begin(struct sr_staged *staged)
{
    /* The sums are comparable only with the same key and nonce. The reuse is harmless, because
     * nothing is encrypted, and no tag is disclosed. */
    static const uint8_t nonce[12];
    EVP_CIPHER_CTX **sums[] = {&staged->sum, &staged->readback_sum};
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);

    sr_random_bytes(key, sizeof(key));
    for (size_t i = 0; i < 2; i++) {
        *sums[i] = EVP_CIPHER_CTX_new();
        sr_check(*sums[i] != NULL &&
                 EVP_EncryptInit_ex2(*sums[i], EVP_aes_256_gcm(), key, nonce, NULL) == 1);
    }
}

static int sum_add(EVP_CIPHER_CTX *sum, const void *data, size_t size, struct sr_err *err)
{
    int taken = 0;

    /* OpenSSL takes an int. The data is at most one chunk of an archive, and larger chunks than
     * SR_SNAPSHOT_CHUNK_BYTES_MAX have been rejected. */
    sr_check(size <= INT_MAX);
    /* Without an output buffer, GCM only authenticates the data, which makes it a GMAC. */
    return EVP_EncryptUpdate(sum, NULL, &taken, data, (int)size) == 1
               ? SR_OK
               : sr_err_set(err, SR_CRYPTO, "GMAC failed");
}

static bool sum_end(EVP_CIPHER_CTX *sum, uint8_t ret[SR_AEAD_TAG_BYTES])
{
    int size = 0;

    return EVP_EncryptFinal_ex(sum, ret, &size) == 1 &&
           EVP_CIPHER_CTX_ctrl(sum, EVP_CTRL_AEAD_GET_TAG, SR_AEAD_TAG_BYTES, ret) == 1;
}

int sr_staged_sum(struct sr_staged *staged, const void *data, size_t size, struct sr_err *err)
{
    return sum_add(staged->sum, data, size, err);
}

struct readback {
    struct sr_store *store;
    EVP_CIPHER_CTX *sum;
    struct sr_buf packed;
    int64_t revision; /* the next version is at or after (revision, sub) */
    uint32_t sub;
    uint64_t versions;
};

static int add_event(struct readback *readback, const struct sr_event *event, struct sr_err *err)
{
    struct sr_snapshot_version version = {.version = event->version,
                                          .key = event->key,
                                          .value = event->value,
                                          .author = event->author};

    sr_buf_clear(&readback->packed);
    sr_snapshot_version_pack(&version, &readback->packed);
    readback->revision = event->version.mod_revision;
    /* A revision can have several versions, so the next read may continue within this one. */
    readback->sub = event->version.sub + 1;
    readback->versions++;
    return sum_add(readback->sum, readback->packed.data, readback->packed.size, err);
}

/* Adds the next versions to the sum. SR_NOT_FOUND: it has added the last one. It removes only the
 * store's encryption. A value that has a subject's key stays encrypted with it, as in the archive,
 * so this needs no subject keys. */
static int read_batch(struct readback *readback, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_event event;
    SR_TRY(sr_view_open(readback->store, &view, err));

    SR_AUTO(sr_event_reader_close)
    struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
    for (unsigned i = 0; i < BATCH_EVENTS; i++) {
        SR_TRY(sr_event_read(&events, readback->revision, readback->sub, &event, err));
        SR_TRY(add_event(readback, &event, err));
    }
    return SR_OK;
}

/* This finalizes both sums, so a verification cannot be repeated. The comparison need not take
 * constant time, because the key is used for no other attempt. */
static int compare_sums(struct sr_staged *staged, const struct readback *readback,
                        struct sr_err *err)
{
    uint8_t put[SR_AEAD_TAG_BYTES];
    uint8_t found[SR_AEAD_TAG_BYTES];

    if (!sum_end(staged->sum, put) || !sum_end(readback->sum, found)) {
        return sr_err_set(err, SR_CRYPTO, "GMAC failed");
    }
    if (readback->versions != staged->versions || memcmp(put, found, sizeof(put)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "the data read back differs from the data written");
    }
    return SR_OK;
}

static int check_stop(const struct sr_staged *staged, struct sr_err *err)
{
    const atomic_bool *stopping = staged->options.stopping;

    return stopping != NULL && atomic_load(stopping) ? sr_err_set(err, SR_CLOSED, "canceled")
                                                     : SR_OK;
}

/* Reads what precedes the versions in a snapshot: system records, leases, control rows, request
 * IDs, and the audit log. There is no sum to compare them with, but reading decrypts and
 * authenticates them. It stops at the versions, which have been read already. */
static int read_other_tables(struct sr_staged *staged, struct sr_err *err)
{
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    SR_TRY(sr_snapshot_reader_open(staged->writer->store, &reader, err));
    while (!chunk.last && (chunk.data.size == 0 || chunk.data.data[0] != SR_SNAPSHOT_VERSIONS)) {
        SR_TRY(check_stop(staged, err));
        SR_TRY(sr_snapshot_reader_next(reader, &chunk, err));
    }
    return SR_OK;
}

static void readback_close(struct readback *readback)
{
    /* It has held decrypted records. */
    sr_buf_wipe(&readback->packed);
}

/* sr_snapshot_writer_verify calls this after it has synced and reopened the store, so no version
 * comes from a memtable. That function also checks the index by key, which the sums do not
 * cover. */
int sr_staged_verify(void *arg, struct sr_err *err)
{
    struct sr_staged *staged = arg;
    SR_AUTO(readback_close)
    struct readback readback = {.store = staged->writer->store, .sum = staged->readback_sum};
    int status = SR_OK;

    while (status == SR_OK) {
        SR_TRY(check_stop(staged, err));
        sr_staging_report(&staged->options.progress, SR_STAGING_VERIFY, readback.versions,
                          staged->versions);
        status = read_batch(&readback, err);
    }
    /* This is the regular end of the versions. If it came too early, the sums differ. */
    if (status == SR_NOT_FOUND) {
        status = compare_sums(staged, &readback, err);
    }
    SR_TRY(status);
    staged->verified_digest = readback.store->lmdb.digests.sums[SR_DIGEST_LOG];
    return read_other_tables(staged, err);
}
