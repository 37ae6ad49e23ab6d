/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a staged state back from disk, and compares a sum over all versions with the one that was
 * made when they were put. Then it reads the rest of the state as a snapshot would.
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

/* How many events to read per view. */
#define BATCH_EVENTS 20000

void sr_staged_sums_begin(struct sr_staged *staged)
{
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

    sr_check(size <= INT_MAX);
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

static int add_event(struct readback *readback, const struct sr_event *event,
                     const struct sr_buf *plain, struct sr_err *err)
{
    struct sr_snapshot_version version = {.version = event->version,
                                          .key = event->key,
                                          .value = {plain->data, event->version.value_size}};

    sr_buf_clear(&readback->packed);
    sr_snapshot_version_pack(&version, &readback->packed);
    readback->revision = event->version.mod_revision;
    readback->sub = event->version.sub + 1;
    readback->versions++;
    return sum_add(readback->sum, readback->packed.data, readback->packed.size, err);
}

/* Read some more versions. SR_NOT_FOUND: there are none. */
static int read_batch(struct readback *readback, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_event event;
    SR_TRY(sr_view_open(readback->store, &view, err));

    SR_AUTO(sr_event_reader_close)
    struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
    for (unsigned i = 0; i < BATCH_EVENTS; i++) {
        SR_TRY(sr_event_read(&events, readback->revision, readback->sub, &event, err));
        SR_TRY(add_event(readback, &event, &events.plain, err));
    }
    return SR_OK;
}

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

/* Reads what precedes the versions in a snapshot: system records, leases, request IDs, and the
 * audit log. */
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
    sr_buf_wipe(&readback->packed);
}

int sr_staged_verify(void *arg, struct sr_err *err)
{
    struct sr_staged *staged = arg;
    SR_AUTO(readback_close)
    struct readback readback = {.store = staged->writer->store, .sum = staged->readback_sum};
    int status = SR_OK;

    while (status == SR_OK) {
        SR_TRY(check_stop(staged, err));
        status = read_batch(&readback, err);
    }
    if (status == SR_NOT_FOUND) {
        status = compare_sums(staged, &readback, err);
    }
    SR_TRY(status);
    return read_other_tables(staged, err);
}
