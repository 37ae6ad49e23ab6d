/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies the state that a restore has built, by reading it back from disk. The digests of the
 * archives cover only the input, and the state hash is copied or computed from that input. Neither
 * would show a version that was lost or changed on its way into the database.
 *
 * One sum covers all versions as they were put, and a second one as they are read back. Both are
 * over the packed form that archives use, in the order of revisions, so the sizes of chunks do not
 * matter. The rest of the state is read as a snapshot would read it.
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

void sr_staged_sums_begin(struct sr_staged *staged)
{
    /* The sums are comparable only with the same key and nonce. The reuse is harmless, because
     * nothing is encrypted, and no tag is disclosed. */
    static const uint8_t nonce[12];
    EVP_CIPHER_CTX **sums[] = {&staged->sum, &staged->read_back.sum};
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

static int check_stop(const struct sr_staged *staged, struct sr_err *err)
{
    const atomic_bool *stopping = staged->options.stopping;

    return stopping != NULL && atomic_load(stopping) ? sr_err_set(err, SR_CLOSED, "canceled")
                                                     : SR_OK;
}

/* Reads what precedes the versions in a snapshot: system records, leases, control rows, request
 * IDs, and the audit log. There is no sum to compare them with, but reading decrypts and
 * authenticates them. It stops at the versions, which are read later. */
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

int sr_staged_verify_begin(struct sr_staged *staged, struct sr_err *err)
{
    staged->read_back.last_revision = sr_store_revision(staged->writer->store);
    return read_other_tables(staged, err);
}

static int add_event(struct sr_staged_read_back *read_back, const struct sr_event *event,
                     struct sr_buf *packed, struct sr_err *err)
{
    struct sr_snapshot_version version = {.version = event->version,
                                          .key = event->key,
                                          .value = event->value,
                                          .author = event->author};

    sr_buf_clear(packed);
    read_back->revision = event->version.mod_revision;
    /* A revision can have several versions, so the next read may continue within this one. */
    read_back->sub = event->version.sub + 1;
    if (event->version.mod_revision > read_back->last_revision) {
        return SR_OK;
    }
    sr_snapshot_version_pack(&version, packed);
    read_back->versions++;
    return sum_add(read_back->sum, packed->data, packed->size, err);
}

/* This removes only the store's encryption. A value that has a subject's key enters the sum as it
 * is in the archive. No version comes from a memtable, because the store has been reopened. */
int sr_staged_verify_some(void *arg, struct sr_view *view, struct sr_derive_batch *batch,
                          struct sr_err *err)
{
    struct sr_staged *staged = arg;
    struct sr_staged_read_back *read_back = &staged->read_back;
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    SR_AUTO(sr_event_reader_close)
    struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
    size_t bytes = 0;

    SR_TRY(check_stop(staged, err));
    sr_staging_report(&staged->options.progress, SR_STAGING_VERIFY, read_back->versions,
                      staged->versions);
    while (!sr_derive_batch_is_full(batch)) {
        struct sr_event event;
        /* SR_NOT_FOUND is the regular end of the versions. If it comes too early, the sums
         * differ. */
        SR_TRY(sr_event_read(&events, read_back->revision, read_back->sub, &event, err));
        SR_TRY(add_event(read_back, &event, &packed, err));
        SR_TRY(sr_derive_batch_add(batch, &event, err));
        bytes += packed.size;
    }
    /* Otherwise the pin would expire while a large store is read. */
    sr_pin_extend(staged->writer->store, &staged->pin, bytes);
    return SR_OK;
}

/* The comparison need not take constant time, because the key is used for no other attempt. The
 * sums do not cover the index by key, which writer_check.c verifies. */
int sr_staged_verify_end(struct sr_staged *staged, struct sr_err *err)
{
    uint8_t put[SR_AEAD_TAG_BYTES];
    uint8_t found[SR_AEAD_TAG_BYTES];

    if (!sum_end(staged->sum, put) || !sum_end(staged->read_back.sum, found)) {
        return sr_err_set(err, SR_CRYPTO, "GMAC failed");
    }
    if (staged->read_back.versions != staged->versions || memcmp(put, found, sizeof(put)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "the data read back differs from the data written");
    }
    staged->read_back.log_digest = staged->writer->store->lmdb.digests.sums[SR_DIGEST_LOG];
    return SR_OK;
}
